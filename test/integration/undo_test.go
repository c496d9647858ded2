package integration

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/test/internal/fixture"
)

// TestNoKeyAfterAFailedAcquire: a caller whose context ends while three of five
// nodes are frozen leaves nothing on the other two, and nothing on the three
// once they go on. (the undo must not use the dead context)
// Faults: B01.
func TestNoKeyAfterAFailedAcquire(t *testing.T) {
	t.Parallel()
	for _, warmed := range []bool{true, false} {
		t.Run(fmt.Sprintf("connected=%v", warmed), func(t *testing.T) {
			t.Parallel()
			rs := start(t, 5)
			a, b := rs.open(nil), rs.open(nil)
			warmUp(t, b)
			if warmed {
				warmUp(t, a)
				rs.awaitNoLeases(rs.All()...)
			}
			rs.Freeze(2, 3, 4)
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			defer cancel()
			l, err := a.Acquire(ctx, "x", &redlock.AcquireOptions{TTL: longTTL})
			if l != nil {
				t.Error("a lease from two of five nodes")
			}
			wantErrors(t, err, []error{context.DeadlineExceeded}, redlock.ErrHeld)
			rs.awaitNoLeases(0, 1)
			rs.Thaw(2, 3, 4)
			release(t, mustAcquire(t, b, "x", nil))
			rs.awaitNoLeases(rs.All()...)
		})
	}
}

// Faults: B01.
func TestReleaseWorksOnADeadContext(t *testing.T) {
	t.Parallel()
	rs := start(t, 5)
	lk := rs.open(nil)
	ctx, cancel := context.WithCancel(t.Context())
	l, err := lk.Acquire(ctx, "x", &redlock.AcquireOptions{TTL: longTTL})
	if err != nil {
		t.Fatal(err)
	}
	cancel()
	if err := l.Context().Err(); err != nil {
		t.Errorf("the lease ended with the context that bounds the wait: %v", err)
	}
	if err := l.Release(ctx); err != nil {
		t.Errorf("release: %v", err)
	}
	rs.awaitNoLeases(rs.All()...)
}

// TestAFrozenMajorityIsNoQuorum: an outage is ErrNoQuorum after ConnectWait, and leaves
// no key on the live nodes.
// Faults: F66.
func TestAFrozenMajorityIsNoQuorum(t *testing.T) {
	t.Parallel()
	const connectWait = time.Second
	for name, acquire := range map[string]func(*redlock.Locker, context.Context, string, *redlock.AcquireOptions) (*redlock.Lease, error){
		"acquire": (*redlock.Locker).Acquire, "try": (*redlock.Locker).TryAcquire,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rs := start(t, 5)
			lk := rs.open(&redlock.Options{ConnectWait: connectWait})
			warmUp(t, lk)
			rs.Freeze(1, 2, 3)
			began := time.Now()
			_, err := acquire(lk, t.Context(), "x", &redlock.AcquireOptions{TTL: longTTL})
			wantErrors(t, err, []error{redlock.ErrNoQuorum}, redlock.ErrHeld, context.DeadlineExceeded, context.Canceled)
			if took := time.Since(began); took < connectWait {
				t.Errorf("gave up after %v", took)
			}
			rs.awaitNoLeases(0, 4)
		})
	}
}

// TestSilentGrantIsUndone: a node that carried out the request but whose reply
// is lost is undone like those that said yes.
// Faults: F31, B02.
func TestSilentGrantIsUndone(t *testing.T) {
	t.Parallel()
	rs := startProxied(t, 5)
	lk := rs.open(&redlock.Options{NodeTimeout: shortTimeout}) // no new connection could log in
	warmUp(t, lk)
	rs.occupy("x", "e", time.Minute, 3, 4)
	rs.SetMode(faultproxy.ToClient, faultproxy.Swallow, 0, 1, 2)
	_, err := lk.TryAcquire(t.Context(), "x", &redlock.AcquireOptions{TTL: longTTL, MaxAttempts: 1})
	wantErrors(t, err, []error{redlock.ErrNoQuorum}, redlock.ErrHeld)
	if !redlock.MayBeHeld(err) {
		t.Errorf("MayBeHeld is false for %v", err)
	}
	rs.awaitNoLeases(0, 1, 2)
}

// TestUndoSurvivesTheCallerLeaving: the early return on a refusal must not cut
// short the undo on nodes that answer late.
// Faults: B03.
func TestUndoSurvivesTheCallerLeaving(t *testing.T) {
	t.Parallel()
	rs := startProxied(t, 5)
	lk := rs.open(nil)
	warmUp(t, lk)
	rs.SetRoundTrip(50*time.Millisecond, 3, 4)
	name := "x"
	await.True(t, patience, "grants that come after the refusals", func() bool {
		name += "x" // a name that was just found taken would only be probed
		rs.occupy(name, "e", time.Minute, 0, 1, 2)
		_, err := lk.TryAcquire(t.Context(), name, &redlock.AcquireOptions{TTL: longTTL})
		wantErrors(t, err, []error{redlock.ErrHeld})
		_, _ = lk.Inspect(t.Context(), name) // its answers come behind the grants
		counted := func(i int) bool { return rs.Text(i, "ZSCORE", "redlock:counters", shard(name)) != "" }
		return counted(3) && counted(4)
	})
	rs.awaitNoLeases(3, 4)
	if rs.held(0, name) == "" {
		t.Error("the undo took the holder's key")
	}
}

// TestALostUndoIsRepeated: the request arrived, and both its reply and the undo
// were lost with the connection. The next attempt, by whomever, must not find
// the leftover in its way, whether or not the undo had been given up as silent
// when the connection ended.
// Faults: B05.
func TestALostUndoIsRepeated(t *testing.T) {
	t.Parallel()
	const timeout = shortTimeout
	for _, outage := range []time.Duration{0, 2 * timeout} {
		t.Run(outage.String(), func(t *testing.T) {
			t.Parallel()
			rs := startProxied(t, 3)
			a, b := rs.open(&redlock.Options{NodeTimeout: timeout}), rs.open(nil)
			warmUp(t, a)
			warmUp(t, b)
			rs.awaitNoLeases(rs.All()...)
			rs.SetMode(faultproxy.ToClient, faultproxy.Swallow, 1, 2)
			failed := make(chan error, 1)
			go func() {
				_, err := a.Acquire(context.Background(), "x", &redlock.AcquireOptions{TTL: longTTL, MaxAttempts: 1})
				failed <- err
			}()
			for _, i := range []int{1, 2} {
				await.True(t, patience, "the request has arrived", func() bool { return rs.held(i, "x") != "" })
			}
			rs.SetMode(faultproxy.ToServer, faultproxy.Swallow, 1, 2)
			wantErrors(t, <-failed, []error{redlock.ErrNoQuorum})
			elapse(outage)
			rs.SetMode(faultproxy.ToServer, faultproxy.Pass, 1, 2)
			rs.SetMode(faultproxy.ToClient, faultproxy.Pass, 1, 2)
			release(t, mustAcquire(t, b, "x", nil))
			rs.awaitNoLeases(rs.All()...)
		})
	}
}

// TestConnectionCutAfterTheServerRanIt: nothing is sent twice, and the
// caller does not hear of a rival that is itself.
// Faults: B06.
func TestConnectionCutAfterTheServerRanIt(t *testing.T) {
	t.Parallel()
	for cut := 1; cut <= 3; cut++ {
		t.Run(fmt.Sprintf("%d of 3", cut), func(t *testing.T) {
			t.Parallel()
			rs := startProxied(t, 3)
			lk := rs.open(nil)
			warmUp(t, lk)
			for round := range 5 {
				for i := range cut {
					rs.Proxies[i].CutAfter(faultproxy.ToClient, 0)
				}
				name := fmt.Sprint("x", round)
				ctx, cancel := context.WithTimeout(t.Context(), patience)
				l, err := lk.TryAcquire(ctx, name, &redlock.AcquireOptions{TTL: longTTL, Wait: patience})
				cancel()
				if err != nil {
					t.Fatalf("round %d: %v", round, err)
				}
				release(t, l)
			}
			rs.awaitNoLeases(rs.All()...)
		})
	}
}

// TestACancelledGrantIsUndoneAtScale: an acquire that returns an error has left
// no renewal and no key, whenever it was cancelled.
// Faults: B07.
func TestACancelledGrantIsUndoneAtScale(t *testing.T) {
	for _, rtt := range []time.Duration{0, 3 * time.Millisecond} {
		t.Run(fmt.Sprint("latency ", rtt), func(t *testing.T) {
			const parallel = 8
			rounds := scaled(150, 1000)
			random := fixture.Random(t)
			rs := startProxied(t, 3)
			lk := rs.open(nil)
			warmUp(t, lk)
			rs.SetRoundTrip(rtt, rs.All()...)
			began := time.Now()
			inParallel(parallel, 10*parallel, func(i int) { release(t, mustAcquire(t, lk, fmt.Sprint("y", i), nil)) })
			usual := time.Since(began) / 20 // for an acquire, half of a cycle
			var leases, failures atomic.Int64
			inParallel(parallel, rounds, func(round int) {
				ctx, cancel := context.WithCancel(context.Background())
				// The machine may have slowed down since usual was measured, so the window grows while most calls fail.
				excess := max(failures.Load()-leases.Load(), 0)
				timer := time.AfterFunc(upTo(random, 2*usual<<(excess/parallel)), cancel)
				defer timer.Stop()
				l, err := lk.Acquire(ctx, fmt.Sprint("x", round), &redlock.AcquireOptions{TTL: longTTL})
				if (l == nil) == (err == nil) {
					t.Errorf("lease %v and error %v", l, err)
				}
				if err != nil {
					failures.Add(1)
					wantErrors(t, err, []error{context.Canceled})
					return
				}
				leases.Add(1)
				release(t, l)
			})
			t.Logf("%d leases, %d failures, an acquire takes %v", leases.Load(), failures.Load(), usual)
			if leases.Load() == 0 || failures.Load() == 0 {
				t.Error("the instants do not cover both outcomes")
			}
			closeLocker(t, lk) // the undo is over
			for _, i := range rs.All() {
				if left := rs.leases(i); len(left) > 0 {
					t.Errorf("left on node %d: %v", i+1, left)
				}
			}
		})
	}
}

// inParallel calls f for 0 … n-1 from some goroutines.
func inParallel(goroutines, n int, f func(int)) {
	work := make(chan int)
	var wg sync.WaitGroup
	for range goroutines {
		wg.Go(func() {
			for i := range work {
				f(i)
			}
		})
	}
	for i := range n {
		work <- i
	}
	close(work)
	wg.Wait()
}

// TestReleaseCancelledMidFlight: the context of a release does not reach the
// nodes, and a second call gets the result of the first.
// Faults: B08.
func TestReleaseCancelledMidFlight(t *testing.T) {
	t.Parallel()
	random := fixture.Random(t)
	rs := startProxied(t, 5)
	lk := rs.open(nil)
	warmUp(t, lk)
	rs.SetRoundTrip(20*time.Millisecond, rs.All()...)
	for round := range 5 {
		l := mustAcquire(t, lk, fmt.Sprint("x", round), &redlock.AcquireOptions{TTL: longTTL})
		var wg sync.WaitGroup
		for range 4 {
			wg.Go(func() {
				ctx, cancel := context.WithTimeout(context.Background(), upTo(random, 25*time.Millisecond))
				defer cancel()
				if err := l.Release(ctx); err != nil {
					t.Errorf("release: %v", err)
				}
			})
		}
		wg.Wait()
		release(t, l)
	}
	rs.awaitNoLeases(rs.All()...)
}

// TestReleaseWithoutAQuorum says that a key may remain, says so again, and
// frees what it can reach: at once, or when the nodes go on.
// Faults: B08.
func TestReleaseWithoutAQuorum(t *testing.T) {
	t.Parallel()
	rs := start(t, 5)
	lk := rs.open(nil)
	l := mustAcquire(t, lk, "x", &redlock.AcquireOptions{TTL: longTTL})
	rs.awaitLease("x", rs.All()...)
	rs.Freeze(2, 3, 4)
	first := l.Release(t.Context())
	wantErrors(t, first, []error{redlock.ErrNoQuorum}, redlock.ErrLost, context.DeadlineExceeded)
	if !redlock.MayBeHeld(first) {
		t.Errorf("MayBeHeld is false for %v", first)
	}
	if second := l.Release(t.Context()); !errors.Is(second, first) {
		t.Errorf("the second release: %v, the first: %v", second, first)
	}
	rs.awaitNoLeases(0, 1)
	rs.Thaw(2, 3, 4)
	rs.awaitNoLeases(rs.All()...)
}

// TestABodyNeverRunsWithoutTheLease fuzzes the instant at which a waiter's
// context ends around the instant at which the name becomes free.
// Faults: B63.
func TestABodyNeverRunsWithoutTheLease(t *testing.T) {
	t.Parallel()
	random := fixture.Random(t)
	rs := start(t, 3)
	a, b := rs.open(longLeases), rs.open(longLeases)
	warmUp(t, b)
	for round := range 20 {
		l := mustAcquire(t, a, "x", nil)
		ctx, cancel := context.WithTimeout(t.Context(), upTo(random, 20*time.Millisecond))
		free := time.AfterFunc(upTo(random, 20*time.Millisecond), func() { release(t, l) })
		ran := false
		err := b.Do(ctx, "x", nil, func(ctx context.Context, lease *redlock.Lease) error {
			ran = true
			if lease == nil || lease.Context().Err() != nil || l.Context().Err() == nil {
				t.Errorf("round %d: the body runs with lease %v while the first is held", round, lease)
			}
			return nil
		})
		if ran != (err == nil) {
			t.Errorf("round %d: ran %v, error %v", round, ran, err)
		}
		if !ran {
			wantErrors(t, err, []error{context.DeadlineExceeded})
		}
		cancel()
		if free.Stop() {
			release(t, l)
		}
	}
	rs.awaitNoLeases(rs.All()...)
}
