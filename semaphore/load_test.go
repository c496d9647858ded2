package semaphore_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/testaid"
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
				t.Fail()
			}
		}
	})
}

// 400 callers arrive within the time of one job, and each comes back when its job is done.
func TestAStandingQueueKeepsTheSlotsBusy(t *testing.T) {
	if testaid.RaceDetector {
		t.Skip("it takes too long with the race detector")
	}
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const n, callers, job, samples = semaphore.MaxSlots, 400, 10 * time.Second, 100
		var (
			cost costs
			wg   sync.WaitGroup
			busy atomic.Int64
		)
		lk := cost.open(t, newRedis(t))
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
			t.Fail()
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
					t.Errorf("%v after %v", err, time.Since(began))
				}
			})
		}
		wg.Wait()
	})
}
