package driver_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

func TestALeaseOutlastsAnOutage(t *testing.T) {
	for _, failure := range []fault{fails(errDown), hangs, losesReply} {
		run(t, func(f *fixture) {
			l := f.acquire()
			f.next(2, "Renew", failure)
			time.Sleep(3 * ttl)
			f.is(l.Release(f.Context()), nil)
			f.equal("losses", len(f.lost), 0)
		})
	}
}

func TestALossIsToldAtTheDeadlineAndIsFinal(t *testing.T) {
	for _, failure := range []fault{fails(errDown), hangs, losesReply, answersAfter(ttl - time.Second)} {
		run(t, func(f *fixture) {
			l := f.acquire()
			f.next(always, "Renew", failure)
			f.is(<-f.lost, lockerr.ErrLost)
			f.took(validity, validity)
			time.Sleep(ttl)
			f.is(l.Extend(f.Context()), lockerr.ErrLost)
			f.equal("validity", l.Deadline().Sub(f.begun), validity)
			f.equal("further losses", len(f.lost), 0)
		})
	}
}

func TestARenewalCountsFromTheSend(t *testing.T) {
	run(t, func(f *fixture) {
		l := f.acquire()
		time.Sleep(time.Second)
		f.next(1, "Renew", answersAfter(time.Second))
		f.is(l.Extend(f.Context()), nil)
		f.equal("validity", l.Deadline().Sub(f.begun), time.Second+validity)
	})
}

func TestALostLeaseIsDroppedWhenItsTimeIsOver(t *testing.T) {
	run(t, func(f *fixture) {
		f.acquire()
		f.next(always, "Renew", losesReply)
		f.equal("the loss says why", strings.Contains((<-f.lost).Error(), errDown.Error()), true)
		time.Sleep(ttl - validity - 1)
		f.entries(1)
		time.Sleep(2 * time.Nanosecond)
		f.entries(0)
	})
}

func TestAWakeDuringAnExtensionIsNotLost(t *testing.T) {
	run(t, func(f *fixture) {
		l := f.acquire()
		f.next(1, "Renew", answersAfter(2*time.Millisecond))
		time.AfterFunc(time.Millisecond, func() { f.store.EndSessions(name) })
		f.is(l.Extend(f.Context()), nil)
		f.is(<-f.lost, lockerr.ErrLost)
		f.took(0, 50*time.Millisecond)
	})
}

func TestLostMayUseTheLease(t *testing.T) {
	run(t, func(f *fixture) {
		var l contract.Lease
		f.request.Lost = func(error) {
			f.lost <- l.Extend(f.Context())
			f.lost <- l.Release(f.Context())
		}
		l = f.acquire()
		f.is(f.b.Break(f.Context(), name, false), nil)
		f.is(<-f.lost, lockerr.ErrLost)
		f.is(<-f.lost, lockerr.ErrLost)
		f.entries(0)
	})
}

func TestAReleaseWhoseReplyIsLostSucceeds(t *testing.T) {
	run(t, func(f *fixture) {
		f.next(1, "Drop", losesReply)
		f.is(f.acquire().Release(f.Context()), nil)
	})
}

func TestAHangingRenewalDoesNotHoldUpRelease(t *testing.T) {
	run(t, func(f *fixture) {
		l := f.acquire()
		f.next(1, "Renew", hangs)
		time.Sleep(ttl/3 + 1)
		f.is(l.Release(f.Context()), nil)
		f.entries(0)
	})
}

func TestAReleaseGoesOnInTheBackground(t *testing.T) {
	run(t, func(f *fixture) {
		f.next(2, "Drop", hangs)
		err := f.acquire().Release(f.Context())
		f.is(err, lockerr.ErrNoQuorum)
		f.took(0, 3*time.Second)
		f.equal("may be held", contract.MayBeHeld(err), true)
		time.Sleep(ttl / 2)
		f.entries(0)
	})
}

func TestHandleWaitsForARenewalAndReleaseThenDoesNothing(t *testing.T) {
	run(t, func(f *fixture) {
		l := f.acquire()
		f.next(1, "Renew", answersAfter(2*time.Second))
		time.Sleep(ttl/3 + time.Second)
		_, err := l.Handle()
		f.is(err, nil)
		f.took(ttl/2, ttl/2)
		f.is(l.Release(f.Context()), nil)
		f.entries(1)
		_, err = l.Handle()
		f.is(err, lockerr.ErrReleased)
	})
}

func TestAResumeThatFailsLeavesTheNameTaken(t *testing.T) {
	run(t, func(f *fixture) {
		handle, err := f.acquire().Handle()
		f.is(err, nil)
		f.next(always, "Try", losesReply)
		_, err = f.b.Resume(f.Context(), handle, f.request)
		f.is(err, lockerr.ErrNoQuorum)
		f.equal("may be held", contract.MayBeHeld(err), true)
		f.entries(1)
	})
}

func TestKeepAndUnkeepAreRepeated(t *testing.T) {
	run(t, func(f *fixture) {
		k := f.acquire()
		f.next(1, "Keep", hangs)
		f.is(k.Keep(f.Context(), time.Minute), nil)
		f.next(1, "Unkeep", hangs)
		f.is(k.Unkeep(f.Context()), nil)
		f.next(always, "Keep", losesReply)
		f.equal("may be held", contract.MayBeHeld(k.Keep(f.Context(), time.Minute)), true)
	})
}

func TestTheObserverHearsOfALeasesLife(t *testing.T) {
	run(t, func(f *fixture) {
		f.next(1, "Try", fails(errDown))
		f.next(1, "Renew", fails(errDown))
		l := f.acquire()
		time.Sleep(ttl / 2)
		f.is(l.Release(f.Context()), nil)
		f.acquire().StopRenewal()
		<-f.lost
		synctest.Wait()
		f.equal("events", fmt.Sprintf("%q", f.events),
			`["acquiring" "attempt lost" "acquired" "extend failed" "extended" "released" "acquiring" "acquired" "lost"]`)
	})
}
