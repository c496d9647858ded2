package backendtest

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"example.com/redlock/backend"
)

// manyKeptNamesAtOnce is one tick of many periodic jobs. The round trip is so long that a client
// which stores only a few minimum holds at a time cannot finish.
func manyKeptNamesAtOnce(f *fixture) {
	const names, roundTrip = 400, 100 * time.Millisecond
	b := f.dial(nil)
	f.need("kept names", f.limits.MaxKeep > 0)
	held := f.holdMany(b, names, f.lasting())
	allAtOnce := func(what string, call func(context.Context, int) error) {
		ctx, cancel := context.WithTimeout(f.Context(), f.ifTimed(eventuallyTimeout, 4*eventuallyTimeout))
		defer cancel()
		b.SetRoundTrip(roundTrip)
		defer b.SetRoundTrip(0)
		held.each(what, names, func(i int) error { return call(ctx, i) })
	}

	allAtOnce("Keep and Release", func(ctx context.Context, i int) error {
		return cmp.Or(held.leases[i].Keep(ctx, f.longKeep()), held.leases[i].Release(ctx))
	})
	f.wantKeptNames(b, names)
	allAtOnce("Unkeep", func(ctx context.Context, i int) error { return held.leases[i].Unkeep(ctx) })
	f.wantKeptNames(b, 0)
}

// wantKeptNames checks that n locks under the fixture's name have only a minimum hold, and that no other is in use.
func (f *fixture) wantKeptNames(b Backend, n int) {
	f.Helper()
	f.eventually(fmt.Sprint("List has ", n, " names, all kept"), func() bool {
		found, err := b.List(f.Context(), f.name+"/*")
		return err == nil && len(found) == n && !slices.ContainsFunc(found, func(s backend.Status) bool { return !s.Kept })
	})
}

// longQueue has many callers arrive at once. None may fail, and in a timed case the queue must move
// about as fast as a short one.
func longQueue(f *fixture) {
	const waiters, factor = 300, 10
	f.need("Harness.Entries", f.harness.Entries != nil)
	b := f.dial(nil)
	b.SetRoundTrip(20 * time.Millisecond)
	short := f.medianHandOver(b, timedHandOvers)
	long := f.medianHandOver(b, waiters)
	if f.timed && long > factor*short {
		f.Errorf("a hand-over takes %v with %d waiters, and %v with %d", long, waiters, short, timedHandOvers)
	}
}

// timedHandOvers is how many waiters medianHandOver serves. It cancels the others.
const timedHandOvers = 9

// medianHandOver returns the time from a Release to the next holder, with the given number of waiters in the queue.
func (f *fixture) medianHandOver(b Backend, waiters int) time.Duration {
	r := f.request(f.lasting())
	r.Name = fmt.Sprint(f.name, "/", waiters)
	current := f.must(b, r)

	ctx, cancel := context.WithCancel(f.Context())
	var all sync.WaitGroup
	defer all.Wait()
	defer cancel()
	won, failed := make(chan *holder, waiters), make(chan error, waiters)
	for range waiters {
		all.Go(func() {
			if h, err := f.acquire(ctx, b, r); err != nil {
				failed <- err
			} else {
				won <- h
			}
		})
	}
	wantWaiting := func() {
		if len(failed) > 0 {
			f.Fatalf("%d of %d waiters have failed, the first with: %v", len(failed), waiters, <-failed)
		}
		if len(won) > 0 {
			f.Fatal("a waiter has got the name while it was held")
		}
	}
	f.eventually("all waiters are in the queue", func() bool {
		wantWaiting()
		s, err := b.Inspect(ctx, r.Name)
		return err == nil && s.Waiting == waiters
	})

	took := make([]time.Duration, timedHandOvers)
	for i := range took {
		start := time.Now()
		f.mustRelease(current)
		select {
		case next := <-won:
			took[i] = time.Since(start)
			f.wantOrder(current, next)
			current = next
		case <-time.After(eventuallyTimeout):
			f.Fatalf("none of %d waiters has got the name within %v", waiters, eventuallyTimeout)
		}
		wantWaiting()
	}
	cancel()
	all.Wait()
	f.mustRelease(current)
	slices.Sort(took)
	return took[len(took)/2]
}
