//go:build linux

package postgres

import (
	"context"
	"fmt"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
)

// farWaiter returns a waiter behind the exclusive holder "0" and farBack other waiters, all of the given mode.
func (s setup) farWaiter(mode backend.Mode) *caller {
	s.sql(queueSQL(0, 0, false) + ";" + queueSQL(1, farBack, mode == backend.Shared))
	waiter := s.caller()
	waiter.request.Mode = mode
	waiter.try(false)
	waiter.awaitWake(1) // the subscription is confirmed
	return waiter
}

func TestHeartbeatDoesNotNeedTheAdvisoryLock(t *testing.T) {
	s := newSetup(t)
	for _, mode := range []backend.Mode{backend.Exclusive, backend.Shared} {
		s.sql("DELETE FROM @.leases")
		waiter := s.farWaiter(mode)
		own := fmt.Sprintf(" WHERE place = %d", farBack+1)
		s.sql("UPDATE @.leases SET renewed = 'epoch', expires = now() + interval '5 min'" + own)
		tx := s.uncommitted("SELECT @.enter('job')")
		ctx, cancel := context.WithTimeout(s.Context(), testTimeout)
		turn, err := waiter.Try(ctx)
		cancel()
		if err != nil || turn.Wait.Position != farBack || turn.Wait.Remaining <= 0 {
			s.Fatalf("Try = %+v, %v; want position %d behind an unexpired lease", turn, err, farBack)
		}
		if s.sql("SELECT FROM @.leases"+own+" AND renewed > since AND expires = renewed + interval '1 h'") != 1 {
			s.Error("the place was not renewed")
		}
		s.must(tx.Commit(s.Context()))
	}
}

func TestFirstWaiterKeepsItsPlaceWhileTheNameStaysBusy(t *testing.T) {
	s := newSetup(t)
	s.caller().try(true)
	waiter := s.caller()
	waiter.try(false)
	s.uncommitted("SELECT @.enter('job')")
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	_, err := waiter.Try(ctx)
	s.must(err)
	if s.sql("SELECT FROM @.leases WHERE state = 'waiting' AND renewed > since") != 1 {
		t.Error("the place was not renewed")
	}
}

func TestWaiterFarBackWinsWithoutAWake(t *testing.T) {
	for mode, dead := range map[backend.Mode]int{backend.Exclusive: farBack, backend.Shared: 0} {
		s := newSetup(t)
		waiter := s.farWaiter(mode)
		s.sql(fmt.Sprint(expireSQL+" WHERE place <= ", dead))
		waiter.try(true)
	}
}

func TestWaiterFarBackWinsInOneRoundTripAfterAWake(t *testing.T) {
	s := newSetup(t)
	waiter := s.farWaiter(backend.Shared)
	s.sql("SELECT @.release('job', '0', false)")
	waiter.awaitWake(2)
	waiter.store.heartbeats = nil
	waiter.try(true)
}

func TestHeartbeatDoesNotBringAnExpiredPlaceBack(t *testing.T) {
	s := newSetup(t)
	waiter := s.farWaiter(backend.Exclusive)
	s.sql(fmt.Sprint(expireSQL+" WHERE place > ", farBack))
	_, err := waiter.Try(t.Context())
	s.want(err, redlock.ErrLost)
}

func TestDropEndsAPlaceWhoseHeartbeatIsUnderWay(t *testing.T) {
	s := newSetup(t)
	waiter := s.farWaiter(backend.Exclusive)
	tx := s.uncommitted(waiter.store.fill(heartbeatSQL, waiter.tryOperation()))
	dropped := make(chan error, 1)
	go func() { dropped <- waiter.Drop(t.Context()) }()
	s.await("SELECT FROM pg_locks WHERE NOT granted")
	s.must(tx.Commit(t.Context()))
	s.must(<-dropped)
	if n := s.sql("SELECT FROM @.line('job', now())"); n != farBack {
		t.Errorf("%d waiters are left, want %d", n, farBack)
	}
}

func TestAlignDelay(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct{ delay, age, want time.Duration }{
		{heartbeat, 0, heartbeat}, {heartbeat, 1600 * ms, 1400 * ms}, {heartbeat, 2900 * ms, 100 * ms}, {400 * ms, 2700 * ms, 300 * ms},
	} {
		if got := alignDelay(c.delay, c.age); got != c.want {
			t.Errorf("alignDelay(%v, %v) = %v, want %v", c.delay, c.age, got, c.want)
		}
	}
}
