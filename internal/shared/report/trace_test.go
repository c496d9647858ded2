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
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/report"
)

func TestAReleaseSaysHowLongTheLeaseWasHeld(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		l := f.acquire(f.lk, nil)
		time.Sleep(time.Minute)
		var trip time.Duration
		for _, n := range f.nodes {
			trip = 5 * time.Millisecond
			n.Delay(trip)
		}
		f.is(l.Release(f.Context()), nil)
		f.is(l.Release(f.Context()), nil)
		end := f.wantEvents("acquiring, acquired, released")
		f.wantTime("Held", end.Held, time.Minute)
		f.wantTime("Took", end.Took, trip)
		if end.Name != "x" || end.Token != l.Token() {
			f.Errorf("got event %+v, want one for lock x with token %d", end, l.Token())
		}
	})
}

func TestAFailedWaitReportsAcquireFailed(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		f.acquire(f.rival, nil)
		_, err := f.lk.Acquire(f.Context(), "x", &redlock.AcquireOptions{Wait: 3 * time.Second})
		f.is(err, redlock.ErrHeld)
		end := f.wantEvents("acquiring, acquire failed")
		f.is(end.Err, err)
		f.wantTime("Took", end.Took, 3*time.Second)
	})
}

func TestACallWithBadArgumentsReportsNoEvents(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		_, err := f.lk.Acquire(f.Context(), "", nil)
		f.is(err, redlock.ErrBadOption)
		_, err = f.lk.Resume(f.Context(), "no handle", nil)
		f.is(err, redlock.ErrBadOption)
		_, err = f.lk.Doctor(f.Context())
		f.is(err, nil)
		f.wantEvents("")
	})
}

func TestCallsAfterCloseFail(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		handle, err := f.acquire(f.rival, nil).Handle()
		f.is(err, nil)
		f.is(f.lk.Close(f.Context()), nil)
		_, err = f.lk.TryAcquire(f.Context(), "y", nil)
		f.is(err, redlock.ErrClosed)
		_, err = f.lk.Resume(f.Context(), handle, nil)
		f.is(err, redlock.ErrClosed)
		f.is(f.wantEvents("acquiring, acquire failed, acquiring, acquire failed").Err, redlock.ErrClosed)
	})
}

func TestAHandleEndsTheLeaseAndResumeBeginsAnother(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		first := f.acquire(f.lk, nil)
		time.Sleep(time.Second)
		handle, err := first.Handle()
		f.is(err, nil)
		f.is(first.Release(f.Context()), nil)
		_, err = first.Handle()
		f.is(err, redlock.ErrReleased)
		second, err := f.lk.Resume(f.Context(), handle, nil)
		f.is(err, nil)
		f.is(second.Release(f.Context()), nil)
		_, err = f.lk.Resume(f.Context(), handle, nil)
		f.is(err, redlock.ErrLost)
		f.wantEvents("acquiring, acquired, moved, acquiring, acquired, released, acquiring, acquire failed")
		f.wantTime("Held", f.observed(redlock.EventMoved)[0].Held, time.Second)
	})
}

func TestALossIsReportedOnceWithItsReason(t *testing.T) {
	for name, test := range map[string]struct {
		options redlock.AcquireOptions
		fault   func(*fixture)
		want    redlock.LossReason
	}{
		"outage":    {fault: func(f *fixture) { f.setDown(true) }, want: redlock.LossExpired},
		"break":     {fault: func(f *fixture) { f.is(f.rival.Break(f.Context(), "x", nil), nil) }, want: redlock.LossRemoved},
		"break now": {fault: (*fixture).breakNow, want: redlock.LossRemoved},
		"NoRenew":   {options: redlock.AcquireOptions{NoRenew: true}, want: redlock.LossNotRenewed},
		"MaxHold":   {options: redlock.AcquireOptions{MaxHold: time.Second}, want: redlock.LossNotRenewed},
	} {
		t.Run(name, func(t *testing.T) {
			onBothEngines(t, func(f *fixture) {
				l := f.acquire(f.lk, &test.options)
				if test.fault != nil {
					test.fault(f)
				}
				time.Sleep(2 * ttl)
				_, err := l.Handle()
				f.is(err, redlock.ErrLost)
				f.is(l.Release(f.Context()), redlock.ErrLost)
				end := f.wantEvents("acquiring, acquired, lost (" + string(test.want) + ")")
				f.is(end.Err, redlock.ErrLost)
				if end.Held <= 0 || end.Held > ttl {
					f.Errorf("Held = %v, want more than 0 and at most %v", end.Held, ttl)
				}
			})
		})
	}
}

func (f *fixture) breakNow() {
	f.is(f.rival.Break(f.Context(), "x", &redlock.BreakOptions{Now: true}), nil)
}

func TestAReleaseReportsALossThatItDetects(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		l := f.acquire(f.lk, nil)
		synctest.Wait()
		f.breakNow()
		f.is(l.Release(f.Context()), redlock.ErrLost)
		f.wantEvents("acquiring, acquired, released (removed)")
	})
}

// Two calls release at once, as the holder and Close may.
func TestAReleaseInAnOutageIsNotReportedAsALoss(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		l := f.acquire(f.lk, nil)
		f.setDown(true)
		other := make(chan error, 1)
		go func() { other <- l.Release(f.Context()) }()
		f.is(l.Release(f.Context()), redlock.ErrNoQuorum)
		f.is(<-other, redlock.ErrNoQuorum)
		f.is(f.wantEvents("acquiring, acquired, released").Err, redlock.ErrNoQuorum)
	})
}

func TestCloseWithAnEndedContextLetsAHolderRelease(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		l := f.acquire(f.lk, nil)
		context.AfterFunc(l.Context(), func() { _ = l.Release(f.Context()) })
		ctx, cancel := context.WithCancel(f.Context())
		cancel()
		f.is(f.lk.Close(ctx), nil)
		f.wantEvents("acquiring, acquired, released")
	})
}

func TestADoThatOutlivesCloseReportsOneFinalEvent(t *testing.T) {
	for body, end := range map[time.Duration]string{ttl / 2: "released", 2 * ttl: "lost (closed)"} {
		onBothEngines(t, func(f *fixture) {
			go func() {
				_ = f.lk.Do(f.Context(), "x", nil, func(context.Context, *redlock.Lease) error {
					time.Sleep(body)
					return nil
				})
			}()
			synctest.Wait()
			ctx, cancel := context.WithTimeout(f.Context(), time.Second)
			defer cancel()
			f.is(f.lk.Close(ctx), context.DeadlineExceeded)
			f.wantEvents("acquiring, acquired, " + end)
		})
	}
}

func TestAcquireAllReportsEventsForEachLock(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		f.acquire(f.rival, nil)
		_, err := f.lk.AcquireAll(f.Context(), []string{"w", "x", "y"}, &redlock.AcquireOptions{Wait: time.Second})
		f.is(err, redlock.ErrHeld)
		f.wantEvents("acquiring, acquired, acquiring, released, acquire failed")
	})
}

func TestAMinHoldThatFailsEndsItsLease(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		f.on(redlock.EventAcquired, func() { f.setDown(true) })
		_, err := f.lk.Acquire(f.Context(), "x", &redlock.AcquireOptions{TTL: 3 * ttl, MinHold: time.Hour})
		f.is(err, redlock.ErrNoQuorum)
		f.wantEvents("acquiring, acquired, released")
	})
}

// The Observer blocks in EventAcquired until the lease has expired.
func TestLostIsDeliveredAfterAcquired(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		f.on(redlock.EventAcquired, func() { f.wantEvents("acquiring, acquired") })
		l := f.acquire(f.lk, &redlock.AcquireOptions{NoRenew: true})
		if end := f.wantEvents("acquiring, acquired, lost (not renewed)"); end.Token != l.Token() {
			f.Errorf("got event %+v, want one for lock x with token %d", end, l.Token())
		}
	})
}

// aborts are the ways in which a callback can exit without returning.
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

func TestAnObserverThatAbortsStillGetsTheFinalEvent(t *testing.T) {
	for how, abort := range aborts {
		for kind, want := range map[redlock.EventKind]string{
			redlock.EventAcquiring: "acquiring, acquire failed",
			redlock.EventAcquired:  "acquiring, acquired, released",
			redlock.EventReleased:  "acquiring, acquired, released",
		} {
			t.Run(how+"/"+string(kind), func(t *testing.T) {
				onBothEngines(t, func(f *fixture) {
					f.on(kind, abort)
					survive(func() { _ = f.acquire(f.lk, nil).Release(f.Context()) })
					f.wantEvents(want)
					f.acquire(f.rival, &redlock.AcquireOptions{Wait: redlock.NoWait})
				})
			})
		}
	}
}

func TestAnOnWaitThatAbortsReportsAcquireFailed(t *testing.T) {
	for how, abort := range aborts {
		t.Run(how, func(t *testing.T) {
			onBothEngines(t, func(f *fixture) {
				f.acquire(f.rival, nil)
				survive(func() { f.acquire(f.lk, &redlock.AcquireOptions{OnWait: func(redlock.Wait) { abort() }}) })
				if end := f.wantEvents("acquiring, acquire failed"); end.Err == nil {
					f.Error("EventAcquireFailed has a nil Err, want an error")
				}
			})
		})
	}
}

func TestDeliveryContinuesAfterGoexitInTheObserver(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		f.on(redlock.EventNodeVoting, runtime.Goexit)
		f.acquire(f.lk, &redlock.AcquireOptions{NoRenew: true})
		f.wantEvents("acquiring, acquired, lost (not renewed)")
	})
}

// tokenOnly is a stub lease that implements only Token.
type tokenOnly struct{ contract.Lease }

func (tokenOnly) Token() fence.Token { return 1 }

func TestAFullQueueStillDeliversLostAndVotingEvents(t *testing.T) {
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
		_, _ = reporter.Acquire(context.Background(), "x", nil, hostclock.New(), func(t *report.Trace) (contract.Lease, error) {
			trace = t
			return tokenOnly{}, nil
		})
		reporter.Suspended(time.Second)
		synctest.Wait()
		for range extensions {
			reporter.Event(backend.Event{Kind: backend.EventExtended})
		}
		trace.Lost(backend.LossExpired, lockerr.ErrLost)
		reporter.Voting(&report.Voter{}, "a", true)
		close(stuck)
		synctest.Wait()
		if counts[backend.EventExtended] == extensions || counts[backend.EventLost] != 1 || counts[backend.EventNodeVoting] != 1 {
			t.Errorf("got %v, want some of %d extensions, the loss and the vote", counts, extensions)
		}
	})
}
