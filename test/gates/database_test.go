//go:build linux

package gates

import (
	"context"
	"database/sql"
	"path/filepath"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/lib/pq"
	_ "modernc.org/sqlite"

	"example.com/redlock/fence"
	"example.com/redlock/fence/sqlgate"
	"example.com/redlock/postgres/pgxgate"
	"example.com/redlock/test/internal/fixture"
)

// database is one kind of database, with the table of the gates and a table of one value. Its methods use pgxgate if it has a
// pool, and otherwise sqlgate.
type database struct {
	name string
	gate *sqlgate.Gate
	pool *pgxpool.Pool
	db   *sql.DB
	set  string // a statement with the value as its argument
}

// databaseKind says how to make a database.
type databaseKind struct {
	name    string
	open    func(t *testing.T) *sql.DB
	options *sqlgate.Options
	schema  string
}

var (
	question     = &sqlgate.Options{Placeholders: sqlgate.Question}
	postgresKind = databaseKind{"postgresql", postgres, nil, sqlgate.Schema}
	libpqKind    = databaseKind{"postgresql by libpq", libpq, nil, sqlgate.Schema}
	sqliteKind   = databaseKind{"sqlite", sqlite, question, sqlgate.Schema}
	otherKinds   = []databaseKind{postgresKind, sqliteKind}
)

// eachDatabase runs a test with sqlgate on every database, and with pgxgate.
func eachDatabase(t *testing.T, test func(t *testing.T, d database)) {
	eachOf(t, slices.Concat(otherKinds, []databaseKind{defaultMySQL, textMySQL}), test)
	withPgxgate(t, test)
}

// eachSetting adds the settings that change how MySQL locks rows and stores values.
func eachSetting(t *testing.T, test func(t *testing.T, d database)) {
	eachOf(t, slices.Concat(otherKinds, mysqlKinds), test)
	withPgxgate(t, test)
}

// onPostgres runs a test with both gates on PostgreSQL.
func onPostgres(t *testing.T, test func(t *testing.T, d database)) {
	eachOf(t, []databaseKind{postgresKind}, test)
	withPgxgate(t, test)
}

// onEachPostgresDriver adds lib/pq, which handles contexts differently.
func onEachPostgresDriver(t *testing.T, test func(t *testing.T, d database)) {
	eachOf(t, []databaseKind{postgresKind, libpqKind}, test)
	withPgxgate(t, test)
}

func eachOf(t *testing.T, kinds []databaseKind, test func(t *testing.T, d database)) {
	t.Parallel()
	for _, kind := range kinds {
		t.Run(kind.name, func(t *testing.T) {
			t.Parallel()
			test(t, kind.create(t))
		})
	}
}

func withPgxgate(t *testing.T, test func(t *testing.T, d database)) {
	t.Run("pgxgate", func(t *testing.T) {
		t.Parallel()
		d := postgresKind.create(t)
		test(t, d.byPgxgate(t, urlOf(t, d.db)))
	})
}

func (k databaseKind) create(t *testing.T) database {
	t.Helper()
	d := database{name: k.name, gate: sqlgate.New(k.options), db: k.open(t), set: "UPDATE stock SET value = ?"}
	if k.options == nil {
		d.set = "UPDATE stock SET value = $1"
	}
	d.exec(t, k.schema, k.schema, "CREATE TABLE stock (value TEXT)", "INSERT INTO stock VALUES ('')")
	return d
}

// byPgxgate returns the same PostgreSQL database, as pgxgate sees it through url.
func (d database) byPgxgate(t *testing.T, url string) database {
	t.Helper()
	config, err := pgxpool.ParseConfig(url)
	fixture.Must(t, err)
	config.MaxConns = 16
	d.gate, d.pool = nil, openPool(t, config)
	return d
}

// at returns the same PostgreSQL database with the same kind of gate, through url.
func (d database) at(t *testing.T, url string) database {
	t.Helper()
	if d.pool != nil {
		return d.byPgxgate(t, url)
	}
	d.db = openDB(t, "pgx", url)
	return d
}

func openPool(t testing.TB, config *pgxpool.Config) *pgxpool.Pool {
	t.Helper()
	pool, err := pgxpool.NewWithConfig(context.Background(), config)
	fixture.Must(t, err)
	t.Cleanup(pool.Close)
	return pool
}

func libpq(t *testing.T) *sql.DB {
	return openDB(t, "postgres", urlOf(t, postgres(t))+"?sslmode=disable")
}

func sqlite(t *testing.T) *sql.DB {
	return openDB(t, "sqlite", "file:"+filepath.Join(t.TempDir(), "db")+"?_pragma=busy_timeout(20000)&_pragma=synchronous(off)")
}

// exec runs statements without a gate.
func (d database) exec(t *testing.T, statements ...string) {
	t.Helper()
	for _, s := range statements {
		if _, err := d.db.ExecContext(bounded(t), s); err != nil {
			t.Fatalf("%s returned %v, want no error", s, err)
		}
	}
}

func (d database) createTable(ctx context.Context) error {
	if d.pool != nil {
		return pgxgate.CreateTable(ctx, d.pool)
	}
	return sqlgate.CreateTable(ctx, d.db)
}

// do calls the gate's Do or DoShared.
func (d database) do(ctx context.Context, resource string, c fence.Claim, work func(transaction) error) error {
	if d.pool != nil {
		return byMode(c, pgxgate.Do, pgxgate.DoShared)(ctx, d.pool, resource, c.Token, func(tx pgx.Tx) error { return work(pgxTx{ctx, tx}) })
	}
	return byMode(c, d.gate.Do, d.gate.DoShared)(ctx, d.db, resource, c.Token, func(tx *sql.Tx) error { return work(sqlTx{ctx, tx, d.gate}) })
}

// beginTx starts a transaction without opening the gate.
func (d database) beginTx(ctx context.Context) (transaction, error) {
	if d.pool != nil {
		tx, err := d.pool.Begin(ctx)
		return pgxTx{ctx, tx}, err
	}
	tx, err := d.db.BeginTx(ctx, nil)
	return sqlTx{ctx, tx, d.gate}, err
}

// errEnded returns the error of a transaction that has already ended.
func (d database) errEnded() error {
	if d.pool != nil {
		return pgx.ErrTxClosed
	}
	return sql.ErrTxDone
}

func (d database) write(ctx context.Context, token fence.Token, value string) error {
	return d.do(ctx, "stock", exclusive(token), func(tx transaction) error { return tx.exec(d.set, value) })
}

func (d database) read(ctx context.Context, c fence.Claim) (value string, err error) {
	err = d.do(ctx, "stock", c, func(tx transaction) error {
		value, err = tx.text(selectStock)
		return err
	})
	return value, err
}

func exclusive(token fence.Token) fence.Claim { return fence.Claim{Token: token} }
func shared(token fence.Token) fence.Claim    { return fence.Claim{Token: token, Shared: true} }

func byMode[F any](c fence.Claim, ifExclusive, ifShared F) F {
	if c.Shared {
		return ifShared
	}
	return ifExclusive
}

const selectStock = "SELECT value FROM stock"

func readStock(tx *sql.Tx) (value string, err error) {
	err = tx.QueryRow(selectStock).Scan(&value)
	return value, err
}

func nothing(*sql.Tx) error    { return nil }
func noWork(transaction) error { return nil }

// transaction is what the transactions of database/sql and pgx have in common.
type transaction interface {
	open(resource string, c fence.Claim) error
	exec(statement string, args ...any) error
	text(query string) (string, error)
	commit() error
	rollback() error
}

type sqlTx struct {
	ctx  context.Context
	tx   *sql.Tx
	gate *sqlgate.Gate
}

func (t sqlTx) open(resource string, c fence.Claim) error {
	return byMode(c, t.gate.Open, t.gate.OpenShared)(t.ctx, t.tx, resource, c.Token)
}

func (t sqlTx) exec(statement string, args ...any) error {
	_, err := t.tx.ExecContext(t.ctx, statement, args...)
	return err
}

func (t sqlTx) text(query string) (value string, err error) {
	err = t.tx.QueryRowContext(t.ctx, query).Scan(&value)
	return value, err
}

func (t sqlTx) commit() error   { return t.tx.Commit() }
func (t sqlTx) rollback() error { return t.tx.Rollback() }

// pgxTx prepares no statements, so that work also runs behind PgBouncer with a pool that has pgx's defaults.
type pgxTx struct {
	ctx context.Context
	tx  pgx.Tx
}

func (t pgxTx) open(resource string, c fence.Claim) error {
	return byMode(c, pgxgate.Open, pgxgate.OpenShared)(t.ctx, t.tx, resource, c.Token)
}

func (t pgxTx) exec(statement string, args ...any) error {
	_, err := t.tx.Exec(t.ctx, statement, append([]any{pgx.QueryExecModeExec}, args...)...)
	return err
}

func (t pgxTx) text(query string) (value string, err error) {
	err = t.tx.QueryRow(t.ctx, query, pgx.QueryExecModeExec).Scan(&value)
	return value, err
}

func (t pgxTx) commit() error   { return t.tx.Commit(t.ctx) }
func (t pgxTx) rollback() error { return t.tx.Rollback(t.ctx) }
