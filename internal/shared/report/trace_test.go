package report_test

import (
	"context"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/fence"
	"example.com/redlock/internal/monotime/hostclock"
	"example.com/redlock/internal/shared/report"
)

func TestAReleaseSaysHowLongTheLeaseWasHeld(t *testing.T) {
	onBothEngines(t, func(r *rig) {
		l := r.acquire(r.lk, nil)
		time.Sleep(time.Minute)
		var trip time.Duration
		for _, n := range r.nodes {
			trip = 5 * time.Millisecond
			n.Delay(trip)
		}
		r.is(l.Release(r.Context()), nil)
		r.is(l.Release(r.Context()), nil)
		end := r.wantLife("acquiring, acquired, released")
		r.wantTime("Held", end.Held, time.Minute)
		r.wantTime("Took", end.Took, trip)
		if end.Name != "x" || end.Token != l.Token() {
			r.Errorf("%+v is about another lease", end)
		}
	})
}

func TestAWaitThatFailsHasAnEnd(t *testing.T) {
	onBothEngines(t, func(r *rig) {
		r.acquire(r.rival, nil)
		_, err := r.lk.Acquire(r.Context(), "x", &redlock.AcquireOptions{Wait: 3 * time.Second})
		r.is(err, redlock.ErrHeld)
		end := r.wantLife("acquiring, acquire failed")
		r.is(end.Err, err)
		r.wantTime("Took", end.Took, 3*time.Second)
	})
}

func TestACallWithBadArgumentsIsNoWait(t *testing.T) {
	onBothEngines(t, func(r *rig) {
		_, err := r.lk.Acquire(r.Context(), "", nil)
		r.is(err, redlock.ErrBadOption)
		_, err = r.lk.Resume(r.Context(), "no handle", nil)
		r.is(err, redlock.ErrBadOption)
		_, err = r.lk.Doctor(r.Context())
		r.is(err, nil)
		r.wantLife("")
	})
}

func TestCallsAfterCloseFail(t *testing.T) {
	onBothEngines(t, func(r *rig) {
		handle, err := r.acquire(r.rival, nil).Handle()
		r.is(err, nil)
		r.is(r.lk.Close(r.Context()), nil)
		_, err = r.lk.TryAcquire(r.Context(), "y", nil)
		r.is(err, redlock.ErrClosed)
		_, err = r.lk.Resume(r.Context(), handle, nil)
		r.is(err, redlock.ErrClosed)
		r.is(r.wantLife("acquiring, acquire failed, acquiring, acquire failed").Err, redlock.ErrClosed)
	})
}

func TestAHandleEndsTheLeaseAndResumeBeginsAnother(t *testing.T) {
	onBothEngines(t, func(r *rig) {
		first := r.acquire(r.lk, nil)
		time.Sleep(time.Second)
		handle, err := first.Handle()
		r.is(err, nil)
		r.is(first.Release(r.Context()), nil)
		_, err = first.Handle()
		r.is(err, redlock.ErrReleased)
		second, err := r.lk.Resume(r.Context(), handle, nil)
		r.is(err, nil)
		r.is(second.Release(r.Context()), nil)
		_, err = r.lk.Resume(r.Context(), handle, nil)
		r.is(err, redlock.ErrLost)
		r.wantLife("acquiring, acquired, moved, acquiring, acquired, released, acquiring, acquire failed")
		r.wantTime("Held", r.heard(redlock.EventMoved)[0].Held, time.Second)
	})
}

func TestALossHasItsReasonAndIsTheOnlyEnd(t *testing.T) {
	for name, test := range map[string]struct {
		options redlock.AcquireOptions
		fault   func(*rig)
		want    redlock.LossReason
	}{
		"outage":    {fault: func(r *rig) { r.setDown(true) }, want: redlock.LossExpired},
		"break":     {fault: func(r *rig) { r.is(r.rival.Break(r.Context(), "x", nil), nil) }, want: redlock.LossRemoved},
		"break now": {fault: (*rig).breakNow, want: redlock.LossRemoved},
		"NoRenew":   {options: redlock.AcquireOptions{NoRenew: true}, want: redlock.LossNotRenewed},
		"MaxHold":   {options: redlock.AcquireOptions{MaxHold: time.Second}, want: redlock.LossNotRenewed},
	} {
		t.Run(name, func(t *testing.T) {
			onBothEngines(t, func(r *rig) {
				l := r.acquire(r.lk, &test.options)
				if test.fault != nil {
					test.fault(r)
				}
				time.Sleep(2 * ttl)
				_, err := l.Handle()
				r.is(err, redlock.ErrLost)
				r.is(l.Release(r.Context()), redlock.ErrLost)
				end := r.wantLife("acquiring, acquired, lost (" + string(test.want) + ")")
				r.is(end.Err, redlock.ErrLost)
				if end.Held <= 0 || end.Held > ttl {
					r.Errorf("held for %v with a TTL of %v", end.Held, ttl)
				}
			})
		})
	}
}

func (r *rig) breakNow() {
	r.is(r.rival.Break(r.Context(), "x", &redlock.BreakOptions{Now: true}), nil)
}

func TestAReleaseThatFindsTheLossSaysSo(t *testing.T) {
	onBothEngines(t, func(r *rig) {
		l := r.acquire(r.lk, nil)
		synctest.Wait()
		r.breakNow()
		r.is(l.Release(r.Context()), redlock.ErrLost)
		r.wantLife("acquiring, acquired, released (removed)")
	})
}

// Two calls release at once, as the holder and Close may.
func TestAReleaseInAnOutageIsNoLoss(t *testing.T) {
	onBothEngines(t, func(r *rig) {
		l := r.acquire(r.lk, nil)
		r.setDown(true)
		other := make(chan error, 1)
		go func() { other <- l.Release(r.Context()) }()
		r.is(l.Release(r.Context()), redlock.ErrNoQuorum)
		r.is(<-other, redlock.ErrNoQuorum)
		r.is(r.wantLife("acquiring, acquired, released").Err, redlock.ErrNoQuorum)
	})
}

func TestCloseWithAnEndedContextReleases(t *testing.T) {
	onBothEngines(t, func(r *rig) {
		r.acquire(r.lk, nil)
		ctx, cancel := context.WithCancel(r.Context())
		cancel()
		_ = r.lk.Close(ctx) // it may report the end of ctx
		r.wantLife("acquiring, acquired, released")
	})
}

func TestALeaseWhoseBodyOutlastsCloseHasOneEnd(t *testing.T) {
	for body, end := range map[time.Duration]string{ttl / 2: "released", 2 * ttl: "lost (closed)"} {
		onBothEngines(t, func(r *rig) {
			go func() {
				_ = r.lk.Do(r.Context(), "x", nil, func(context.Context, *redlock.Lease) error {
					time.Sleep(body)
					return nil
				})
			}()
			synctest.Wait()
			ctx, cancel := context.WithTimeout(r.Context(), time.Second)
			defer cancel()
			r.is(r.lk.Close(ctx), context.DeadlineExceeded)
			r.wantLife("acquiring, acquired, " + end)
		})
	}
}

func TestEachNameOfASetHasItsEvents(t *testing.T) {
	onBothEngines(t, func(r *rig) {
		r.acquire(r.rival, nil)
		_, err := r.lk.AcquireAll(r.Context(), []string{"w", "x", "y"}, &redlock.AcquireOptions{Wait: time.Second})
		r.is(err, redlock.ErrHeld)
		r.wantLife("acquiring, acquired, acquiring, acquire failed, released")
	})
}

func TestAMinHoldThatFailsEndsItsLease(t *testing.T) {
	onBothEngines(t, func(r *rig) {
		r.on(redlock.EventAcquired, func() { r.setDown(true) })
		_, err := r.lk.Acquire(r.Context(), "x", &redlock.AcquireOptions{TTL: 3 * ttl, MinHold: time.Hour})
		r.is(err, redlock.ErrNoQuorum)
		r.wantLife("acquiring, acquired, released")
	})
}

// The Observer is held up in EventAcquired until the lease has run out.
func TestALossDoesNotOvertakeItsAcquisition(t *testing.T) {
	onBothEngines(t, func(r *rig) {
		r.on(redlock.EventAcquired, func() { r.wantLife("acquiring, acquired") })
		l := r.acquire(r.lk, &redlock.AcquireOptions{NoRenew: true})
		if end := r.wantLife("acquiring, acquired, lost (not renewed)"); end.Token != l.Token() {
			r.Errorf("%+v is about another lease", end)
		}
	})
}

// aborts are the ways in which a callback does not return.
var aborts = map[string]func(){"panic": func() { panic("callback") }, "Goexit": runtime.Goexit}

// survive runs f, which may panic or end its goroutine.
func survive(f func()) {
	var wg sync.WaitGroup
	wg.Add(1)
	go func() {
		defer wg.Done()
		defer func() { _ = recover() }()
		f()
	}()
	wg.Wait()
}

func TestAnObserverThatDoesNotReturnHearsTheEnd(t *testing.T) {
	for how, abort := range aborts {
		for kind, want := range map[redlock.EventKind]string{
			redlock.EventAcquiring: "acquiring, acquire failed",
			redlock.EventAcquired:  "acquiring, acquired, released",
			redlock.EventReleased:  "acquiring, acquired, released",
		} {
			t.Run(how+"/"+string(kind), func(t *testing.T) {
				onBothEngines(t, func(r *rig) {
					r.on(kind, abort)
					survive(func() { _ = r.acquire(r.lk, nil).Release(r.Context()) })
					r.wantLife(want)
					r.acquire(r.rival, &redlock.AcquireOptions{Wait: redlock.NoWait})
				})
			})
		}
	}
}

func TestAnOnWaitThatDoesNotReturnEndsTheWait(t *testing.T) {
	for how, abort := range aborts {
		t.Run(how, func(t *testing.T) {
			onBothEngines(t, func(r *rig) {
				r.acquire(r.rival, nil)
				survive(func() { r.acquire(r.lk, &redlock.AcquireOptions{OnWait: func(redlock.Wait) { abort() }}) })
				if end := r.wantLife("acquiring, acquire failed"); end.Err == nil {
					r.Error("the end has no error")
				}
			})
		})
	}
}

func TestAGoexitInTheBackgroundCostsNoLaterEvent(t *testing.T) {
	onBothEngines(t, func(r *rig) {
		r.on(redlock.EventNodeVoting, runtime.Goexit)
		r.acquire(r.lk, &redlock.AcquireOptions{NoRenew: true})
		r.wantLife("acquiring, acquired, lost (not renewed)")
	})
}

// tokenOnly is a lease of which only the token is used.
type tokenOnly struct{ backend.Lease }

func (tokenOnly) Token() fence.Token { return 1 }

func TestAFullQueueDropsNoEndAndNoVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const extensions = 300_000
		stuck := make(chan struct{})
		counts := map[backend.EventKind]int{}
		reporter := report.New(nil, func(e backend.Event) {
			if e.Kind == backend.EventSuspended {
				<-stuck
			}
			counts[e.Kind]++
		})
		var trace *report.Trace
		_, _ = reporter.Acquire("x", hostclock.New(), func(t *report.Trace) (backend.Lease, error) {
			trace = t
			return tokenOnly{}, nil
		})
		reporter.Suspended(time.Second)
		synctest.Wait()
		for range extensions {
			reporter.Event(backend.Event{Kind: backend.EventExtended})
		}
		trace.Lost(backend.LossExpired, backend.ErrLost)
		reporter.Voting(&report.Voter{}, "a", true)
		close(stuck)
		synctest.Wait()
		if counts[backend.EventExtended] == extensions || counts[backend.EventLost] != 1 || counts[backend.EventNodeVoting] != 1 {
			t.Errorf("got %v, want some of %d extensions, the loss and the vote", counts, extensions)
		}
	})
}
