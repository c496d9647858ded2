//go:build linux

package postgres

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/testkit/await"
)

// caller drives a claim on "job" manually, so that polling cannot hide a missing wake-up.
type caller struct {
	*claim
	setup setup
	wakes atomic.Int64
}

func (s setup) caller() *caller {
	st, _ := s.store()
	return s.callerOn(st)
}

func (s setup) callerOn(st *store) *caller {
	c := &caller{setup: s}
	c.claim = st.Claim(contract.Request{Name: "job", TTL: time.Hour}, func() { c.wakes.Add(1) }).(*claim)
	return c
}

func (c *caller) try(wins bool) driver.Turn {
	c.setup.Helper()
	turn, err := c.Try(c.setup.Context())
	if err != nil || wins != (turn.Token != 0) {
		c.setup.Fatalf("Try: %+v, %v; want a win: %v", turn, err, wins)
	}
	return turn
}

func (c *caller) awaitWake(n int64) {
	c.setup.Helper()
	await.True(c.setup, testTimeout, "a wake", func() bool { return c.wakes.Load() >= n })
}

func TestWaiterIsNotifiedOnTheListenURLEvenAfterAReconnect(t *testing.T) {
	s := newSetup(t)
	pooled := s.bounced()
	pooled.finds("notifications", backend.SeverityHint)
	listening := s.at(pooled.url + "?listen=postgres://" + server.Addr() + "/postgres")
	listening.finds("notifications", backend.SeverityOK)
	s.at(pooled.url+"?listen=postgres://"+server.Addr()+"/missing").finds("notifications", backend.SeverityWarning)

	lease, waiter := s.take(pooled.open()), listening.caller()
	waiter.try(false)
	waiter.awaitWake(1) // the subscription is confirmed
	s.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE query LIKE '%*/ LISTEN @'")
	waiter.awaitWake(2) // the subscription is lost
	await.True(t, testTimeout, "the waiter listens again", func() bool {
		waiter.try(false)
		return waiter.store.listener.isListening()
	})
	waiter.awaitWake(3)
	if again := waiter.try(false).Again; again != heartbeat {
		t.Errorf("a listening waiter polls after %v, want %v", again, heartbeat)
	}
	s.must(lease.Release(t.Context()))
	waiter.awaitWake(4)
	waiter.try(true)
}

func TestNothingListensBehindAPooler(t *testing.T) {
	s := newSetup(t).bounced()
	s.caller().try(true)
	waiter := s.caller()
	s.want(waiter.store.listener.check(t.Context(), testTimeout), errPooler)
	if again := waiter.try(false).Again; again > longPoll {
		t.Errorf("a waiter without notifications polls after %v, want at most %v", again, longPoll)
	}
}

func TestReleaseWithoutWaitersSendsNoNotification(t *testing.T) {
	s := newSetup(t)
	conn, err := pgx.Connect(t.Context(), s.url)
	s.must(err)
	defer hangUp(conn)
	_, err = conn.Exec(t.Context(), schemaOf(s.options.Namespace).expand("LISTEN @"))
	s.must(err)
	s.cycle(0)
	s.sql("NOTIFY @, 'end'")
	if n, err := conn.WaitForNotification(t.Context()); err != nil || n.Payload != "end" {
		t.Errorf("first notification = %+v, %v; want the test's own end marker", n, err)
	}
}

func TestSilentWaiterIsPassedOverAndKeepsItsPlace(t *testing.T) {
	s := newSetup(t)
	lease, silent, next := s.take(s.open()), s.caller(), s.caller()
	silent.try(false)
	s.sql("UPDATE @.leases SET renewed = renewed - interval '5 s'")
	s.must(lease.Release(t.Context()))
	next.try(true)
	s.caller().try(false)
	if position := silent.try(false).Wait.Position; position != 0 {
		t.Errorf("the silent waiter returned at position %d, want 0", position)
	}
}

func TestPlaceThatHasExpiredIsLost(t *testing.T) {
	s := newSetup(t)
	s.caller().try(true)
	waiter := s.caller()
	waiter.try(false)
	s.sql(expireSQL)
	_, err := waiter.Try(t.Context())
	s.want(err, redlock.ErrLost)
	if n := s.sql("TABLE @.leases"); n != 0 {
		t.Errorf("%d rows are left, want 0", n)
	}
}

func TestRequestsMayBeRepeatedOrComeLate(t *testing.T) {
	s := newSetup(t)
	c := s.caller()
	if first, second := c.try(true), c.try(true); first.Token != second.Token {
		t.Errorf("repeated Try = %+v, want the same token as in %+v", second, first)
	}
	c.unanswered = true // as after a Keep without an answer
	s.must(errors.Join(c.Unkeep(t.Context()), c.Keep(t.Context(), time.Hour), c.Drop(t.Context())))
	_, err := c.Try(t.Context())
	s.want(err, redlock.ErrLost)
	s.caller().try(true)
}

func TestLateTryDoesNotBringABrokenLeaseBack(t *testing.T) {
	s := newSetup(t)
	c := s.caller()
	c.try(true)
	s.must(c.store.Break(t.Context(), "job", true))
	s.sql("SELECT " + c.tryOperation().invocation())
	_, err := c.Renew(t.Context())
	s.want(err, redlock.ErrLost)
}

// The second caller's snapshot is older than the first one's grant.
func TestCallerSeesWhatWasGrantedWhileItWaited(t *testing.T) {
	s := newSetup(t)
	first, second := s.caller(), s.caller()
	tx, err := s.pool().Begin(t.Context())
	s.must(err)
	defer func() { _ = tx.Rollback(t.Context()) }()
	_, err = tx.Exec(t.Context(), first.store.schema.expand("SELECT "+first.tryOperation().invocation()))
	s.must(err)
	var turn driver.Turn
	var asking sync.WaitGroup
	asking.Go(func() { turn, err = second.Try(t.Context()) })
	s.await("SELECT FROM pg_locks WHERE NOT granted")
	s.must(tx.Commit(t.Context()))
	if asking.Wait(); err != nil || turn.Token != 0 {
		t.Errorf("the second caller's Try = %+v, %v; want no token and no error", turn, err)
	}
}

func TestNamesUsedOnceLeaveNoRows(t *testing.T) {
	s := newSetup(t)
	s.sql("SELECT @.acquire(int4send(n), 'dead', '0 s', '', false, false, false) FROM generate_series(1, 1100) AS n")
	s.sql("SELECT @.acquire('other', 'alive', '1 h', '', false, false, false)")
	s.cycle(s.cycle(s.cycle(0))) // each Locker deletes 500
	if leases, counters := s.sql("TABLE @.leases"), s.sql("TABLE @.counters"); leases != 1 || counters > 1024 {
		t.Errorf("%d leases and %d counters are left, want 1 and at most 1024", leases, counters)
	}
}
