package driver_test

import (
	"errors"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/lockerr"
)

// lostWith demands that the lease is lost, with an error that ends in text.
func (f *fixture) lostWith(text string) {
	f.Helper()
	err := <-f.lost
	f.is(err, lockerr.ErrLost)
	if !strings.HasSuffix(err.Error(), text) {
		f.Errorf("got %q, want it to end in %q", err, text)
	}
}

func TestALossNamesTheSuspensionOfTheProcess(t *testing.T) {
	for _, c := range []struct {
		ttl, stop time.Duration
		want      string
	}{
		{ttl, time.Minute, "59s"},
		{600 * time.Millisecond, 700 * time.Millisecond, "500ms"},
	} {
		run(t, func(f *fixture) {
			f.request.TTL = c.ttl
			driver.StopProcess(f.acquire(), c.stop)
			f.lostWith("lease lost: not renewed in time (the process was suspended for at least " + c.want + ")")
		})
	}
}

func TestALossNamesTheSuspensionOfTheMachine(t *testing.T) {
	for _, renewal := range []fault{answersAfter(0), answersAfter(time.Second / 2), hangs} {
		run(t, func(f *fixture) {
			suspend := driver.Suspendable(f.b)
			f.acquire()
			f.next(always, "Renew", renewal)
			time.Sleep(ttl/3 + time.Millisecond)
			synctest.Wait() // the renewal has begun
			suspend(time.Hour)
			f.lostWith("lease lost: not renewed in time (the machine was suspended for 1h0m0s)")
		})
	}
}

func TestASuspensionDoesNotHideAnOutage(t *testing.T) {
	run(t, func(f *fixture) {
		suspend := driver.Suspendable(f.b)
		f.acquire()
		suspend(ttl / 2) // the lease survives this
		time.Sleep(ttl)
		f.next(always, "Renew", fails(errDown))
		f.lostWith("lease lost: not renewed in time: connection refused")
	})
	run(t, func(f *fixture) {
		suspend := driver.Suspendable(f.b)
		f.acquire()
		f.next(always, "Renew", fails(errDown))
		time.Sleep(ttl / 2)
		suspend(time.Minute)
		f.lostWith("(the machine was suspended for 1m0s): connection refused")
	})
}

func TestAWaiterBlamesOnlyItsFirstFailureOnTheSuspension(t *testing.T) {
	for _, maxAttempts := range []int{2, 4} {
		run(t, func(f *fixture) {
			f.acquire()
			f.request.MaxAttempts = maxAttempts
			waiter := driver.New(f.store, f.config)
			suspend := driver.Suspendable(waiter)
			f.request.OnWait = func(w backend.Wait) {
				if errors.Is(w.Err, lockerr.ErrHeld) {
					f.next(always, "Try", fails(errDown))
					time.AfterFunc(time.Microsecond, func() { suspend(time.Hour) })
				}
			}
			_, err := waiter.Acquire(f.Context(), f.request)
			f.is(err, lockerr.ErrNoQuorum)
			f.equal(err.Error(), strings.Contains(err.Error(), "suspended"), maxAttempts == 2)
		})
	}
}

func TestValidityNeedsNeitherTheMutexNorATimer(t *testing.T) {
	run(t, func(f *fixture) {
		suspend := driver.Suspendable(f.b)
		l := f.acquire()
		time.Sleep(time.Minute)
		synctest.Wait()
		if until, loss := driver.ValidityUnderMutex(l); loss != nil || !until.Equal(l.Deadline()) {
			f.Errorf("after renewals: valid until %v (%v), want %v", until, loss, l.Deadline())
		}
		suspend(time.Hour)
		if _, loss := driver.ValidityUnderMutex(l); !errors.Is(loss, lockerr.ErrLost) || !strings.Contains(loss.Error(), "machine was suspended") {
			f.Errorf("after a suspension: %v", loss)
		}
	})
}

func TestValidityExplainsAnExpiry(t *testing.T) {
	run(t, func(f *fixture) {
		l := f.acquire()
		f.next(1, "Renew", fails(errDown))
		_ = l.Extend(f.Context()) // the loss must name this error
		if _, loss := l.Validity(math.MaxInt64); loss == nil || !strings.Contains(loss.Error(), errDown.Error()) {
			f.Errorf("got %v, want the error of the last renewal", loss)
		}
	})
}
