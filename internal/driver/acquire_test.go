package driver_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/engine"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testutil/backendtest"
)

func TestAcquireOutlastsAnOutage(t *testing.T) {
	for _, failure := range []fault{fails(errDown), hangs, losesReply} {
		run(t, func(f *fixture) {
			f.request.NoWait = true
			f.next(2, "Try", failure)
			f.acquire()
			f.entries(1)
		})
	}
}

func TestAnOutageEndsAcquireAfterTheConnectWait(t *testing.T) {
	for _, failure := range []fault{fails(errDown), hangs, losesReply} {
		run(t, func(f *fixture) {
			f.next(always, "Try", failure)
			err := f.refused(f.Context(), lockerr.ErrNoQuorum)
			f.took(10*time.Second, 14*time.Second)
			f.equal("is the caller's deadline", errors.Is(err, context.DeadlineExceeded), false)
			f.equal("may be held", contract.MayBeHeld(err), false)
			f.entries(0)
		})
	}
}

func TestAFinalErrorIsNotRepeated(t *testing.T) {
	run(t, func(f *fixture) {
		f.next(1, "Try", fails(lockerr.ErrNotPermitted))
		f.refused(f.Context(), lockerr.ErrNotPermitted)
	})
}

func TestValidityCountsFromTheSend(t *testing.T) {
	run(t, func(f *fixture) {
		f.next(1, "Try", answersAfter(time.Second))
		f.equal("validity", f.acquire().Deadline().Sub(f.begun), validity)
	})
}

func TestALateWinIsRenewedOrTakenAgain(t *testing.T) {
	for _, delay := range []time.Duration{ttl - time.Second, ttl + time.Second} {
		run(t, func(f *fixture) {
			f.next(1, "Try", answersAfter(delay))
			f.equal("validity", time.Until(f.acquire().Deadline()), validity)
			f.entries(1)
		})
	}
}

func TestAWinInAnOldSessionCostsNoAttempt(t *testing.T) {
	run(t, func(f *fixture) {
		f.grant(ttl/10, ttl)
		f.request.NoWait, f.request.MaxAttempts = true, 1
		f.equal("validity", f.acquire().Deadline().Sub(f.begun), validity)
	})
}

func TestATTLFarAboveWhatTheStoreGrantsIsRefused(t *testing.T) {
	run(t, func(f *fixture) {
		f.grant(ttl/3, ttl/3)
		f.refused(f.Context(), lockerr.ErrBadOption)
		f.took(0, 0)
		f.entries(0)
	})
}

func TestACancelledTryIsUndoneAfterItHasArrived(t *testing.T) {
	run(t, func(f *fixture) {
		ctx, cancel := context.WithCancel(f.Context())
		f.next(1, "Try", func(ctx context.Context, arrive func() error) error {
			cancel()
			answer := make(chan error, 1)
			time.AfterFunc(100*time.Millisecond, func() { answer <- arrive() })
			select {
			case err := <-answer:
				return err
			case <-ctx.Done():
				return ctx.Err()
			}
		})
		f.refused(ctx, context.Canceled)
		time.Sleep(time.Second)
		f.entries(0)
	})
}

func TestAHangingStoreDelaysACancelByASecond(t *testing.T) {
	run(t, func(f *fixture) {
		f.next(always, "Try", hangs)
		f.next(always, "Drop", hangs)
		ctx, cancel := context.WithTimeout(f.Context(), time.Second)
		defer cancel()
		f.equal("may be held", contract.MayBeHeld(f.refused(ctx, context.DeadlineExceeded)), true)
		f.took(time.Second, 2*time.Second)
	})
}

func TestAWakeDuringATryIsNotLost(t *testing.T) {
	run(t, func(f *fixture) {
		first := f.acquire()
		f.next(1, "Try", answersAfter(time.Second))
		time.AfterFunc(time.Second/2, func() { _ = first.Release(f.Context()) })
		f.acquire()
		f.took(time.Second, time.Second)
	})
}

func TestAWaiterKeepsItsPlaceAndReports(t *testing.T) {
	run(t, func(f *fixture) {
		f.acquire()
		reports := 0
		f.request.Wait = 3*ttl - time.Millisecond
		f.request.OnWait = func(w backend.Wait) {
			reports++
			f.equal("holder", w.Owner, "me")
		}
		f.refused(f.Context(), lockerr.ErrHeld)
		f.took(f.request.Wait, f.request.Wait)
		f.equal("reports, one a second", reports, 36)
	})
}

func TestAWaitThatEndsDuringATrySaysHeld(t *testing.T) {
	run(t, func(f *fixture) {
		f.acquire()
		f.request.Wait = ttl/3 + time.Millisecond
		time.AfterFunc(time.Second, func() { f.next(1, "Try", hangs) })
		f.refused(f.Context(), lockerr.ErrHeld)
		f.entries(1)
	})
}

func TestMaxAttemptsBoundsTheTries(t *testing.T) {
	run(t, func(f *fixture) {
		f.acquire()
		f.request.MaxAttempts = 3
		f.refused(f.Context(), lockerr.ErrHeld)
		f.equal("tries", f.sent("Try"), 1+3)
	})
}

func TestAPanicInOnWaitLeavesNoPlace(t *testing.T) {
	run(t, func(f *fixture) {
		f.acquire()
		f.request.OnWait = func(backend.Wait) { panic("mine") }
		defer func() {
			f.equal("panic", recover(), "mine")
			f.entries(1)
		}()
		f.acquire()
	})
}

func TestCloseWaitsForTheUndoOfAWaiter(t *testing.T) {
	run(t, func(f *fixture) {
		f.acquire()
		f.next(1, "Drop", hangs)
		go f.b.Acquire(f.Context(), f.request)
		synctest.Wait()
		f.entries(2)
		f.is(f.b.Close(f.Context()), nil)
		f.entries(1)
	})
}

// TestExclusionHoldsOnABadNetwork has every fifth request meet a fault.
func TestExclusionHoldsOnABadNetwork(t *testing.T) {
	faults := []fault{fails(errDown), hangs, losesReply, answersAfter(300 * time.Millisecond), answersAfter(3 * time.Second)}
	run(t, func(f *fixture) {
		for _, request := range []string{"Try", "Renew", "Drop"} {
			f.next(always, request, func(ctx context.Context, arrive func() error) error {
				if n := f.sent(request); n%5 == 0 {
					return faults[n/5%len(faults)](ctx, arrive)
				}
				return arrive()
			})
		}
		h := backendtest.Harness{
			Open:    func(*testing.T) engine.Backend { return driver.New(f.store, f.config) },
			Entries: func(_ *testing.T, name string) int { return f.store.Entries(name) },
		}
		backendtest.Contend(f.T, h, func(func()) {
			time.Sleep(5 * time.Minute)
			f.next(0, "Try", nil)
		})
	})
}
