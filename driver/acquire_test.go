package driver_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/backend/backendtest"
	"example.com/redlock/driver"
)

func TestAcquireOutlastsAnOutage(t *testing.T) {
	for _, f := range []fault{fails(errDown), hangs, losesReply} {
		run(t, func(r *rig) {
			r.request.NoWait = true
			r.next(2, "Try", f)
			r.acquire()
			r.entries(1)
		})
	}
}

func TestAnOutageEndsAcquireAfterTheConnectWait(t *testing.T) {
	for _, f := range []fault{fails(errDown), hangs, losesReply} {
		run(t, func(r *rig) {
			r.next(always, "Try", f)
			err := r.refused(r.Context(), backend.ErrNoQuorum)
			r.took(10*time.Second, 14*time.Second)
			r.equal("is the caller's deadline", errors.Is(err, context.DeadlineExceeded), false)
			r.equal("may be held", backend.MayBeHeld(err), false)
			r.entries(0)
		})
	}
}

func TestAFinalErrorIsNotRepeated(t *testing.T) {
	run(t, func(r *rig) {
		r.next(1, "Try", fails(backend.ErrNotPermitted))
		r.refused(r.Context(), backend.ErrNotPermitted)
	})
}

func TestValidityCountsFromTheSend(t *testing.T) {
	run(t, func(r *rig) {
		r.next(1, "Try", answersAfter(time.Second))
		r.equal("validity", r.acquire().Deadline().Sub(r.begun), validity)
	})
}

func TestALateWinIsRenewedOrTakenAnew(t *testing.T) {
	for _, delay := range []time.Duration{ttl - time.Second, ttl + time.Second} {
		run(t, func(r *rig) {
			r.next(1, "Try", answersAfter(delay))
			r.equal("validity", time.Until(r.acquire().Deadline()), validity)
			r.entries(1)
		})
	}
}

func TestAWinInAnOldSessionCostsNoAttempt(t *testing.T) {
	run(t, func(r *rig) {
		r.grant(ttl/10, ttl)
		r.request.NoWait, r.request.MaxAttempts = true, 1
		r.equal("validity", r.acquire().Deadline().Sub(r.begun), validity)
	})
}

func TestATTLFarAboveWhatTheStoreGrantsIsRefused(t *testing.T) {
	run(t, func(r *rig) {
		r.grant(ttl/3, ttl/3)
		r.refused(r.Context(), backend.ErrBadOption)
		r.took(0, 0)
		r.entries(0)
	})
}

func TestACancelledTryIsUndoneAfterItHasArrived(t *testing.T) {
	run(t, func(r *rig) {
		ctx, cancel := context.WithCancel(r.Context())
		r.next(1, "Try", func(ctx context.Context, arrive func() error) error {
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
		r.refused(ctx, context.Canceled)
		time.Sleep(time.Second)
		r.entries(0)
	})
}

func TestAHangingStoreDelaysACancelByASecond(t *testing.T) {
	run(t, func(r *rig) {
		r.next(always, "Try", hangs)
		r.next(always, "Drop", hangs)
		ctx, cancel := context.WithTimeout(r.Context(), time.Second)
		defer cancel()
		r.equal("may be held", backend.MayBeHeld(r.refused(ctx, context.DeadlineExceeded)), true)
		r.took(time.Second, 2*time.Second)
	})
}

func TestAWakeDuringATryIsNotLost(t *testing.T) {
	run(t, func(r *rig) {
		first := r.acquire()
		r.next(1, "Try", answersAfter(time.Second))
		time.AfterFunc(time.Second/2, func() { _ = first.Release(r.Context()) })
		r.acquire()
		r.took(time.Second, time.Second)
	})
}

func TestAWaiterKeepsItsPlaceAndReports(t *testing.T) {
	run(t, func(r *rig) {
		r.acquire()
		reports := 0
		r.request.Wait = 3*ttl - time.Millisecond
		r.request.OnWait = func(w backend.Wait) {
			reports++
			r.equal("holder", w.Owner, "me")
		}
		r.refused(r.Context(), backend.ErrHeld)
		r.took(r.request.Wait, r.request.Wait)
		r.equal("reports, one a second", reports, 36)
	})
}

func TestAWaitThatEndsDuringATrySaysHeld(t *testing.T) {
	run(t, func(r *rig) {
		r.acquire()
		r.request.Wait = ttl/3 + time.Millisecond
		time.AfterFunc(time.Second, func() { r.next(1, "Try", hangs) })
		r.refused(r.Context(), backend.ErrHeld)
		r.entries(1)
	})
}

func TestMaxAttemptsBoundsTheTries(t *testing.T) {
	run(t, func(r *rig) {
		r.acquire()
		r.request.MaxAttempts = 3
		r.refused(r.Context(), backend.ErrHeld)
		r.equal("tries", r.sent("Try"), 1+3)
	})
}

func TestAPanicInOnWaitLeavesNoPlace(t *testing.T) {
	run(t, func(r *rig) {
		r.acquire()
		r.request.OnWait = func(backend.Wait) { panic("mine") }
		defer func() {
			r.equal("panic", recover(), "mine")
			r.entries(1)
		}()
		r.acquire()
	})
}

func TestCloseWaitsForTheUndoOfAWaiter(t *testing.T) {
	run(t, func(r *rig) {
		r.acquire()
		r.next(1, "Drop", hangs)
		go r.b.Acquire(r.Context(), r.request)
		synctest.Wait()
		r.entries(2)
		r.is(r.b.Close(r.Context()), nil)
		r.entries(1)
	})
}

// TestExclusionHoldsOnABadNetwork has every fifth request meet a fault.
func TestExclusionHoldsOnABadNetwork(t *testing.T) {
	faults := []fault{fails(errDown), hangs, losesReply, answersAfter(300 * time.Millisecond), answersAfter(3 * time.Second)}
	run(t, func(r *rig) {
		for _, request := range []string{"Try", "Renew", "Drop"} {
			r.next(always, request, func(ctx context.Context, arrive func() error) error {
				if n := r.sent(request); n%5 == 0 {
					return faults[n/5%len(faults)](ctx, arrive)
				}
				return arrive()
			})
		}
		h := backendtest.Harness{
			Open:    func(*testing.T) backend.Backend { return driver.New(r.store, r.config) },
			Entries: func(_ *testing.T, name string) int { return r.store.Entries(name) },
		}
		backendtest.Contend(r.T, h, func(func()) {
			time.Sleep(5 * time.Minute)
			r.next(0, "Try", nil)
		})
	})
}
