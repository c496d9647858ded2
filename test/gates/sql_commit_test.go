//go:build linux

package gates

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/stdlib"

	"example.com/redlock/fence"
	"example.com/redlock/fence/sqlgate"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testkit/pgserver"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fixture"
)

// atCommit makes PostgreSQL execute a PL/pgSQL statement while it commits the opening of a gate.
func (d database) atCommit(t *testing.T, statement string) {
	d.exec(t, "CREATE FUNCTION at_commit() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN "+statement+"; RETURN NULL; END $$",
		"CREATE CONSTRAINT TRIGGER at_commit AFTER INSERT OR UPDATE ON redlock_gate INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION at_commit()")
}

// duringCommit returns the result of call, whose commit on PostgreSQL waits until meanwhile has returned.
func (d database) duringCommit(t *testing.T, call func() error, meanwhile func()) error {
	d.atCommit(t, "PERFORM pg_advisory_xact_lock(1)")
	blocker, done := d.begin(t), make(chan error, 1)
	_, err := blocker.Exec("SELECT pg_advisory_xact_lock(1)")
	fixture.Must(t, err)
	go func() { done <- call() }()
	d.awaitWaiter(t)
	meanwhile()
	d.exec(t, "SELECT pg_sleep(0.1)") // time for a cancellation to arrive; the test also passes without it
	fixture.Must(t, blocker.Rollback())
	return <-done
}

func TestCallerThatHangsUpDuringTheCommitLearnsOfItsSuccess(t *testing.T) {
	onEachPostgresDriver(t, func(t *testing.T, d database) {
		ctx, hangUp := context.WithCancel(bounded(t))
		defer hangUp()
		fixture.Must(t, d.duringCommit(t, func() error { return d.write(ctx, 5, "x") }, hangUp))
		d.wantAppended(t, 1)
	})
}

func TestHangUpDuringTheCommitOfTheTokensKeepsTheFunctionsError(t *testing.T) {
	onEachPostgresDriver(t, func(t *testing.T, d database) {
		ctx, hangUp := context.WithCancel(bounded(t))
		defer hangUp()
		if err := d.duringCommit(t, func() error { return d.do(ctx, "stock", exclusive(5), soldOut) }, hangUp); err != errSoldOut {
			t.Errorf("got error %v, want the function's own", err)
		}
	})
}

func soldOut(transaction) error { return errSoldOut }

func TestFailedWorkNeverHasAnUnknownOutcome(t *testing.T) {
	onPostgres(t, func(t *testing.T, d database) {
		d.atCommit(t, "PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(60)")
		err := d.do(bounded(t), "stock", exclusive(5), soldOut)
		if err == errSoldOut || !errors.Is(err, errSoldOut) || errors.Is(err, fence.ErrUnknownOutcome) {
			t.Errorf("got error %v, want the function's own, wrapped, and not fence.ErrUnknownOutcome", err)
		}
	})
}

func TestMySQLCommitReportsItsOutcome(t *testing.T) {
	t.Parallel()
	for _, broken := range []bool{false, true} {
		ctx, hangUp := context.WithCancel(bounded(t))
		direct := defaultMySQL.create(t)
		err := direct.intercepted(t, "", func(w wire, query string) string {
			if query == "COMMIT" {
				hangUp()
				if broken {
					fixture.Must(t, errors.Join(w.exec(query), w.Close()))
				}
			}
			return query
		}).write(ctx, 5, "x")
		hangUp()
		if (err != nil) != broken || broken && !errors.Is(err, fence.ErrUnknownOutcome) {
			t.Errorf("with a broken connection: %v: got error %v", broken, err)
		}
		direct.wantAppended(t, 1)
	}
}

func TestCommitWithoutAnAnswerHasAnUnknownOutcome(t *testing.T) {
	for _, fault := range []string{"reset", "silence"} {
		t.Run(fault, func(t *testing.T) {
			onPostgres(t, func(t *testing.T, d database) {
				ctx, hangUp := context.WithCancel(bounded(t))
				defer hangUp()
				proxy := fixture.Network(t, server.Addr())[0]
				far := d.at(t, strings.Replace(urlOf(t, d.db), server.Addr(), proxy.Addr(), 1))
				err := d.duringCommit(t, func() error { return far.write(ctx, 5, "x") }, func() {
					proxy.SetMode(faultproxy.ToClient, faultproxy.Swallow)
					if hangUp(); fault == "reset" {
						proxy.Cut()
					}
				})
				fixture.Must(t, proxy.Refuse(true)) // or pgx would wait for the answer to its cancellation
				proxy.Cut()
				if !errors.Is(err, fence.ErrUnknownOutcome) || errors.Is(err, context.Canceled) {
					t.Errorf("got error %v, want an unknown outcome that does not match the context's error", err)
				}
			})
		})
	}
}

const waitsForGrace = "it waits for the 5 s after which a gate interrupts a commit"

// lib/pq interrupts a commit with a cancel request, after which the server stops waiting for the standby and reports success.
func TestCommitThatTheStandbyLacksHasAnUnknownOutcome(t *testing.T) {
	testaid.Nightly(t, waitsForGrace)
	need.Installed(t, need.Postgres)
	t.Parallel()
	own, err := pgserver.Start(bounded(t), "--synchronous_standby_names=absent", "--synchronous_commit=local")
	fixture.Must(t, err)
	t.Cleanup(func() { fixture.Must(t, own.Stop()) })
	url := own.URL("postgres") + "?sslmode=disable"
	d := database{gate: sqlgate.New(nil), db: openDB(t, "pgx", url)}
	d.exec(t, sqlgate.Schema)
	gates := map[string]database{"pgx": d, "libpq": {gate: d.gate, db: openDB(t, "postgres", url)}, "pgxgate": d.byPgxgate(t, url)}

	ctx, hangUp := context.WithCancel(bounded(t))
	var calls sync.WaitGroup
	defer calls.Wait()
	defer hangUp()
	for name, d := range gates {
		calls.Go(func() {
			err := d.do(ctx, name, exclusive(5), func(tx transaction) error { return tx.exec("SET LOCAL synchronous_commit = on") })
			if !errors.Is(err, fence.ErrUnknownOutcome) || errors.Is(err, context.Canceled) {
				t.Errorf("%s: got error %v, want an unknown outcome that does not match the context's error", name, err)
			}
		})
	}
	await.True(t, time.Minute, "all commits wait for the standby", func() bool {
		return int(d.number(t, "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'")) == len(gates)
	})
}

// deafConnector hides that a driver takes contexts, because not all drivers can interrupt a commit.
type deafConnector struct {
	driver driver.Driver
	dsn    string
}

func (c deafConnector) Driver() driver.Driver { return c.driver }

func (c deafConnector) Connect(context.Context) (driver.Conn, error) {
	conn, err := c.driver.Open(c.dsn)
	return struct{ driver.Conn }{conn}, err
}

// SQLite has no standby, so a commit that succeeds is complete, however late. Here a reader delays it.
func TestLateCommitOnSQLiteIsASuccess(t *testing.T) {
	testaid.Nightly(t, waitsForGrace)
	t.Parallel()
	kind := sqliteKind
	kind.open = func(t *testing.T) *sql.DB {
		db := sql.OpenDB(deafConnector{sqlite(t).Driver(), "file:" + t.TempDir() + "/db?_pragma=busy_timeout(60000)"})
		t.Cleanup(func() { fixture.Must(t, db.Close()) })
		return db
	}
	d := kind.create(t)
	reader := d.begin(t)
	_, err := readStock(reader)
	fixture.Must(t, err)
	ctx, hangUp := context.WithCancel(bounded(t))
	defer hangUp()
	fixture.Must(t, d.do(ctx, "stock", exclusive(5), func(tx transaction) error {
		time.AfterFunc(2*time.Second, hangUp)
		time.AfterFunc(8*time.Second, func() { _ = reader.Rollback() })
		return tx.exec(d.set, "x")
	}))
	if ctx.Err() == nil {
		t.Error("the reader has not delayed the commit")
	}
	d.wantAppended(t, 1)
}

func TestRefusedCommitHasAKnownOutcome(t *testing.T) {
	onEachPostgresDriver(t, func(t *testing.T, d database) {
		d.atCommit(t, "RAISE check_violation")
		if err := d.write(bounded(t), 5, "x"); !hasCode(err, "23514") || errors.Is(err, fence.ErrUnknownOutcome) {
			t.Errorf("got error %v, want only the server's", err)
		}
	})
}

func TestNothingIsCommittedAfterTheContextHasEnded(t *testing.T) {
	eachDatabase(t, func(t *testing.T, d database) {
		ctx, hangUp := context.WithCancel(bounded(t))
		defer hangUp()
		err := d.do(ctx, "stock", exclusive(5), func(tx transaction) error {
			defer hangUp()
			return tx.exec(d.set, "x")
		})
		if !errors.Is(err, context.Canceled) {
			t.Errorf("got error %v, want context.Canceled", err)
		}
		d.wantAppended(t, 0)
	})
}

func TestWorkThatRollsBackIsNotReportedAsCommitted(t *testing.T) {
	eachDatabase(t, func(t *testing.T, d database) {
		err := d.do(bounded(t), "stock", exclusive(5), func(tx transaction) error { return errors.Join(tx.exec(d.set, "x"), tx.exec("ROLLBACK")) })
		if err == nil || errors.Is(err, fence.ErrUnknownOutcome) {
			t.Errorf("got error %v, want a definite failure", err)
		}
	})
}

// trustingConnector makes pgx commit as bun's pgdriver does, which ignores that the server answers COMMIT with ROLLBACK.
type trustingConnector struct{ driver.Connector }

func (c trustingConnector) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := c.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return trustingConn{conn.(*stdlib.Conn)}, nil
}

type trustingConn struct{ *stdlib.Conn }

func (c trustingConn) BeginTx(context.Context, driver.TxOptions) (driver.Tx, error) {
	return c, c.exec("BEGIN")
}
func (c trustingConn) Commit() error   { return c.exec("COMMIT") }
func (c trustingConn) Rollback() error { return c.exec("ROLLBACK") }

func (c trustingConn) exec(statement string) error {
	_, err := c.ExecContext(context.Background(), statement, nil)
	return err
}

func TestAbortedCommitIsAnErrorEvenIfTheDriverIgnoresIt(t *testing.T) {
	t.Parallel()
	connector, err := new(stdlib.Driver).OpenConnector(urlOf(t, postgresKind.create(t).db))
	fixture.Must(t, err)
	db := sql.OpenDB(trustingConnector{connector})
	defer db.Close()
	err = sqlgate.New(nil).Do(bounded(t), db, "stock", 5, func(tx *sql.Tx) error {
		_, _ = tx.Exec("INSERT INTO nowhere VALUES (1)")
		return nil
	})
	if !hasCode(err, "25P02") {
		t.Errorf("got error %v, want that the transaction was aborted", err)
	}
}
