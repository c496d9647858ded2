package semaphore_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/engine"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/locktest"
	"example.com/redlock/semaphore"
)

func TestADeadFirstWaiterIsPassedWithinFiveSeconds(t *testing.T) {
	onBothEngines(t, func(t *testing.T, connect connectFunc) {
		lk, _ := connect.open(t, redlock.Options{})
		victim, cut := connect.open(t, redlock.Options{})
		s := mustNew(t, lk, 2)
		slots := fill(t, s, 2)
		queueUp(t, mustNew(t, victim, 2))
		next := queueUp(t, s)
		cut.Store(true)
		died := time.Now()
		must(t, slots[1].Release(t.Context()))
		if err := <-next; err != nil || time.Since(died) > 5*time.Second {
			t.Errorf("the next waiter returned %v after %v, want a slot within 5s", err, time.Since(died))
		}
	})
}

func TestAWaiterOutlastsAnOutageThatEndsItsPlace(t *testing.T) {
	onBothEngines(t, func(t *testing.T, connect connectFunc) {
		lk, _ := connect.open(t, redlock.Options{})
		victim, cut := connect.open(t, redlock.Options{})
		s := mustNew(t, lk, 2)
		slots := fill(t, s, 2)
		queueUp(t, s)
		waiter := queueUp(t, mustNew(t, victim, 2))
		cut.Store(true)
		time.Sleep(5 * time.Second)
		cut.Store(false)
		for _, slot := range slots {
			must(t, slot.Release(t.Context()))
		}
		must(t, <-waiter)
	})
}

func TestWaitBoundsTheCallWheneverTheStoreFreezes(t *testing.T) {
	onBothEngines(t, func(t *testing.T, connect connectFunc) {
		const n, wait = 6, 3 * time.Second
		lk, _ := connect.open(t, redlock.Options{})
		s := mustNew(t, lk, n)
		fill(t, s, n)
		for _, place := range []string{"first", "second"} {
			for _, after := range []time.Duration{0, 3 * roundTrip, 2 * time.Second, wait + 2*roundTrip} {
				victim, cut := connect.open(t, redlock.Options{})
				time.AfterFunc(after, func() { cut.Store(true) })
				began := time.Now()
				_, err := mustNew(t, victim, n).Acquire(t.Context(), &semaphore.Options{Wait: wait})
				late := time.Since(began) - wait
				if known := errors.Is(err, redlock.ErrHeld) || errors.Is(err, redlock.ErrNoQuorum); !known || late > 3*time.Second {
					t.Errorf("the %s waiter, frozen after %v, ended %v late with %v, want ErrHeld or ErrNoQuorum at most 3s late", place, after, late, err)
				}
				time.Sleep(6 * time.Second)
			}
			queueUp(t, s)
		}
	})
}

// One node of three is out, and another lacks the holders' keys.
func TestATryIsQuickWhileANodeIsOut(t *testing.T) {
	for name, takeOut := range map[string]func(locktest.Node){
		"down":      func(n locktest.Node) { n.Down(true) },
		"frozen":    locktest.Node.Freeze,
		"restarted": func(n locktest.Node) { n.Restart(false) },
	} {
		synctest.Test(t, func(t *testing.T) {
			const n = 40
			lk, service := open(t, &redlock.Options{TTL: 30 * time.Second})
			for i := range n {
				_, err := lk.Acquire(t.Context(), fmt.Sprint("x#", i), &redlock.AcquireOptions{NoRenew: true})
				must(t, err)
				service.Nodes[0].Delete(fmt.Sprintf("redlock:{x#%d}", i))
			}
			takeOut(service.Nodes[1])
			defer time.Sleep(time.Minute) // the leases cannot be released

			began := time.Now()
			if _, err := lk.TryAcquire(t.Context(), "x#0", nil); !errors.Is(err, redlock.ErrHeld) || time.Since(began) > 2*time.Second {
				t.Errorf("%s: TryAcquire of a lock returned %v after %v, want ErrHeld within 2s", name, err, time.Since(began))
			}
			began = time.Now()
			if _, err := mustNew(t, lk, n).TryAcquire(t.Context(), nil); !errors.Is(err, redlock.ErrHeld) || time.Since(began) > 5*time.Second {
				t.Errorf("%s: TryAcquire of a slot returned %v after %v, want ErrHeld within 5s", name, err, time.Since(began))
			}
		})
	}
}

func TestATryTakesASlotWithALeftoverKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := open(t, nil)
		s := mustNew(t, lk, 6)
		fill(t, s, 5)
		service.Nodes[0].Set("redlock:{x#5}", "leftover", 10*time.Second)
		_, err := s.TryAcquire(t.Context(), nil)
		must(t, err)
	})
}

// Nodes fail, freeze and restart empty, so that what the Lockers remember is often wrong.
func TestNeverMoreThanNUnderALoadWithFaults(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const n, ttl = 4, 2 * time.Second
		o := &redlock.Options{MaxTTL: ttl, Logger: slog.New(slog.DiscardHandler)}
		_, store := open(t, o)
		s := &service{t: t, n: n, work: 200 * ms}
		var stops []func() int64
		for range 3 {
			s.semaphores = append(s.semaphores, mustNew(t, store.Open(t, o), n))
			stops = append(stops, s.loop(s.semaphores[len(stops)], 2*len(stops)+3))
		}
		random := rand.New(rand.NewPCG(1, 2))
		for i := range 9 {
			victims := store.Nodes[:1+i/3]
			for _, node := range victims {
				[]func(){node.Freeze, func() { node.Down(true) }, func() { node.Restart(false) }}[i%3]()
			}
			<-time.After(time.Duration(random.Int64N(int64(2 * ttl))))
			for _, node := range victims {
				node.Thaw()
				node.Down(false)
			}
			<-time.After(ttl)
		}
		<-time.After(3 * ttl)
		for i, stop := range stops {
			if stop() == 0 {
				t.Errorf("Locker %d was never served", i)
			}
		}
		if got := s.serve(0.3, time.Second, 4*time.Second); got.share < 1 {
			t.Errorf("after the faults: got %v, want a share of 1", got)
		}
	})
}

// halfBroken is a store whose grants hang, or whose peeks fail.
type halfBroken struct {
	engine.Backend
	grantsHang, peeksFail bool
}

func (b halfBroken) Acquire(ctx context.Context, r contract.Request) (contract.Lease, error) {
	if b.grantsHang {
		<-ctx.Done()
	}
	return b.Backend.Acquire(ctx, r)
}

func (b halfBroken) Peek(ctx context.Context, r contract.PeekRequest) (contract.PeekResult, error) {
	if b.peeksFail {
		return contract.PeekResult{}, lockerr.ErrNoQuorum
	}
	return b.Backend.Peek(ctx, r)
}

func TestTriesThatHangDoNotMakeASemaphoreFull(t *testing.T) {
	onBothEngines(t, func(t *testing.T, connect connectFunc) {
		s := mustNew(t, newLocker(t, halfBroken{Backend: connect(redlock.Options{}, new(atomic.Bool)), grantsHang: true}), 2)
		for _, wait := range []time.Duration{redlock.NoWait, 0} {
			ctx, cancel := context.WithTimeout(t.Context(), 500*ms)
			defer cancel()
			var callers sync.WaitGroup
			for range 4 {
				callers.Go(func() {
					if _, err := s.Acquire(ctx, &semaphore.Options{Wait: wait}); err == nil || errors.Is(err, redlock.ErrHeld) {
						t.Errorf("Acquire with Wait %v returned %v, want an error other than ErrHeld", wait, err)
					}
				})
			}
			callers.Wait()
		}
	})
}

func TestAWaiterDoesWithoutPeeks(t *testing.T) {
	onBothEngines(t, func(t *testing.T, connect connectFunc) {
		var cost costs
		lk := newLocker(t, countingBackend{halfBroken{Backend: connect(redlock.Options{}, new(atomic.Bool)), peeksFail: true}, &cost})
		first, err := lk.Acquire(t.Context(), "x#entrance", nil)
		must(t, err)
		waiter := queueUp(t, mustNew(t, lk, 2))
		must(t, first.Release(t.Context()))
		if err := <-waiter; err != nil || cost.locks.Load() > 5 {
			t.Errorf("Acquire returned %v after %d lock calls, want a slot after at most 5", err, cost.locks.Load())
		}
	})
}

func TestCloseDuringAnOutage(t *testing.T) {
	onBothEngines(t, func(t *testing.T, connect connectFunc) {
		other, _ := connect.open(t, redlock.Options{})
		fill(t, mustNew(t, other, 2), 2)
		for _, wait := range []time.Duration{redlock.NoWait, 0, 300 * ms, time.Minute} {
			for _, cutAfter := range []time.Duration{0, 100 * ms, time.Second} {
				for _, outage := range []time.Duration{10 * ms, 300 * ms, 800 * ms, 1500 * ms, 3 * time.Second} {
					lk, cut := connect.open(t, redlock.Options{})
					time.AfterFunc(cutAfter, func() { cut.Store(true) })
					closing := time.AfterFunc(cutAfter+outage, func() { _ = lk.Close(t.Context()) })
					_, err := mustNew(t, lk, 2).Acquire(t.Context(), &semaphore.Options{Wait: wait})
					if closed := !closing.Stop(); closed && (!errors.Is(err, redlock.ErrClosed) || errors.Is(err, context.Canceled)) {
						t.Errorf("Wait %v, cut off after %v, closed %v later: got %v, want ErrClosed without context.Canceled",
							wait, cutAfter, outage, err)
					}
				}
			}
		}
	})
}
