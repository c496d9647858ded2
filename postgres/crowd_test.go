//go:build linux

package postgres

import (
	"errors"
	"fmt"
	"testing"

	"example.com/redlock/testkit/await"
)

// Faults: F108.
func TestWaitersLeaveMostConnectionsToTheApplication(t *testing.T) {
	s := newSetup(t)
	lease := s.take(s.open())
	user, role := s.limited(12)
	var queue []*caller
	for range 14 {
		waiter := user.caller()
		waiter.try(false)
		queue = append(queue, waiter)
		s.awaitSessions(role, 3)
	}
	s.sql("UPDATE @.leases SET renewed = now() + interval '1 h'") // no waiter expires
	if again := queue[len(queue)-1].try(false).Again; again < 10*shortLoginPoll {
		t.Errorf("the last waiter reconnects after %v, want at least %v", again, 10*shortLoginPoll)
	}
	s.must(lease.Release(t.Context()))
	for _, waiter := range queue {
		waiter.try(true)
		s.must(errors.Join(waiter.Drop(t.Context()), waiter.store.Close(t.Context())))
	}
}

// awaitSessions waits until role has at most n sessions.
func (s setup) awaitSessions(role string, n int) {
	s.Helper()
	s.await(fmt.Sprintf("SELECT FROM pg_stat_activity WHERE usename = '%s' HAVING count(*) <= %d", role, n))
}

// secondWaiter returns a waiter whose store has had a waiter before.
func (s setup) secondWaiter() *caller {
	first := s.caller()
	s.occupyWatchdog(first.store)
	first.try(false)
	s.must(first.Drop(s.Context()))
	first.Close()
	second := s.callerOn(first.store)
	second.try(false)
	return second
}

// awaitListening tries until the waiter's store listens.
func (c *caller) awaitListening() {
	c.setup.Helper()
	await.True(c.setup, longResubscribeDelay/2, "the waiter listens", func() bool {
		if p := c.store.route.pool; p.savesConnections() {
			p.invalidate() // as in the pause between two tries; the next login recounts the sessions
		}
		c.try(false)
		return c.store.listener.isListening()
	})
}

func TestServicesKeepUpToHalfOfTheConnections(t *testing.T) {
	s := newSetup(t)
	s.take(s.open())
	user, role := s.limited(24)
	var early []*caller
	for range 7 { // the sessions of the set-up count too
		waiter := user.secondWaiter()
		waiter.awaitListening()
		early = append(early, waiter)
	}
	for range 7 {
		user.secondWaiter()
		s.awaitSessions(role, 12)
	}
	for i, waiter := range early {
		if !waiter.store.listener.isListening() {
			t.Errorf("waiter %d has lost its connection", i)
		}
	}
}

func TestWaiterListensOnceConnectionsAreAvailableAgain(t *testing.T) {
	s := newSetup(t)
	s.take(s.open())
	user, role := s.limited(3)
	waiter := user.caller()
	waiter.try(false)
	s.want(waiter.store.listener.check(t.Context(), testTimeout), errCrowded)
	s.awaitSessions(role, 0)
	s.sql("ALTER USER " + role + " CONNECTION LIMIT -1")
	waiter.awaitListening()
}
