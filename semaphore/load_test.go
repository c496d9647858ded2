package semaphore_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/semaphore"
)

func TestSimultaneousTriesCostLittle(t *testing.T) {
	onBothEngines(t, func(t *testing.T, connect connectFunc) {
		const callers = 100
		var cost costs
		lk := cost.open(t, connect)
		for _, n := range []int{20, callers, semaphore.MaxSlots} {
			var wg sync.WaitGroup
			var served atomic.Int32
			for range callers {
				wg.Go(func() {
					err := mustNew(t, lk, n).Do(t.Context(), &semaphore.Options{Wait: redlock.NoWait}, func(context.Context, *semaphore.Slot) error {
						served.Add(1)
						time.Sleep(9 * time.Second)
						return nil
					})
					if err != nil && !errors.Is(err, redlock.ErrHeld) {
						t.Error(err)
					}
				})
			}
			wg.Wait()
			locks := cost.locks.Swap(0)
			t.Logf("%d slots: %d served, with %d lock calls and %d inspections", n, served.Load(), locks, cost.inspections.Swap(0))
			if int(served.Load()) != min(n, callers) || locks >= 1000 {
				t.Errorf("%d slots: %d served with %d lock calls, want %d with fewer than 1000", n, served.Load(), locks, min(n, callers))
			}
		}
	})
}

// 400 callers arrive within the time of one job, and each comes back when its job is done.
func TestAStandingQueueKeepsTheSlotsBusyAtScale(t *testing.T) {
	heavy(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const n, callers, job, samples = semaphore.MaxSlots, 400, 10 * time.Second, 100
		var (
			cost costs
			wg   sync.WaitGroup
			busy atomic.Int64
		)
		lk := cost.open(t, newRedis(t, roundTrip))
		ctx, cancel := context.WithCancel(t.Context())
		defer wg.Wait()
		defer cancel()
		work := func(context.Context, *semaphore.Slot) error {
			busy.Add(1)
			defer busy.Add(-1)
			time.Sleep(job)
			return nil
		}
		for range callers {
			s := mustNew(t, lk, n)
			wg.Go(func() {
				for ctx.Err() == nil {
					if err := s.Do(ctx, nil, work); err != nil && ctx.Err() == nil {
						t.Error(err)
					}
				}
			})
			time.Sleep(job / callers)
		}
		time.Sleep(job + job/2)
		cost.locks.Store(0)
		cost.inspections.Store(0)
		var sum int64
		for range samples {
			time.Sleep(job / samples)
			sum += busy.Load()
		}
		t.Logf("%d slots in use on average, with %d lock calls and %d inspections in %v", sum/samples, cost.locks.Load(), cost.inspections.Load(), job)
		if sum/samples < 240 {
			t.Errorf("%d slots were in use on average, want at least 240", sum/samples)
		}
	})
}

func TestCallersThatWouldWaitTakeFreeSlotsInParallel(t *testing.T) {
	onBothEngines(t, func(t *testing.T, connect connectFunc) {
		lk, _ := connect.open(t, redlock.Options{})
		s := mustNew(t, lk, semaphore.MaxSlots)
		var wg sync.WaitGroup
		began := time.Now()
		for range 240 {
			wg.Go(func() {
				if _, err := s.Acquire(t.Context(), nil); err != nil || time.Since(began) > 4*time.Second {
					t.Errorf("Acquire returned %v after %v, want a slot within 4s", err, time.Since(began))
				}
			})
		}
		wg.Wait()
	})
}

// No waiter gives its slot back, so waiter i may have one only after i+1 slots have come free.
func TestTheFirstWaitersGetTheSlotsThatComeFree(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		n, freed, lockers int
		interval          time.Duration
	}{
		{32, 20, 1, 0},
		{32, 20, 40, 0},
		{32, 30, 4, 100 * time.Millisecond},
		{32, 30, 60, 40 * time.Millisecond},
		{32, 4, 8, 700 * time.Millisecond},
		{256, 12, 24, 0},
		{256, 30, 1, 70 * time.Millisecond},
	} {
		t.Run(fmt.Sprintf("%d of %d slots, %v apart, %d Lockers", c.freed, c.n, c.interval, c.lockers), func(t *testing.T) {
			if c.n == semaphore.MaxSlots {
				heavy(t)
			}
			onBothEngines(t, func(t *testing.T, connect connectFunc) {
				lockers := make([]*redlock.Locker, c.lockers)
				for i := range lockers {
					lockers[i], _ = connect.open(t, redlock.Options{})
				}
				slots := fill(t, mustNew(t, lockers[0], c.n), c.n)
				var wg sync.WaitGroup
				var freed, served atomic.Int64
				ctx, cancel := context.WithCancel(t.Context())
				defer wg.Wait()
				defer cancel()
				for i := range 2 * c.freed {
					s := mustNew(t, lockers[i%c.lockers], c.n)
					queued := make(chan struct{})
					markQueued := sync.OnceFunc(func() { close(queued) })
					o := &semaphore.Options{OnWait: func(w redlock.Wait) {
						if w.Position >= 0 {
							markQueued()
						}
					}}
					wg.Go(func() {
						_ = s.Do(ctx, o, func(context.Context, *semaphore.Slot) error {
							served.Add(1)
							if k := freed.Load(); int64(i) >= k && ctx.Err() == nil {
								t.Errorf("the waiter with %d ahead got one of the first %d slots", i, k)
							}
							<-ctx.Done()
							return nil
						})
					})
					<-queued
				}
				for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(c.n)[:c.freed] {
					freed.Add(1)
					wg.Go(func() { _ = slots[i].Release(t.Context()) })
					time.Sleep(c.interval)
				}
				for began := time.Now(); served.Load() < freed.Load(); time.Sleep(time.Second) {
					if time.Since(began) > 20*time.Second {
						t.Fatalf("only %d waiters were served", served.Load())
					}
				}
			})
		})
	}
}

func TestAQueueThatStandsStillCountsNoSlots(t *testing.T) {
	onBothEngines(t, func(t *testing.T, connect connectFunc) {
		const n = 32
		var cost costs
		s := mustNew(t, cost.open(t, connect), n)
		slots := fill(t, s, n)
		for range 4 {
			queueUp(t, s)
		}
		must(t, slots[0].Release(t.Context()))
		time.Sleep(3 * time.Second)
		cost.inspections.Store(0)
		time.Sleep(5 * time.Second)
		if got := cost.inspections.Load(); got > 0 {
			t.Errorf("the waiters made %d inspections while the queue stood still, want none", got)
		}
	})
}

// Each job begins with a new arrival and a new first waiter, and neither should cause a second of frequent peeks.
func TestWaitingForLongJobsCostsFewPeeks(t *testing.T) {
	onBothEnginesAt(t, nearby, func(t *testing.T, connect connectFunc) {
		s := newService(t, connect, 2, 1, 2*time.Second)
		stopOne, stopTwo := s.loop(s.semaphores[0], 1), s.loop(s.semaphores[1], 2)
		<-time.After(100 * s.work)
		peeks := s.cost.inspections.Load()
		if jobs := stopOne() + stopTwo(); jobs < 98 || peeks > 20*jobs {
			t.Errorf("%d peeks for %d jobs, want at least 98 jobs and at most 20 peeks for each", peeks, jobs)
		}
	})
}
