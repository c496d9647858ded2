//go:build linux

package postgres

import (
	"context"
	"database/sql"
	"errors"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"example.com/redlock"
	"example.com/redlock/fence"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/pgserver"
	"example.com/redlock/internal/testutil/testaid"
)

func (s setup) transact(lease *redlock.Lease, write func(pgx.Tx) error) error {
	return Transact(s.Context(), s.pool(), s.options.Namespace, lease, write)
}

func (s setup) insert(tx pgx.Tx) error {
	_, err := tx.Exec(s.Context(), schemaOf(s.options.Namespace).expand("INSERT INTO @.work DEFAULT VALUES"))
	return err
}

func TestLockIsNotGrantedAgainBeforeTheCommit(t *testing.T) {
	t.Parallel()
	for how, end := range map[string]func(setup, *redlock.Lease){
		"expiry":  func(s setup, _ *redlock.Lease) { s.sql(expireSQL) },
		"release": func(s setup, l *redlock.Lease) { s.must(l.Release(s.Context())) },
		"break": func(s setup, _ *redlock.Lease) {
			s.must(s.open().Break(s.Context(), "job", nil))
			s.sql(expireSQL)
		},
		"resume": func(s setup, l *redlock.Lease) {
			handle, err := l.Handle()
			s.must(err)
			s.options.ConnectWait = time.Millisecond
			_, err = s.open().Resume(s.Context(), handle, nil)
			s.want(err, redlock.ErrNoQuorum)
			s.must(s.open().ReleaseHandle(s.Context(), handle))
		},
	} {
		t.Run(how, func(t *testing.T) {
			s := newSetup(t)
			s.sql("CREATE TABLE @.work ()")
			lease := s.take(s.open())
			s.must(s.bounced().transact(lease, func(tx pgx.Tx) error {
				s.must(lease.Extend(t.Context()))
				end(s, lease)
				s.refused(redlock.ErrHeld)
				s.refused(redlock.ErrHeld) // still held after the first attempt has tidied
				return s.insert(tx)
			}))
			s.want(s.transact(lease, s.insert), redlock.ErrLost)
			successor := s.take(s.open())
			s.want(s.transact(lease, s.insert), redlock.ErrLost)
			s.want(s.transact(successor, func(tx pgx.Tx) error { return errors.Join(s.insert(tx), io.EOF) }), io.EOF)
			if n := s.sql("TABLE @.work"); n != 1 {
				t.Errorf("%d writes were committed, want the first alone", n)
			}
		})
	}
}

func TestFrozenTransactionLosesTheLockAndCannotCommit(t *testing.T) {
	s := newSetup(t)
	lease := s.take(s.open())
	s.sql("UPDATE @.leases SET renewed = expires - interval '200 ms'") // Transact sees a short TTL, but the lease does not expire
	var next fence.Token
	err := s.transact(lease, func(pgx.Tx) error {
		s.sql(expireSQL)
		next = s.cycle(lease.Token())
		return nil
	})
	if err == nil || next == 0 {
		t.Errorf("Transact = %v, successor's token = %d; want an error and a nonzero token", err, next)
	}
}

func TestDoTellsWhetherItHasCommitted(t *testing.T) {
	s := newSetup(t)
	s.sql("CREATE TABLE @.work ()")
	for _, outcome := range []error{io.EOF, nil} {
		s.want(Do(t.Context(), s.open(), s.pool(), s.options.Namespace, "job", func(tx pgx.Tx) error {
			s.sql(expireSQL)
			s.refused(redlock.ErrHeld)
			return errors.Join(s.insert(tx), outcome)
		}), outcome)
	}
	if n := s.sql("TABLE @.work"); n != 1 {
		t.Errorf("%d writes were committed, want the second alone", n)
	}
}

func TestTransactionHasTheShorterOfTTLAndTheServersTimeouts(t *testing.T) {
	test := func(s setup, pin func(setup, *redlock.Lease) pgx.Tx) {
		lease := s.take(s.open()) // for 10 minutes
		for _, c := range []struct{ idle, tcp, want string }{
			{"0", "0", "10min 600000"},
			{"1d", "1h", "10min 600000"},
			{"5min", "0", "5min 300000"},
			{"90001ms", "1min", "90001ms 60000"},
		} {
			tx := pin(s.at(s.url+"?idle_in_transaction_session_timeout="+c.idle+"&tcp_user_timeout="+c.tcp), lease)
			var got, scans string
			s.must(tx.QueryRow(s.Context(), `SELECT current_setting('idle_in_transaction_session_timeout') || ' ' ||
				current_setting('tcp_user_timeout'), current_setting('enable_seqscan')`).Scan(&got, &scans))
			if got != c.want || scans != "on" {
				s.Errorf("server timeouts %s and %s: got %q, enable_seqscan %s; want %q, on", c.idle, c.tcp, got, scans, c.want)
			}
		}
	}
	test(newSetup(t), setup.pinned)
}

func TestTransactRefusesNilBeforeAnyRequest(t *testing.T) {
	ctx, lease, db := t.Context(), new(redlock.Lease), (*sql.DB)(nil)
	for _, err := range []error{
		Do(ctx, nil, nil, "", "job", nil), Transact(ctx, nil, "", lease, nil), Transact(ctx, nil, "", nil, func(pgx.Tx) error { return nil }),
		DoSQL(ctx, nil, db, "", "job", nil), TransactSQL(ctx, db, "", lease, nil),
	} {
		if !errors.Is(err, redlock.ErrBadOption) {
			t.Errorf("got error %v, want ErrBadOption", err)
		}
	}
}

// onEachDo runs test with Do, and with DoSQL on each driver. do adds a row to the table work, and then executes a statement.
func onEachDo(t *testing.T, test func(s setup, do func(ctx context.Context, statement string) error)) {
	t.Parallel()
	s := newSetup(t)
	s.sql("CREATE TABLE @.work ()")
	test(s, func(ctx context.Context, statement string) error {
		return Do(ctx, s.open(), s.pool(), s.options.Namespace, "job", func(tx pgx.Tx) error {
			s.must(s.insert(tx))
			_, err := tx.Exec(ctx, statement)
			return err
		})
	})
	onEachSQLDriver(t, func(s setup, db *sql.DB, insert func(*sql.Tx) error) {
		test(s, func(ctx context.Context, statement string) error {
			return DoSQL(ctx, s.open(), db, s.options.Namespace, "job", func(tx *sql.Tx) error {
				s.must(insert(tx))
				_, err := tx.ExecContext(ctx, statement)
				return err
			})
		})
	})
}

// atCommit makes the server execute a PL/pgSQL statement while it commits a row of the table work.
func (s setup) atCommit(statement string) {
	s.sql("CREATE FUNCTION @.at_commit() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN " + statement + "; RETURN NULL; END $$")
	s.sql("CREATE CONSTRAINT TRIGGER at_commit AFTER INSERT ON @.work INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION @.at_commit()")
}

func TestDoReportsACommitDuringWhichItsCallerHungUp(t *testing.T) {
	onEachDo(t, func(s setup, do func(context.Context, string) error) {
		s.sql("CREATE SEQUENCE @.committing")
		s.sql("CREATE SEQUENCE @.hung_up")
		// The last sleep lets a cancellation arrive.
		s.atCommit("PERFORM nextval('@.committing'); WHILE NOT (SELECT is_called FROM @.hung_up) LOOP PERFORM pg_sleep(0.01); END LOOP; PERFORM pg_sleep(0.1)")
		ctx, hangUp := context.WithCancel(s.Context())
		defer hangUp()
		done := make(chan error, 1)
		go func() { done <- do(ctx, "SELECT") }()
		await.True(s.T, testTimeout, "the commit begins", func() bool { return s.sql("SELECT FROM @.committing WHERE is_called") == 1 })
		hangUp()
		s.sql("SELECT nextval('@.hung_up')")
		s.must(<-done)
		s.wantWork(1)
	})
}

// lib/pq interrupts a commit with a cancel request, after which the server stops waiting for the standby and reports success.
func TestCommitThatTheStandbyLacksHasAnUnknownOutcome(t *testing.T) {
	testaid.Nightly(t, "it waits for the 5 s after which a commit is interrupted")
	t.Parallel()
	s := blankSetup(t).on(func(ctx context.Context) (*pgserver.Server, error) { return pgserver.Start(ctx) })
	s.initialize()
	s.sql("CREATE TABLE @.work ()")
	lease, pool, namespace := s.take(s.open()), s.pool(), s.options.Namespace
	write := schemaOf(namespace).expand("SET LOCAL synchronous_commit = on; INSERT INTO @.work DEFAULT VALUES")
	setStandby := func(name string) {
		s.sql("ALTER SYSTEM SET synchronous_standby_names = '" + name + "'")
		s.sql("SELECT pg_reload_conf()")
		s.await("SELECT WHERE current_setting('synchronous_standby_names') = '" + name + "'")
		s.sql("CHECKPOINT") // commits learn of the setting from the checkpointer
	}
	setStandby("absent")
	defer setStandby("") // so that the lease can be released

	ctx, hangUp := context.WithCancel(s.Context())
	var calls sync.WaitGroup
	defer calls.Wait()
	defer hangUp()
	check := func(driver string, err error) {
		if !errors.Is(err, fence.ErrUnknownOutcome) || errors.Is(err, context.Canceled) {
			t.Errorf("%s: got error %v, want an unknown outcome that does not match the context's error", driver, err)
		}
	}
	calls.Go(func() {
		check("a pool", Transact(ctx, pool, namespace, lease, func(tx pgx.Tx) error { _, err := tx.Exec(ctx, write); return err }))
	})
	for _, driver := range []string{"pgx", "postgres"} {
		db, err := sql.Open(driver, s.url+"?sslmode=disable&datestyle=ISO,%20MDY")
		s.must(err)
		t.Cleanup(func() { _ = db.Close() })
		calls.Go(func() {
			check(driver, TransactSQL(ctx, db, namespace, lease, func(tx *sql.Tx) error { _, err := tx.Exec(write); return err }))
		})
	}
	s.await("SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep' HAVING count(*) >= 3")
}

func TestDoTellsARollbackFromAnUnknownOutcome(t *testing.T) {
	onEachDo(t, func(s setup, do func(context.Context, string) error) {
		if err := do(s.Context(), "ROLLBACK"); err == nil || errors.Is(err, fence.ErrUnknownOutcome) {
			s.Errorf("after a rollback: got error %v, want a definite failure", err)
		}
		s.atCommit("PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(60)")
		if err := do(s.Context(), "SELECT"); !errors.Is(err, fence.ErrUnknownOutcome) {
			s.Errorf("after the end of the session: got error %v, want an unknown outcome", err)
		}
	})
}
