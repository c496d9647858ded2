package driver_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
)

func TestALeaseOutlastsAnOutage(t *testing.T) {
	for _, f := range []fault{fails(errDown), hangs, losesReply} {
		run(t, func(r *rig) {
			l := r.acquire()
			r.next(2, "Renew", f)
			time.Sleep(3 * ttl)
			r.is(l.Release(r.Context()), nil)
			r.equal("losses", len(r.lost), 0)
		})
	}
}

func TestALossIsToldAtTheDeadlineAndIsFinal(t *testing.T) {
	for _, f := range []fault{fails(errDown), hangs, losesReply, answersAfter(ttl - time.Second)} {
		run(t, func(r *rig) {
			l := r.acquire()
			r.next(always, "Renew", f)
			r.is(<-r.lost, backend.ErrLost)
			r.took(validity, validity)
			time.Sleep(ttl)
			r.is(l.Extend(r.Context()), backend.ErrLost)
			r.equal("validity", l.Deadline().Sub(r.begun), validity)
			r.equal("further losses", len(r.lost), 0)
		})
	}
}

func TestARenewalCountsFromTheSend(t *testing.T) {
	run(t, func(r *rig) {
		l := r.acquire()
		time.Sleep(time.Second)
		r.next(1, "Renew", answersAfter(time.Second))
		r.is(l.Extend(r.Context()), nil)
		r.equal("validity", l.Deadline().Sub(r.begun), time.Second+validity)
	})
}

func TestALostLeaseIsDroppedWhenItsTimeIsOver(t *testing.T) {
	run(t, func(r *rig) {
		r.acquire()
		r.next(always, "Renew", losesReply)
		r.equal("the loss says why", strings.Contains((<-r.lost).Error(), errDown.Error()), true)
		time.Sleep(ttl - validity - 1)
		r.entries(1)
		time.Sleep(2 * time.Nanosecond)
		r.entries(0)
	})
}

func TestAWakeDuringAnExtensionIsNotLost(t *testing.T) {
	run(t, func(r *rig) {
		l := r.acquire()
		r.next(1, "Renew", answersAfter(2*time.Millisecond))
		time.AfterFunc(time.Millisecond, func() { r.store.EndSessions(name) })
		r.is(l.Extend(r.Context()), nil)
		r.is(<-r.lost, backend.ErrLost)
		r.took(0, 50*time.Millisecond)
	})
}

func TestLostMayUseTheLease(t *testing.T) {
	run(t, func(r *rig) {
		var l backend.Lease
		r.request.Lost = func(error) {
			r.lost <- l.Extend(r.Context())
			r.lost <- l.Release(r.Context())
		}
		l = r.acquire()
		r.is(r.b.Break(r.Context(), name, false), nil)
		r.is(<-r.lost, backend.ErrLost)
		r.is(<-r.lost, backend.ErrLost)
		r.entries(0)
	})
}

func TestAReleaseWhoseReplyIsLostSucceeds(t *testing.T) {
	run(t, func(r *rig) {
		r.next(1, "Drop", losesReply)
		r.is(r.acquire().Release(r.Context()), nil)
	})
}

func TestAHangingRenewalDoesNotHoldUpRelease(t *testing.T) {
	run(t, func(r *rig) {
		l := r.acquire()
		r.next(1, "Renew", hangs)
		time.Sleep(ttl/3 + 1)
		r.is(l.Release(r.Context()), nil)
		r.entries(0)
	})
}

func TestAReleaseGoesOnInTheBackground(t *testing.T) {
	run(t, func(r *rig) {
		r.next(2, "Drop", hangs)
		err := r.acquire().Release(r.Context())
		r.is(err, backend.ErrNoQuorum)
		r.took(0, 3*time.Second)
		r.equal("may be held", backend.MayBeHeld(err), true)
		time.Sleep(ttl / 2)
		r.entries(0)
	})
}

func TestHandleWaitsForARenewalAndReleaseThenDoesNothing(t *testing.T) {
	run(t, func(r *rig) {
		l := r.acquire()
		r.next(1, "Renew", answersAfter(2*time.Second))
		time.Sleep(ttl/3 + time.Second)
		_, err := l.Handle()
		r.is(err, nil)
		r.took(ttl/2, ttl/2)
		r.is(l.Release(r.Context()), nil)
		r.entries(1)
		_, err = l.Handle()
		r.is(err, backend.ErrReleased)
	})
}

func TestAResumeThatFailsLeavesTheNameTaken(t *testing.T) {
	run(t, func(r *rig) {
		handle, err := r.acquire().Handle()
		r.is(err, nil)
		r.next(always, "Try", losesReply)
		_, err = r.b.Resume(r.Context(), handle, r.request)
		r.is(err, backend.ErrNoQuorum)
		r.equal("may be held", backend.MayBeHeld(err), true)
		r.entries(1)
	})
}

func TestKeepAndUnkeepAreRepeated(t *testing.T) {
	run(t, func(r *rig) {
		k := r.acquire().(backend.Keeper)
		r.next(1, "Keep", hangs)
		r.is(k.Keep(r.Context(), time.Minute), nil)
		r.next(1, "Unkeep", hangs)
		r.is(k.Unkeep(r.Context()), nil)
		r.next(always, "Keep", losesReply)
		r.equal("may be held", backend.MayBeHeld(k.Keep(r.Context(), time.Minute)), true)
	})
}

func TestTheObserverHearsOfALeasesLife(t *testing.T) {
	run(t, func(r *rig) {
		r.next(1, "Try", fails(errDown))
		r.next(1, "Renew", fails(errDown))
		l := r.acquire()
		time.Sleep(ttl / 2)
		r.is(l.Release(r.Context()), nil)
		r.acquire().StopRenewal()
		<-r.lost
		synctest.Wait()
		r.equal("events", fmt.Sprintf("%q", r.events),
			`["acquiring" "attempt lost" "acquired" "extend failed" "extended" "released" "acquiring" "acquired" "lost"]`)
	})
}
