//go:build linux

package postgres

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/semaphore"
)

const noneExpires = "UPDATE @.leases SET renewed = now() + interval '1 h'"

// waitLong joins the queue, and tries again as if an hour had passed.
func (c *caller) waitLong() {
	c.try(false)
	c.waitingSince = c.waitingSince.Add(-time.Hour)
	c.try(false)
}

// idleStores leaves n stores with one idle connection each. params are the parameters of their URL.
func (s setup) idleStores(n int, params string) {
	for range n {
		st, _ := s.at(s.url + "?" + params).store()
		s.must(st.queryJSON(s.Context(), "SELECT 1", nil))
	}
}

// Faults: F108.
func TestWaitersLeaveConnectionsToTheApplication(t *testing.T) {
	const limit = 12
	join := func(c *caller) { c.try(false) }
	for name, test := range map[string]struct {
		ahead int
		wait  func(*caller)
		keep  int
	}{
		"long waits":              {wait: (*caller).waitLong, keep: limit / 4},
		"the end of a long queue": {ahead: 100, wait: join, keep: limit / 4},
		"short waits":             {wait: join, keep: limit * 3 / 4},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSetup(t)
			lease := s.take(s.open())
			others, _ := s.store()
			s.atOnce(test.ahead, func(int) error {
				_, err := s.callerOn(others).Try(t.Context())
				return err
			})
			s.sql(noneExpires)
			user, role := s.limited(limit)
			var queue []*caller
			for range limit + 2 {
				waiter := user.caller()
				test.wait(waiter)
				queue = append(queue, waiter)
				s.awaitSessions(role, test.keep)
			}
			s.sql(noneExpires)
			if again := queue[len(queue)-1].try(false).Again; again < 10*shortLoginPoll {
				t.Errorf("the last waiter reconnects after %v, want at least %v", again, 10*shortLoginPoll)
			}
			s.sql(fmt.Sprintf("DELETE FROM @.leases WHERE ctid IN (SELECT ctid FROM @.leases WHERE state = 'waiting' ORDER BY place LIMIT %d)", test.ahead))
			s.must(lease.Release(t.Context()))
			for _, waiter := range queue {
				waiter.try(true)
				s.must(errors.Join(waiter.Drop(t.Context()), waiter.store.Close(t.Context())))
			}
		})
	}
}

// occupy opens n sessions that belong to another application.
func (s setup) occupy(n int) {
	for range n {
		conn := s.connect()
		s.Cleanup(func() { hangUp(conn) })
	}
}

// Faults: F108.
func TestWaitersShareOnlyWhatTheApplicationLeaves(t *testing.T) {
	t.Parallel()
	const allowed, taken = 32, 20
	for _, limit := range []string{"server", "database", "role"} {
		t.Run(limit, func(t *testing.T) {
			t.Parallel()
			s, own := newSetup(t).onOwn(server.Copy)
			user, role := s.limited(noLimit)
			application, _ := s.limited(noLimit) // Redlock's user cannot see the activity of this role
			switch limit {
			case "server":
				s.sql(fmt.Sprint("ALTER SYSTEM SET superuser_reserved_connections = ", 400-allowed)) // of max_connections
				s.must(own.Restart(t.Context()))
			case "database":
				s.sql(fmt.Sprint("ALTER DATABASE postgres CONNECTION LIMIT ", allowed))
			case "role":
				s.sql(fmt.Sprint("ALTER USER ", role, " CONNECTION LIMIT ", allowed))
				application = user
			}
			application.occupy(taken)
			user.caller().try(true)
			s.sql(noneExpires)
			for range allowed - taken {
				user.caller().try(false)
				s.await(fmt.Sprintf("SELECT FROM pg_stat_activity WHERE application_name = 'redlock' HAVING count(*) <= %d", (allowed-taken)*3/4))
			}
			application.occupy(1)
		})
	}
}

func TestLoneWaiterKeepsItsConnectionToAFullServer(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	lease := s.take(s.open())
	user, role := s.limited(8)
	user.occupy(7)
	waiter := user.caller()
	waiter.waitLong()
	if !waiter.store.listener.isListening() {
		t.Fatal("the waiter does not listen")
	}
	s.fillServer(role)
	s.must(lease.Release(t.Context()))
	await.True(t, testTimeout, "the waiter is notified", waiter.woken.Load)
	waiter.try(true)
}

// awaitSessions waits until role has at most n sessions.
func (s setup) awaitSessions(role string, n int) {
	s.Helper()
	s.await(fmt.Sprintf("SELECT FROM pg_stat_activity WHERE usename = '%s' HAVING count(*) <= %d", role, n))
}

// awaitListening tries until the waiter's store listens.
func (c *caller) awaitListening() {
	c.setup.Helper()
	await.True(c.setup, longResubscribeDelay/2, "the waiter listens", func() bool {
		if p := c.store.route.pool; p.savesConnections() {
			p.invalidate() // as happens between two tries; the next login recounts the sessions
		}
		c.try(false)
		return c.store.listener.isListening()
	})
}

// The replicas of a service have 60% of the connections, and most of them are idle.
func TestHandOverBesideIdleLockersNeedsNoLogin(t *testing.T) {
	s := newSetup(t)
	lease := s.take(s.open())
	user, _ := s.limited(20)
	through, proxy := user.proxied()
	waiter := through.at(through.url + "?sslmode=disable").caller()
	s.occupyWatchdog(waiter.store)
	user.idleStores(11, "pool_min_conns=1")
	waiter.try(false)
	if !waiter.store.listener.isListening() {
		t.Fatal("the first waiter does not listen")
	}
	s.must(lease.Release(t.Context()))
	await.True(t, testTimeout, "the waiter is notified", waiter.woken.Load)
	waiter.try(true)
	if n := proxy.Stats().Accepted; n != 1 {
		t.Errorf("the waiter logged in %d times, want 1", n)
	}
}

func TestIdleLockerMakesRoomUnlessItHoldsALockOrHasItsOwnTimeout(t *testing.T) {
	t.Parallel()
	s := newSetup(t)
	user, role := s.limited(8)
	user.idleStores(5, "pool_min_conns=1")
	holder := user.caller()
	holder.try(true)
	patient, _ := user.at(user.url + "?pool_max_conn_idle_time=1h").store()
	s.must(patient.queryJSON(t.Context(), "SELECT 1", nil))
	begun := time.Now()
	user.idleStores(1, "")
	s.awaitSessions(role, 7)
	if took := time.Since(begun); took >= defaultIdleTimeout {
		t.Errorf("an idle connection closed after %v, want less than %v", took, defaultIdleTimeout)
	}
	s.fillServer(role)
	s.renews(holder.claim)
	s.must(patient.queryJSON(t.Context(), "SELECT 1", nil))
}

func TestOnlyRenewalsGetASecondConnectionQuicklyOnACrowdedServer(t *testing.T) {
	t.Parallel()
	user, _ := newSetup(t).limited(8)
	user.idleStores(5, "pool_min_conns=1")
	holder := user.caller()
	holder.try(true)
	p := holder.store.route.pool
	busy, err := p.borrow(t.Context(), kindChange)
	user.must(err)
	defer p.put(busy, false)
	if delay := p.growDelay(&linkRequest{kind: kindRenewal}); delay != shareWait {
		t.Errorf("a renewal waits for %v, want %v", delay, shareWait)
	}
	begun := time.Now()
	user.must(holder.Drop(t.Context()))
	if took := time.Since(begun); took < crowdedShareWait {
		t.Errorf("a release opened a second connection after %v, want at least %v", took, crowdedShareWait)
	}
}

func TestEachLimitCountsOnlyTheSessionsThatItAppliesTo(t *testing.T) {
	t.Parallel()
	s := newSetup(t).on(server.Copy)
	s.idleStores(5, "pool_min_conns=1")
	wantCrowded := func(s setup, want bool, why string) {
		t.Helper()
		st, _ := s.store()
		s.must(st.queryJSON(t.Context(), "SELECT 1", nil))
		if p := st.route.pool; p.isCrowded() != want {
			t.Errorf("%s: Redlock uses %.2f of the connections, want crowded: %v", why, p.usedShare(), want)
		}
	}
	user, _ := s.limited(8)
	wantCrowded(user, false, "sessions of another role")
	s.sql("ALTER DATABASE postgres CONNECTION LIMIT 20")
	wantCrowded(user, true, "the limit of the database")
}

func TestWaiterListensOnceConnectionsAreAvailableAgain(t *testing.T) {
	s := newSetup(t)
	s.take(s.open())
	user, role := s.limited(3)
	waiter := user.caller()
	waiter.waitLong()
	s.awaitSessions(role, 0)
	// The subscription of the first try ends in a goroutine, which may run after the server has ended the session.
	await.True(s, testTimeout, "the first subscription has ended", func() bool { return !waiter.store.listener.isListening() })
	s.want(waiter.store.listener.check(t.Context(), testTimeout), errCrowded)
	s.awaitSessions(role, 0)
	s.sql("ALTER USER " + role + " CONNECTION LIMIT -1")
	waiter.awaitListening()
}

// Faults: F108.
func TestFirstWaiterOfASemaphoreLeavesItsConnectionUntilItHasASlot(t *testing.T) {
	t.Parallel()
	for _, slots := range []int{1, 5} {
		t.Run(fmt.Sprint(slots, " slots"), func(t *testing.T) {
			t.Parallel()
			s := newSetup(t)
			const idle = 5
			user, role := s.limited(idle + 3)
			user.idleStores(idle, "pool_min_conns=1")
			full, err := semaphore.New(s.open(), "job", slots)
			s.must(err)
			var held *semaphore.Slot
			for range slots {
				held, err = full.Acquire(t.Context(), nil)
				s.must(err)
			}
			crowded, err := semaphore.New(user.open(), "job", slots)
			s.must(err)
			var won *semaphore.Slot
			ended := make(chan error, 1)
			go func() {
				var err error
				won, err = crowded.Acquire(t.Context(), nil)
				ended <- err
			}()
			s.await(fmt.Sprint("SELECT FROM @.leases WHERE state = 'waiting' HAVING count(*) = ", slots,
				" AND (SELECT count(*) FROM @.leases WHERE state LIKE 'held %') = ", slots+1)) // with the entrance
			s.awaitSessions(role, idle)

			s.must(held.Release(t.Context()))
			s.must(<-ended)
			s.fillServer(role)
			s.must(won.Extend(t.Context()))
		})
	}
}

func TestOnlyALoneCallerWithNothingToLoseSavesConnections(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		beside contract.Request
		want   bool
	}{
		"its entrance":              {contract.Request{Name: "entrance", Call: 1, KeepsPlace: true}, true},
		"another of its slots":      {contract.Request{Name: "job", Call: 1}, true},
		"a slot that it has won":    {contract.Request{Name: "free", Call: 1}, false},
		"another caller's entrance": {contract.Request{Name: "entrance", Call: 2, KeepsPlace: true}, false},
		"the waiter of a lock":      {contract.Request{Name: "job"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSetup(t)
			s.take(s.open())
			st, _ := s.store()
			try := func(r contract.Request) driver.Claim {
				r.TTL = time.Hour
				claim := st.Claim(r, func() {})
				_, err := claim.Try(t.Context())
				s.must(err)
				return claim
			}
			try(contract.Request{Name: "job", Call: 1})
			other := try(c.beside)
			if got := st.demand.isLoneWaiter(); got != c.want {
				t.Errorf("isLoneWaiter = %v, want %v", got, c.want)
			}
			if other.Close(); !st.demand.isLoneWaiter() {
				t.Error("the waiter is not alone after the other claim has closed")
			}
		})
	}
}
