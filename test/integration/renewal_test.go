package integration

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/testkit/await"
	"example.com/redlock/testkit/faultproxy"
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
			warm(t, lk)
			began := time.Now()
			l := take(t, lk, "x", &redlock.AcquireOptions{TTL: ttl, NoRenew: !blocked})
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
			if fixture.Between(deadline, ended) > slack || ended.Before(deadline.Add(-time.Millisecond)) {
				t.Errorf("the context ended %v after the deadline", ended.Sub(deadline))
			}
			if have < 2 && time.Now().Before(deadline.Add(ttl/20)) { // that much of the margin is left
				t.Error("the nodes let go before the holder knew")
			}
			is(t, context.Cause(l.Context()), []error{redlock.ErrLost})
			is(t, l.Extend(context.Background()), []error{redlock.ErrLost})
			is(t, l.Release(context.Background()), []error{redlock.ErrLost})
		})
	}
}

// A TTL in the wrong unit shows here.
// Faults: B34.
func TestEveryNodeHasTheTTL(t *testing.T) {
	t.Parallel()
	rs := start(t, 3)
	lk := rs.open(nil)
	for _, ttl := range []time.Duration{5 * time.Second, longTTL} {
		l := take(t, lk, "x", &redlock.AcquireOptions{TTL: ttl})
		for extension := range 4 {
			rs.reached("x", rs.All()...)
			for _, i := range rs.All() {
				await.True(t, slack, fmt.Sprintf("node %d has %v after %d extensions", i+1, ttl, extension), func() bool {
					got := rs.ttl(i, "x")
					return got <= ttl && got >= ttl-slack
				})
			}
			if err := l.Extend(t.Context()); err != nil {
				t.Error(err)
			}
		}
		release(t, l)
	}
}

// TestRenewalSurvivesABriefOutage: one renewal that fails ends neither the lease
// nor the renewing; and when a lease is lost for good, the next one on the same
// name is renewed like any other.
// Faults: B39.
func TestRenewalSurvivesABriefOutage(t *testing.T) {
	t.Parallel()
	const ttl = 6 * time.Second // leaves three seconds to connect, greet and extend after an outage
	rs := startProxied(t, 3)
	lk, events := rs.observed(&redlock.Options{NodeTimeout: 200 * time.Millisecond})
	l := take(t, lk, "x", &redlock.AcquireOptions{TTL: ttl})
	for outage := range 2 {
		fixture.Undisturbed(func() {
			if l.Context().Err() != nil { // a stall has made the last outage a long one
				l = take(t, lk, "x", &redlock.AcquireOptions{TTL: ttl})
			}
			nextOrEnd := func(kind redlock.EventKind, seen int) {
				await.True(t, patience, fmt.Sprint("the lease ends, or reports ", kind), func() bool {
					return events.count(kind, "x") > seen || l.Context().Err() != nil
				})
			}
			failed := events.count(redlock.EventExtendFailed, "x")
			rs.SetMode(faultproxy.ToServer, faultproxy.Swallow, 0, 1)
			nextOrEnd(redlock.EventExtendFailed, failed)
			extended := events.count(redlock.EventExtended, "x")
			rs.SetMode(faultproxy.ToServer, faultproxy.Pass, 0, 1)
			nextOrEnd(redlock.EventExtended, extended)
		})
		if l.Context().Err() != nil {
			t.Fatalf("outage %d ended the lease: %v", outage, context.Cause(l.Context()))
		}
	}
	rs.reached("x", rs.All()...)
	rs.SetMode(faultproxy.ToServer, faultproxy.Swallow, rs.All()...)
	over(t, l)
	is(t, context.Cause(l.Context()), []error{redlock.ErrLost})
	rs.SetMode(faultproxy.ToServer, faultproxy.Pass, rs.All()...)
	again := take(t, lk, "x", &redlock.AcquireOptions{TTL: ttl})
	extended := events.count(redlock.EventExtended, "x")
	events.await(t, redlock.EventExtended, "x", extended+1)
	if again.Context().Err() != nil {
		t.Errorf("the second lease ended: %v", context.Cause(again.Context()))
	}
	release(t, again)
	is(t, l.Release(t.Context()), []error{redlock.ErrLost})
	rs.empty(undone, rs.All()...)
}

// TestALeaseEndsInTimeInABlackHole: where packets vanish without a reset the holder knows by its
// deadline, long before any socket does, and not earlier. How often it tries until then depends on
// the machine, so TestRenewalsAreTriedUntilTheDeadline checks that under a fake clock.
// Faults: B40.
func TestALeaseEndsInTimeInABlackHole(t *testing.T) {
	t.Parallel()
	const ttl = 2 * time.Second
	rs := startProxied(t, 5)
	lk, events := rs.observed(&redlock.Options{})
	l := take(t, lk, "x", &redlock.AcquireOptions{TTL: ttl})
	events.await(t, redlock.EventExtended, "x", 0)
	for _, d := range []faultproxy.Direction{faultproxy.ToServer, faultproxy.ToClient} {
		rs.SetMode(d, faultproxy.Swallow, 0, 1, 2)
	}
	// A renewal that was on its way may still count, so the end lies between these two.
	earliest, latest := l.Deadline(), time.Now().Add(ttl)
	over(t, l)
	if early := time.Until(earliest); early > time.Millisecond {
		t.Errorf("the lease ended %v before its deadline", early)
	}
	if late := fixture.Since(latest); late > slack {
		t.Errorf("the holder heard of it %v after its deadline", late)
	}
	events.await(t, redlock.EventLost, "x", 0)
	is(t, context.Cause(l.Context()), []error{redlock.ErrLost})
	within(t, generous, "the release of a lost lease", func() {
		is(t, l.Release(t.Context()), []error{redlock.ErrLost})
	})
	for _, d := range []faultproxy.Direction{faultproxy.ToServer, faultproxy.ToClient} {
		rs.SetMode(d, faultproxy.Pass, 0, 1, 2)
	}
	warm(t, lk)
}

// TestAMinorityOutageIsHealed: a node that was away, or that forgot, has the
// lease again after a renewal or two.
func TestAMinorityOutageIsHealed(t *testing.T) {
	t.Parallel()
	rs := start(t, 5)
	lk, events := rs.observed(&redlock.Options{})
	rs.Freeze(3, 4)
	l := take(t, lk, "x", &redlock.AcquireOptions{TTL: 2 * time.Second})
	rs.Thaw(3, 4)
	rs.reached("x", rs.All()...)
	// A join counts from the next renewal on, and the one under way may be older.
	events.await(t, redlock.EventExtended, "x", events.count(redlock.EventExtended, "x")+1)
	rs.forget("x", 0, 1)
	rs.reached("x", 0, 1)
	events.exactly(t, 2, redlock.EventVanished, "x")
	if l.Context().Err() != nil {
		t.Errorf("the lease ended: %v", context.Cause(l.Context()))
	}
	release(t, l)
	rs.empty(undone, rs.All()...)
}

// TestMaxHold: the context ends, renewal stops, and nothing is released.
func TestMaxHold(t *testing.T) {
	t.Parallel()
	rs := start(t, 3)
	lk := rs.open(nil)
	l := take(t, lk, "x", &redlock.AcquireOptions{TTL: 3 * time.Second, MaxHold: 500 * time.Millisecond})
	over(t, l)
	is(t, context.Cause(l.Context()), []error{redlock.ErrMaxHold})
	if rs.held(0, "x") == "" && time.Until(l.Deadline()) > 0 {
		t.Error("the name was freed under the holder")
	}
	is(t, l.Extend(t.Context()), []error{redlock.ErrMaxHold})
	rs.empty(3*time.Second+slack, rs.All()...)
	if err := l.Release(t.Context()); !errors.Is(err, redlock.ErrLost) {
		t.Errorf("release after the end: %v", err)
	}
}

// TestBreak: the holder may go on until its deadline and no further.
func TestBreak(t *testing.T) {
	t.Parallel()
	rs := start(t, 5)
	a, b := rs.open(nil), rs.open(nil)
	l := take(t, a, "x", &redlock.AcquireOptions{TTL: 2 * time.Second})
	if err := b.Break(t.Context(), "x", nil); err != nil {
		t.Fatal(err)
	}
	deadline := l.Deadline()
	got := take(t, b, "x", nil)
	if time.Now().Before(deadline.Add(-slack/2)) || l.Context().Err() == nil {
		t.Errorf("the next holder came %v before the deadline of the first", time.Until(deadline))
	}
	is(t, context.Cause(l.Context()), []error{redlock.ErrLost})
	if err := b.Break(t.Context(), "x", &redlock.BreakOptions{Now: true}); err != nil {
		t.Fatal(err)
	}
	release(t, take(t, a, "x", nil))
	is(t, got.Extend(t.Context()), []error{redlock.ErrLost})
	over(t, got)
	is(t, context.Cause(got.Context()), []error{redlock.ErrLost})
}
