package integration

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fixture"
)

// TestSoakCycles: after Release and the undo in the background no key is on any
// node, and none comes back: with leases so short that renewals, ends and
// releases are always in each other's way. The whole of it runs with
// REDLOCK_SOAK=1.
func TestSoakCycles(t *testing.T) {
	testaid.Nightly(t, "its leases are so short that it has to run alone")
	const ttl = 300 * time.Millisecond
	cycles, parallel, names := scaled(200, 30_000), scaled(40, 200), scaled(30, 150)
	random := fixture.Random(t)
	rs := start(t, 5)
	lk := rs.open(&redlock.Options{TTL: ttl})
	held := make([]tenures, names)
	var lost atomic.Int64
	inParallel(parallel, cycles, func(i int) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		name := random.IntN(names)
		l, err := lk.Acquire(ctx, fmt.Sprint("x", name), nil)
		if err != nil {
			t.Error(err)
			return
		}
		held[name].work(l, fmt.Sprint("cycle ", i), 80*time.Millisecond+upTo(random, 40*time.Millisecond))
		if err := l.Release(ctx); err != nil {
			wantErrors(t, err, []error{redlock.ErrLost})
			lost.Add(1)
		}
	})
	for name := range held {
		held[name].check(t)
	}
	t.Logf("%d cycles, %d leases lost", cycles, lost.Load())
	rs.awaitNoLeases(rs.All()...)
	// What comes back does so within the life of a lease.
	for end := time.Now().Add(2 * ttl); time.Now().Before(end); elapse(ttl / 10) {
		for _, i := range rs.All() {
			if keys := rs.leases(i); len(keys) > 0 {
				t.Fatalf("node %d: %v came back", i+1, keys)
			}
		}
	}
	// How many are lost is up to the machine: where the nodes need as long as a lease
	// lasts, it ends. That none is lost otherwise is for tests on virtual time to say:
	// TestLeasesSurviveABurstOfCallers, for one.
	if lost.Load() > int64(cycles/2) {
		t.Errorf("%d of %d leases were lost: releases were hardly tested", lost.Load(), cycles)
	}
}

// TestCallersAreServedAtScale: each takes a name of its own, with default options but for a long
// ConnectWait: a busy machine may keep the nodes from answering, and that is not the subject.
// How many goroutines they cost is for the root package to say, on virtual time:
// here thousands of timers may fire while the processor is elsewhere.
func TestCallersAreServedAtScale(t *testing.T) {
	testaid.Nightly(t, "its crowd fills the processors")
	callers := scaled(1000, 10_000)
	rs := start(t, 5)
	lk := openAsIs(t, rs.URLs(), &redlock.Options{ConnectWait: 2 * time.Minute})
	warmUp(t, lk)
	rs.awaitNoLeases(rs.All()...)
	before := goroutines()
	// A machine that has little time for this process may lose it a lease of
	// the usual length, truly; the longest is lost by a fault only.
	long := &redlock.AcquireOptions{TTL: 30 * time.Second}
	var working sync.WaitGroup
	for i := range callers {
		working.Go(func() {
			l, err := lk.Acquire(context.Background(), fmt.Sprint("x", i), long)
			if err != nil {
				t.Error(err)
			} else if err := l.Release(context.Background()); err != nil {
				t.Error(err)
			}
		})
	}
	working.Wait()
	rs.awaitNoLeases(rs.All()...)
	await.True(t, patience, "no goroutine is left", func() bool { return goroutines() <= before })
}
