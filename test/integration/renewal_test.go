package integration

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
)

// TestValidityNeedsNoNetwork: a lease that is not renewed ends by its own clock,
// with every node answering or none, and before the nodes let go of it.
// Faults: B24.
func TestValidityNeedsNoNetwork(t *testing.T) {
	t.Parallel()
	const ttl = time.Second
	for name, blocked := range map[string]bool{"nodes answer": false, "nodes are silent": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rs := startProxied(t, 3)
			lk := rs.open(nil)
			warmUp(t, lk)
			began := time.Now()
			l := mustAcquire(t, lk, "x", &redlock.AcquireOptions{TTL: ttl, NoRenew: !blocked})
			if blocked {
				rs.SetMode(faultproxy.ToServer, faultproxy.Swallow, rs.All()...)
				rs.SetMode(faultproxy.ToClient, faultproxy.Swallow, rs.All()...)
			}
			deadline := l.Deadline()
			// The attempt began between began and now.
			if least, most := time.Until(deadline), deadline.Sub(began); least >= ttl-ttl/200 || most < ttl/2 {
				t.Errorf("valid for %v to %v of %v", least, most, ttl)
			}
			// The keys outlive the validity, unless the machine kept us waiting.
			// Not by over, which looks only now and then.
			select {
			case <-l.Context().Done():
			case <-time.After(patience):
				t.Fatal("the lease does not end")
			}
			ended := time.Now()
			have := 0 // not all: the hole may have swallowed the third request
			for _, i := range rs.All() {
				if rs.ttl(i, "x") > 0 {
					have++
				}
			}
			if ended.Before(deadline.Add(-time.Millisecond)) {
				t.Errorf("the context ended %v before the deadline", deadline.Sub(ended))
			}
			if have < 2 && time.Now().Before(deadline.Add(ttl/20)) { // that much of the margin is left
				t.Error("the nodes let go before the holder knew")
			}
			wantErrors(t, context.Cause(l.Context()), []error{redlock.ErrLost})
			wantErrors(t, l.Extend(context.Background()), []error{redlock.ErrLost})
			wantErrors(t, l.Release(context.Background()), []error{redlock.ErrLost})
		})
	}
}

// A TTL in the wrong unit shows here.
// Faults: B34.
func TestEveryNodeHasTheTTL(t *testing.T) {
	t.Parallel()
	rs := start(t, 3)
	lk := rs.open(nil)
	for _, ttl := range []time.Duration{longTTL / 3, longTTL} {
		l := mustAcquire(t, lk, "x", &redlock.AcquireOptions{TTL: ttl})
		for extension := range 4 {
			rs.awaitLease("x", rs.All()...)
			for _, i := range rs.All() {
				await.True(t, patience, fmt.Sprintf("node %d has %v after %d extensions", i+1, ttl, extension), func() bool {
					got := rs.ttl(i, "x")
					return got <= ttl && got > ttl/2
				})
			}
			if err := l.Extend(t.Context()); err != nil {
				t.Error(err)
			}
		}
		release(t, l)
	}
}

// TestRenewalSurvivesABriefOutage: a renewal that fails ends neither the lease nor the renewing.
// Faults: B39.
func TestRenewalSurvivesABriefOutage(t *testing.T) {
	t.Parallel()
	const ttl = 12 * time.Second // leaves seven seconds to connect, send a hello and extend after the outage
	rs := startProxied(t, 3)
	lk, events := rs.observed(&redlock.Options{NodeTimeout: shortTimeout})
	l := mustAcquire(t, lk, "x", &redlock.AcquireOptions{TTL: ttl})
	rs.SetMode(faultproxy.ToServer, faultproxy.Swallow, 0, 1)
	events.await(t, redlock.EventExtendFailed, "x", 0)
	extended := events.count(redlock.EventExtended, "x")
	rs.SetMode(faultproxy.ToServer, faultproxy.Pass, 0, 1)
	events.await(t, redlock.EventExtended, "x", extended+1)
	release(t, l)
	rs.awaitNoLeases(rs.All()...)
}

// TestALeaseEndsInABlackHole: where packets vanish without a reset the holder learns of its
// loss, but not before its deadline. The root package has the exact times and the
// number of tries. The next lease on the name is renewed like any other.
// Faults: B39, B40.
func TestALeaseEndsInABlackHole(t *testing.T) {
	t.Parallel()
	const ttl = firmTTL
	rs := startProxied(t, 5)
	lk, events := rs.observed(&redlock.Options{})
	l := mustAcquire(t, lk, "x", &redlock.AcquireOptions{TTL: ttl})
	events.await(t, redlock.EventExtended, "x", 0)
	for _, d := range []faultproxy.Direction{faultproxy.ToServer, faultproxy.ToClient} {
		rs.SetMode(d, faultproxy.Swallow, 0, 1, 2)
	}
	// A renewal that was on its way may still count, so the end may be later.
	earliest := l.Deadline()
	awaitEnd(t, l)
	if early := time.Until(earliest); early > time.Millisecond {
		t.Errorf("the lease ended %v before its deadline", early)
	}
	events.await(t, redlock.EventLost, "x", 0)
	wantErrors(t, context.Cause(l.Context()), []error{redlock.ErrLost})
	wantErrors(t, l.Release(t.Context()), []error{redlock.ErrLost})
	for _, d := range []faultproxy.Direction{faultproxy.ToServer, faultproxy.ToClient} {
		rs.SetMode(d, faultproxy.Pass, 0, 1, 2)
	}
	awaitRecovery(t, lk)
	again := mustAcquire(t, lk, "x", &redlock.AcquireOptions{TTL: ttl})
	events.await(t, redlock.EventExtended, "x", events.count(redlock.EventExtended, "x")+1)
	release(t, again)
	rs.awaitNoLeases(rs.All()...)
}

// TestAMinorityOutageIsHealed: a node that was away, or that forgot, has the
// lease again after a renewal or two.
func TestAMinorityOutageIsHealed(t *testing.T) {
	t.Parallel()
	rs := start(t, 5)
	lk, events := rs.observed(&redlock.Options{})
	rs.Freeze(3, 4)
	l := mustAcquire(t, lk, "x", &redlock.AcquireOptions{TTL: firmTTL})
	rs.Thaw(3, 4)
	rs.awaitLease("x", rs.All()...)
	// A join counts from the next renewal on, and the one under way may be older.
	events.await(t, redlock.EventExtended, "x", events.count(redlock.EventExtended, "x")+1)
	rs.forget("x", 0, 1)
	rs.awaitLease("x", 0, 1)
	events.exactly(t, 2, redlock.EventVanished, "x")
	if l.Context().Err() != nil {
		t.Errorf("the lease ended: %v", context.Cause(l.Context()))
	}
	release(t, l)
	rs.awaitNoLeases(rs.All()...)
}

// TestMaxHold: the context ends, renewal stops, and nothing is released.
func TestMaxHold(t *testing.T) {
	t.Parallel()
	rs := start(t, 3)
	lk := rs.open(nil)
	l := mustAcquire(t, lk, "x", &redlock.AcquireOptions{TTL: firmTTL, MaxHold: 500 * time.Millisecond})
	awaitEnd(t, l)
	wantErrors(t, context.Cause(l.Context()), []error{redlock.ErrMaxHold})
	if rs.held(0, "x") == "" && time.Until(l.Deadline()) > 0 {
		t.Error("the name was freed under the holder")
	}
	wantErrors(t, l.Extend(t.Context()), []error{redlock.ErrMaxHold})
	rs.awaitNoLeases(rs.All()...)
	if err := l.Release(t.Context()); !errors.Is(err, redlock.ErrLost) {
		t.Errorf("release after the end: got %v, want ErrLost", err)
	}
}

// TestBreak: the holder may go on until its deadline and no further.
func TestBreak(t *testing.T) {
	t.Parallel()
	rs := start(t, 5)
	a, b := rs.open(nil), rs.open(nil)
	l := mustAcquire(t, a, "x", &redlock.AcquireOptions{TTL: firmTTL})
	if err := b.Break(t.Context(), "x", nil); err != nil {
		t.Fatal(err)
	}
	deadline := l.Deadline()
	got := mustAcquire(t, b, "x", nil)
	if time.Now().Before(deadline) || l.Context().Err() == nil {
		t.Errorf("the next holder came %v before the deadline of the first", time.Until(deadline))
	}
	wantErrors(t, context.Cause(l.Context()), []error{redlock.ErrLost})
	if err := b.Break(t.Context(), "x", &redlock.BreakOptions{Now: true}); err != nil {
		t.Fatal(err)
	}
	release(t, mustAcquire(t, a, "x", nil))
	wantErrors(t, got.Extend(t.Context()), []error{redlock.ErrLost})
	awaitEnd(t, got)
	wantErrors(t, context.Cause(got.Context()), []error{redlock.ErrLost})
}
