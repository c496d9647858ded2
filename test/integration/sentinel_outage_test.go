package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/internal/testutil/trial"
	"example.com/redlock/test/internal/fixture"
)

// The master stays well while its sentinels fail, one after the other.
func TestSentinelsThatFail(t *testing.T) {
	testaid.Nightly(t, "it measures how soon a new client has a lock")
	t.Parallel()
	s := sentinelStart(t, redisserver.SentinelOptions{DownAfter: sentinelsStay})
	sentinels := s.Sentinels()
	t.Run("APlainURLBefore", func(t *testing.T) {
		warmUp(t, s.open(t, s.pasted(t, sentinels[0].URL(), redlock.Options{}), redlock.Options{}).Locker)
	})
	t.Run("OneIsFrozen", func(t *testing.T) {
		defer func() { fixture.Must(t, sentinels[0].Thaw()) }()
		s.goesOn(t, sentinels[0].Freeze)
	})
	t.Run("OneIsDown", func(t *testing.T) { s.goesOn(t, sentinels[0].Kill) })
	t.Run("OneCountsOnce", func(t *testing.T) {
		url := s.changed(s.addr(1), fixture.Proxy(t, s.addr(2)).Addr())
		sentinelOutage(t, s.openBlank(t, url, redlock.Options{ConnectWait: time.Second}), "listed twice")
	})
	t.Run("AMajorityFails", s.testWithoutAMajority)
}

// goesOn fails if a fault makes a client pause, whether that is connected or new.
func (s *sentinelSetUp) goesOn(t *testing.T, fault func() error) {
	o := redlock.Options{MaxTTL: 6 * time.Second, TTL: 6 * time.Second, NodeTimeout: shortTimeout}
	c := s.open(t, s.URL(), o)
	held := mustAcquire(t, c.Locker, "x", nil)
	fixture.Must(t, fault())
	trial.Run(t, func() error {
		lk := s.openBlank(t, s.URL(), o).Locker
		defer closeLocker(t, lk)
		// A client that waits for the failed sentinel needs loginTimeout. Any other loses no round before shortTimeout.
		return trial.Timed(shortTimeout, func() error {
			began := time.Now()
			mustAcquire(t, lk, "y", nil)
			if took := time.Since(began); took >= loginTimeout {
				return fmt.Errorf("a new client needed %v for its first lock", took)
			}
			return nil
		})
	})
	elapse(o.MaxTTL / 3) // what the sentinels said before the fault counts no more
	fixture.Must(t, held.Extend(t.Context()))
	warmUp(t, c.Locker)
}

// sentinelOutage fails unless a client is told of an outage, and learns its reason once the sentinels have answered.
func sentinelOutage(t *testing.T, c *sentinelClient, reason string) {
	t.Helper()
	await.True(t, patience, fmt.Sprintf("the error says %q", reason), func() bool {
		_, err := c.Acquire(t.Context(), "y", nil)
		if err == nil {
			t.Fatal("a name is granted")
		}
		t.Log(err)
		wantErrors(t, err, []error{redlock.ErrNoQuorum}, redlock.ErrUnfit)
		return strings.Contains(err.Error(), reason)
	})
}

// One sentinel is down already.
func (s *sentinelSetUp) testWithoutAMajority(t *testing.T) {
	o := *shortOptions()
	checked := s.open(t, s.URL(), o)
	held := mustAcquire(t, checked.Locker, "x", nil)
	fixture.Must(t, s.Sentinels()[1].Freeze())
	awaitEnd(t, held)
	o.ConnectWait = 2 * time.Second
	sentinelOutage(t, s.openBlank(t, s.URL(), o), "no majority of the 3 sentinels")

	lax := s.open(t, s.URL(), redlock.Options{BestEffort: true, TTL: o.TTL})
	warmUp(t, lax.Locker)
	lax.net.cut("nowhere")
	lax.net.cut(s.Servers()[0].Addr()) // it has to connect again, and no sentinel answers
	awaitRecovery(t, lax.Locker)

	fixture.Must(t, s.Sentinels()[1].Thaw())
	awaitRecovery(t, checked.Locker)
	if checked.events.count(redlock.EventNodeQuarantined, "") > 0 {
		t.Error("the master has stayed, but there was a quarantine")
	}
}
