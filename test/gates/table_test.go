//go:build linux

package gates

import (
	"crypto/rand"
	"errors"
	"strings"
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
