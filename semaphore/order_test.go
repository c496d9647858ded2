package semaphore_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/semaphore"
)

// A Locker must not pass its slots to its own waiters, although that would be faster.
func TestShortJobsThatHaveWaitedLongKeepTheirOrder(t *testing.T) {
	onBothEnginesAt(t, nearby, func(t *testing.T, connect connectFunc) {
		random := rand.New(rand.NewPCG(1, 2))
		for _, n := range []int{1, 4} {
			s := newService(t, connect, 3, n, 0)
			slots := fill(t, s.semaphores[0], n)
			var jobs sync.WaitGroup
			var finished atomic.Int64
			for i := range 60 {
				sem, work := s.semaphores[random.IntN(3)], time.Duration(random.IntN(40))*ms
				jobs.Go(func() {
					err := sem.Do(t.Context(), nil, func(context.Context, *semaphore.Slot) error {
						if freed := n + int(finished.Load()); i >= freed {
							t.Errorf("the job with %d ahead got one of the first %d slots", i, freed)
						}
						<-time.After(work)
						finished.Add(1)
						return nil
					})
					if err != nil {
						t.Error(err)
					}
				})
				<-time.After(20 * ms)
			}
			<-time.After(time.Second)
			for _, slot := range slots {
				must(t, slot.Release(t.Context()))
			}
			jobs.Wait()
		}
	})
}

func TestNewcomersLeaveASlotForTheWaiterOfAnotherLocker(t *testing.T) {
	onBothEngines(t, func(t *testing.T, connect connectFunc) {
		other, _ := connect.open(t, redlock.Options{})
		_, err := other.Acquire(t.Context(), "x#entrance", nil) // a first waiter that has yet to ask for the slots
		must(t, err)
		lk, _ := connect.open(t, redlock.Options{})
		s := mustNew(t, lk, 2)
		if first, second := queueUp(t, s), queueUp(t, s); len(first) != 1 || len(second) != 0 {
			t.Errorf("the first and second callers returned %d and %d times, want 1 and 0", len(first), len(second))
		}
	})
}

// The later caller's Locker also has a place at the front, for a caller with a smaller n that never gets a slot.
func TestAWaiterDoesNotClaimThePlaceOfACallerWithAnotherLimit(t *testing.T) {
	onBothEngines(t, func(t *testing.T, connect connectFunc) {
		lk, _ := connect.open(t, redlock.Options{})
		other, _ := connect.open(t, redlock.Options{})
		slots := fill(t, mustNew(t, lk, 2), 2)
		queueUp(t, mustNew(t, lk, 1))
		queueUp(t, mustNew(t, other, 2))
		later := queueUp(t, mustNew(t, lk, 2))
		must(t, slots[1].Release(t.Context()))
		if <-time.After(time.Second); len(later) > 0 {
			t.Error("the later caller returned, want it to stay behind the waiter of the other Locker")
		}
	})
}

// Order costs little here, so it must hold however fast the queue grows. If jobs end together, the first waiter wins
// several slots and gives them back, which must not count as brief work.
func TestAGrowingQueueOfLongJobsKeepsItsOrder(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		n           int
		job         time.Duration
		endTogether bool
	}{{8, 800 * ms, false}, {4, 250 * ms, true}} {
		synctest.Test(t, func(t *testing.T) {
			s := newService(t, newConsistent(t, nearby), 3, c.n, 0)
			s.block(2 * time.Second)
			random := rand.New(rand.NewPCG(1, 2))
			ctx, stop := context.WithCancel(t.Context())
			var jobs sync.WaitGroup
			defer jobs.Wait()
			defer stop()
			var finished atomic.Int64
			for i := range 190 {
				sem := s.semaphores[random.IntN(3)]
				jobs.Go(func() {
					_ = sem.Do(ctx, nil, func(context.Context, *semaphore.Slot) error {
						if freed := c.n + int(finished.Load()); i >= freed && ctx.Err() == nil {
							t.Errorf("%+v: the job with %d ahead got one of the first %d slots", c, i, freed)
						}
						end := time.Now().Add(c.job)
						if c.endTogether {
							end = end.Round(c.job)
						}
						<-time.After(time.Until(end))
						finished.Add(1)
						return nil
					})
				})
				<-time.After(40 * ms)
			}
		})
	}
}
