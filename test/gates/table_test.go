//go:build linux

package gates

import (
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"example.com/redlock/fence"
	"example.com/redlock/fence/sqlgate"
	"example.com/redlock/test/internal/fixture"
)

// TestProcessesThatStartTogether all create the table, each over a connection of its own.
func TestProcessesThatStartTogether(t *testing.T) {
	eachDatabase(t, func(t *testing.T, d database) {
		const processes, rounds = 8, 4
		ctx := bounded(t)
		d.db.SetMaxIdleConns(processes)
		for range rounds {
			d.exec(t, "DROP TABLE redlock_gate")
			together(t, processes, func(int) error { return d.createTable(ctx) })
			fixture.Must(t, d.write(ctx, 5, "10"))
		}
	})
}

// newRole creates a role without privileges, and returns the database as that role sees it.
func (d database) newRole(t *testing.T) (role string, as database) {
	t.Helper()
	role = "u" + strings.ToLower(rand.Text())
	d.exec(t, "CREATE ROLE "+role, "REVOKE CREATE ON SCHEMA public FROM PUBLIC")
	return role, d.at(t, urlOf(t, d.db)+"?role="+role)
}

func TestRoleThatMayNotCreateTables(t *testing.T) {
	onPostgres(t, func(t *testing.T, d database) {
		ctx := bounded(t)
		role, as := d.newRole(t)
		d.exec(t, "GRANT SELECT, INSERT, UPDATE ON redlock_gate, stock TO "+role)
		fixture.Must(t, as.createTable(ctx))
		fixture.Must(t, as.write(ctx, 5, "10"))
		d.exec(t, "DROP TABLE redlock_gate")
		if err := as.createTable(ctx); !hasCode(err, "42501") {
			t.Errorf("without the table: got error %v, want a lack of permission", err)
		}
	})
}

// PostgreSQL would create the table in the role's own schema, where it would hide the real one.
func TestRoleWithItsOwnSchemaGetsNoSecondTable(t *testing.T) {
	onPostgres(t, func(t *testing.T, d database) {
		ctx := bounded(t)
		fixture.Must(t, d.write(ctx, 34, "10"))
		role, as := d.newRole(t)
		d.exec(t, "CREATE SCHEMA AUTHORIZATION "+role)
		fixture.Must(t, as.createTable(ctx)) // while it may not even read the table
		d.exec(t, "GRANT SELECT, INSERT, UPDATE ON public.redlock_gate, stock TO "+role)
		fixture.Must(t, as.createTable(ctx))
		if err := as.write(ctx, 33, "late"); !errors.Is(err, fence.ErrStale) {
			t.Errorf("got error %v, want fence.ErrStale", err)
		}
	})
}

func TestNoTableIsCreatedIfTheSearchForItFails(t *testing.T) {
	onPostgres(t, func(t *testing.T, d database) {
		role, as := d.newRole(t)
		d.exec(t, "CREATE SCHEMA AUTHORIZATION "+role, "REVOKE EXECUTE ON FUNCTION to_regclass FROM PUBLIC")
		if err := as.createTable(bounded(t)); !hasCode(err, "42501") {
			t.Errorf("got error %v, want a lack of permission", err)
		}
	})
}

func TestAttachedSQLiteDatabaseGetsNoSecondTable(t *testing.T) {
	t.Parallel()
	ctx, db, gate := bounded(t), sqlite(t), sqlgate.New(question)
	db.SetMaxOpenConns(1) // ATTACH applies to one connection
	d := database{gate: gate, db: db}
	d.exec(t, "ATTACH ':memory:' AS shop", strings.Replace(sqlgate.Schema, "redlock_gate", "shop.redlock_gate", 1))
	fixture.Must(t, d.do(ctx, "stock", exclusive(34), noWork))
	fixture.Must(t, d.createTable(ctx))
	if err := d.do(ctx, "stock", exclusive(33), noWork); !errors.Is(err, fence.ErrStale) {
		t.Errorf("got error %v, want fence.ErrStale", err)
	}
}

// ownSchemas drops the gate's table, and returns the database as roles with their own schemas see it.
func (d database) ownSchemas(t *testing.T, n int) (roles []database) {
	d.exec(t, "DROP TABLE redlock_gate", "ALTER DATABASE "+nameOf(t, d.db)+" SET default_transaction_isolation = 'repeatable read'")
	for range n {
		role, as := d.newRole(t)
		d.exec(t, "CREATE SCHEMA AUTHORIZATION "+role)
		roles = append(roles, as)
	}
	return roles
}

const countTables = "SELECT count(*) FROM pg_tables WHERE tablename = 'redlock_gate'"

func TestTableOutsideTheSearchPathGetsNoSecond(t *testing.T) {
	onPostgres(t, func(t *testing.T, d database) {
		ctx, role := bounded(t), d.ownSchemas(t, 1)[0]
		fixture.Must(t, role.createTable(ctx))
		if err := d.createTable(ctx); !strings.Contains(fmt.Sprint(err), "sqlgate.Schema") || d.number(t, countTables) != 1 {
			t.Errorf("got error %v, want a refusal with a remedy", err)
		}
		d.exec(t, sqlgate.Schema) // as for a schema with other data
		fixture.Must(t, errors.Join(d.createTable(ctx), role.createTable(ctx)))
	})
}

// Half of the roles use each package. The event trigger keeps the first creator's table uncommitted while the others arrive.
func TestRolesThatStartTogetherGetOneTable(t *testing.T) {
	t.Parallel()
	d, ctx := postgresKind.create(t), bounded(t)
	roles := d.ownSchemas(t, 4)
	for i, role := range roles[:2] {
		var name string
		fixture.Must(t, role.db.QueryRow("SELECT current_user").Scan(&name))
		roles[i] = role.byPgxgate(t, urlOf(t, d.db)+"?role="+name)
	}
	d.exec(t, "CREATE FUNCTION linger() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(0.3); END'",
		"CREATE EVENT TRIGGER linger ON ddl_command_end EXECUTE FUNCTION linger()")
	var succeeded atomic.Int64
	together(t, len(roles), func(i int) error {
		if roles[i].createTable(ctx) == nil {
			succeeded.Add(1)
		}
		return nil
	})
	if tables := d.number(t, countTables); tables != 1 || succeeded.Load() != 1 {
		t.Errorf("got %d tables and %d successes, want one of each", tables, succeeded.Load())
	}
}
