//go:build linux

package postgres

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"

	"example.com/redlock"
)

// begin returns a transaction that stays open.
func (s setup) begin() pgx.Tx {
	conn, err := pgx.Connect(s.Context(), s.url)
	s.must(err)
	s.Cleanup(func() { _ = conn.PgConn().Conn().Close() })
	tx, err := conn.Begin(s.Context())
	s.must(err)
	return tx
}

// pinned returns an open transaction that has pinned lease.
func (s setup) pinned(lease *redlock.Lease) pgx.Tx {
	tx := s.begin()
	s.must(Transact(s.Context(), tx, s.options.Namespace, lease, func(pgx.Tx) error { return nil }))
	return tx
}

// freezeIn sends a statement, and neither reads nor writes any more.
func (s setup) freezeIn(tx pgx.Tx, sql string) {
	wire := tx.Conn().PgConn().Frontend()
	wire.SendQuery(&pgproto3.Query{String: schemaOf(s.options.Namespace).expand(sql)})
	s.must(wire.Flush())
}

func (s setup) takeNamed(name string, mode redlock.Mode) *redlock.Lease {
	lease, err := s.open().TryAcquire(s.Context(), name, &redlock.AcquireOptions{Mode: mode, Owner: "ann"})
	s.must(err)
	return lease
}

func (s setup) breakNow() error {
	return s.open().Break(s.Context(), "job", &redlock.BreakOptions{Now: true})
}

func sessionOf(tx pgx.Tx) string { return fmt.Sprintf("session %d", tx.Conn().PgConn().PID()) }

const largeResult = "SELECT repeat('x', 1000) FROM generate_series(1, 100000)"

func TestPinnedLeaseIsShownUntilItsTransactionEnds(t *testing.T) {
	s := newSetup(t)
	lease, lk := s.takeNamed("job", redlock.Exclusive), s.open()
	tx := s.pinned(lease)
	s.must(lease.Extend(t.Context()))
	s.must(s.pinned(s.takeNamed("once pinned", redlock.Exclusive)).Commit(t.Context()))
	s.sql(expireSQL)
	list, err := lk.List(t.Context(), "*")
	s.must(err)
	status, err := lk.Inspect(t.Context(), "job")
	s.must(err)
	if len(list) != 1 {
		s.Fatalf("List = %+v, want one lock", list)
	}
	for _, got := range []redlock.Status{status, list[0]} {
		if got.Name != "job" || !got.Held || !got.Broken || got.Owner != "ann" || got.Token != lease.Token() || got.Remaining != 0 {
			s.Errorf("got %+v, want ann's broken lease on job, with token %d and no remaining time", got, lease.Token())
		}
	}
	_, err = s.at(s.url+"?default_transaction_read_only=on").open().Inspect(t.Context(), "job")
	s.must(err)

	s.must(tx.Commit(t.Context()))
	if status, err := lk.Inspect(t.Context(), "job"); err != nil || status.Held {
		s.Errorf("Inspect after the commit = %+v, %v; want a free lock", status, err)
	}
}

func TestWaiterIsToldWhoHasPinned(t *testing.T) {
	s := newSetup(t)
	s.pinned(s.takeNamed("job", redlock.Exclusive))
	s.sql(expireSQL)
	if wait := s.caller().try(false).Wait; wait.Owner != "ann" || wait.Remaining != 0 {
		t.Errorf("got %+v, want owner ann and no remaining time", wait)
	}
}

func TestBreakNowEndsOnlyTransactionsThatPinItsLock(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	other := s.pinned(s.takeNamed("other", redlock.Exclusive))
	idle, busy := s.pinned(s.takeNamed("job", redlock.Shared)), s.pinned(s.takeNamed("job", redlock.Shared))
	s.freezeIn(busy, largeResult)
	s.must(s.breakNow())
	s.takeNamed("job", redlock.Exclusive)
	s.must(other.Commit(t.Context()))
	if idle.Commit(t.Context()) == nil {
		s.Error("Commit = nil after another client acquired the lock, want an error")
	}
}

func TestBreakNowSparesASuccessor(t *testing.T) {
	s := newSetup(t)
	lease := s.take(s.open())
	tx := s.pinned(lease)
	s.must(lease.Release(t.Context()))
	st, _ := s.store()
	s.must(st.unpin(t.Context(), "job", lease.Token()-1))
	s.must(tx.Commit(t.Context()))
}

func TestBreakNowNamesTheSessionThatItMayNotEnd(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	tx := s.pinned(s.take(s.open()))
	err := s.as(s.newUser()).breakNow()
	if s.want(err, redlock.ErrNotPermitted); !strings.Contains(err.Error(), "("+sessionOf(tx)+")") || !strings.HasSuffix(err.Error(), "as the holder's user") {
		t.Errorf("got %v, want an error that names %s, and the user who may end it", err, sessionOf(tx))
	}
	s.exec(tx.Conn(), "SELECT")
	s.must(s.breakNow())
	s.cycle(0)
}

func TestBreakNowWorksWithoutPgLocksUnlessALeaseIsPinned(t *testing.T) {
	t.Parallel()
	s := newSetup(t).on(server.Copy)
	s.sql("REVOKE SELECT ON pg_locks FROM PUBLIC")
	user := s.as(s.newUser())
	user.take(user.open())
	s.must(user.breakNow())
	user.pinned(user.take(user.open()))
	s.want(user.breakNow(), redlock.ErrNotPermitted)
}

// Faults: F106.
func TestServerEndsATransactionWhoseResultIsNotRead(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	lease := s.take(s.open())
	s.sql("UPDATE @.leases SET renewed = expires - interval '1 s'")
	tx := s.pinned(lease)
	s.freezeIn(tx, largeResult)
	s.await(fmt.Sprintf("SELECT WHERE NOT EXISTS (SELECT FROM pg_stat_activity WHERE pid = %d)", tx.Conn().PgConn().PID()))
}

// Faults: F106.
func TestWaiterEndsAFrozenTransactionThatNoTimeoutEnds(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	s.sql("CREATE TABLE @.work (n integer)")
	stranger := s.newUser()
	s.sql("GRANT pg_read_all_stats TO " + stranger) // this user can see the frozen session, but may not terminate it
	for _, statement := range []string{largeResult, "COPY @.work FROM STDIN"} {
		lease := s.take(s.open())
		tx := s.at(s.url + "?host=" + scratch).pinned(lease) // TCP's timeout does not apply to a unix socket
		s.freezeIn(tx, statement)
		s.await(fmt.Sprint("SELECT FROM pg_stat_activity WHERE state = 'active' AND wait_event_type = 'Client' AND pid = ", tx.Conn().PgConn().PID()))
		s.sql(expireSQL + ", renewed = now()")
		s.as(stranger).refused(redlock.ErrHeld)
		s.cycle(lease.Token())
	}
}

func TestWaiterSparesATransactionThatIsNotFrozen(t *testing.T) {
	s := newSetup(t)
	s.sql("CREATE TABLE @.work (n integer)")
	for _, c := range []struct{ statement, event, change string }{
		{"SELECT pg_sleep(60)", "PgSleep", "expires = now(), renewed = now()"},
		{"SELECT", "ClientRead", "expires = now(), renewed = now()"},
		{"COPY @.work FROM STDIN", "ClientRead", "expires = now(), renewed = now() - interval '1 h'"},
		{"COPY @.work FROM STDIN", "ClientRead", "expires = now(), renewed = now(), state = 'broken'"}, // released
		{"COPY @.work FROM STDIN", "ClientRead", "renewed = expires"},
	} {
		s.sql("DELETE FROM @.leases")
		tx := s.pinned(s.take(s.open()))
		session := fmt.Sprintf(" FROM pg_stat_activity WHERE pid = %d", tx.Conn().PgConn().PID())
		s.freezeIn(tx, c.statement+" -- sent")
		s.await("SELECT" + session + " AND query LIKE '%sent' AND wait_event = '" + c.event + "'")
		s.sql("UPDATE @.leases SET state = 'held'; UPDATE @.leases SET " + c.change)
		s.refused(redlock.ErrHeld)
		s.refused(redlock.ErrHeld)
		if s.sql("SELECT pg_terminate_backend(pid)"+session) != 1 {
			t.Errorf("%+v: the session was terminated, want it left running", c)
		}
	}
}
