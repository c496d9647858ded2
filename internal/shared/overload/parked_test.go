package overload_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.com/redlock"
)

// The tests in this file demand that a parked caller is treated as in the store's queue.

func TestAParkedCallerFailsAsInTheQueue(t *testing.T) {
	const wait = 2500 * time.Millisecond
	onBothEngines(t, func(f *fixture) {
		f.overload(wait)
		for _, limit := range []struct{ deadline, wait time.Duration }{{wait, 0}, {time.Hour, wait}} {
			first := f.join(f.within(wait*5/4), "admitted", nil)
			var waits []redlock.Wait
			began := time.Now()
			_, err := f.lk.Acquire(f.within(limit.deadline), hot, &redlock.AcquireOptions{
				Wait: limit.wait, OnWait: func(w redlock.Wait) { waits = append(waits, w) },
			})
			failure, _ := errors.AsType[*redlock.QuorumError](err)
			switch {
			case time.Since(began) != wait:
				f.Errorf("the call took %v, want %v", time.Since(began), wait)
			case !errors.Is(err, redlock.ErrHeld), errors.Is(err, context.DeadlineExceeded) != (limit.wait == 0), redlock.MayBeHeld(err):
				f.Errorf("with %+v the error is %v", limit, err)
			case failure.Op != "acquire" || failure.Name != hot || failure.Need != 1 || failure.Votes[0].Owner != "rival":
				f.Errorf("the error is %#v", failure)
			case len(waits) != 3 || waits[2].Position != 1 || waits[2].Owner != "rival" || !errors.Is(waits[2].Err, redlock.ErrHeld):
				f.Errorf("OnWait got %+v", waits)
			}
			failed := f.heard(redlock.EventAcquireFailed)
			if last := failed[len(failed)-1]; last.Err != err || last.Took != wait || last.Name != hot {
				f.Errorf("the last failure is %+v", last)
			}
			<-first
		}
		must(f.T, f.lk.Close(f.Context()))
	})
}

func TestAParkedCallerNamesAHolderOfItsOwnLocker(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		f.overload(8 * time.Second)()
		_, err := f.lk.Acquire(f.within(8*time.Second), hot, &redlock.AcquireOptions{Owner: "colleague"})
		must(f.T, err)
		err = <-f.join(f.within(7*time.Second), "parked", nil)
		f.wantErr(err, redlock.ErrHeld, context.DeadlineExceeded)
		if failure, ok := errors.AsType[*redlock.QuorumError](err); !ok || failure.Votes[0].Owner != "colleague" {
			f.Errorf("got %v", err)
		}
		if log := f.log.String(); !strings.Contains(log, `still waiting for a lock" name=hot held_by=colleague`) {
			f.Errorf("the long wait is not in the log: %q", log)
		}
	})
}

func TestAParkedCallerSeesAMinimumHold(t *testing.T) {
	onStore(t, newQuorum, func(f *fixture) {
		must(f.T, f.rival.Do(f.Context(), hot, &redlock.AcquireOptions{MinHold: time.Hour}, func(context.Context, *redlock.Lease) error { return nil }))
		f.miss(3, timeout)
		f.join(f.within(timeout*5/4), "admitted", nil)
		err := <-f.join(f.within(timeout), "parked", nil)
		if kept, ok := errors.AsType[*redlock.KeptError](err); !ok || kept.Owner != "rival" {
			f.Errorf("got %v, want the rival's minimum hold", err)
		}
	})
}

func TestWaitCoversTheTimeInTheProcessAndInTheQueue(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		f.overload(2 * time.Second)
		f.join(f.within(1500*time.Millisecond), "admitted", nil)
		began := time.Now()
		f.wantErr(<-f.join(f.within(time.Minute), "parked", &redlock.AcquireOptions{Wait: 2 * time.Second}), redlock.ErrHeld)
		if took := time.Since(began); took < 2*time.Second || took > 2*time.Second+2*roundTrip {
			f.Errorf("a wait of 2s took %v", took)
		}
	})
}

func TestAParkedCallerHasOneWaitAndOneLease(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		unblock := f.overload(time.Minute)
		f.join(f.within(time.Minute), "admitted", nil)
		f.join(f.within(time.Minute), "parked", nil)
		if n := len(f.heard(redlock.EventAcquiring)); n != 5 {
			f.Errorf("%d waits have begun, want 5", n)
		}
		pass(7 * time.Second)
		unblock()
		f.wantOrder("admitted", "parked")
		acquiring, acquired, released := f.heard(redlock.EventAcquiring), f.heard(redlock.EventAcquired), f.heard(redlock.EventReleased)
		if len(acquiring) != 5 || len(acquired) != 2 || len(released) != 2 || acquired[1].Took < 7*time.Second || released[1].Token != acquired[1].Token {
			f.Errorf("the events are %+v, %+v and %+v", acquiring, acquired, released)
		}
	})
}

func TestCloseEndsTheWaitAndTheOverload(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		f.overload(time.Minute)
		first, parked := f.join(f.within(time.Minute), "admitted", nil), f.join(f.within(time.Minute), "parked", nil)
		began := time.Now()
		must(f.T, f.lk.Close(f.Context()))
		f.wantErr(<-first, redlock.ErrClosed)
		f.wantErr(<-parked, redlock.ErrClosed)
		if took := time.Since(began); took > 5*roundTrip {
			f.Errorf("Close took %v", took)
		}
		f.wantOverloads(1, 1)
	})
}

func TestAnOutageIsNoOverload(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		f.setDown(true)
		for range 10 {
			f.wantErr(<-f.join(f.within(timeout), "", nil), redlock.ErrNoQuorum, context.DeadlineExceeded)
		}
		f.wantOverloads(0, 0)
	})
}

// Each caller joins the queue behind the ones before it, so the queue outlasts the outage. During the pause
// that follows, the server's answer is that others are waiting.
func TestThePauseAfterAnOutageIsNoOverload(t *testing.T) {
	for range 10 { // whether the queue lasts depends on the random back-off
		onStore(t, newBestEffort, func(f *fixture) {
			l, err := f.lk.Acquire(f.Context(), hot, nil)
			must(f.T, err)
			for range 4 {
				f.join(f.within(timeout), "", nil)
			}
			f.setDown(true)
			go func() { _ = l.Release(f.Context()) }()
			time.AfterFunc(2*time.Second, func() { f.setDown(false) })
			var last <-chan error
			for began := time.Now(); time.Since(began) < 4*time.Second; {
				last = f.join(f.within(timeout), "", nil)
			}
			must(f.T, <-last)
			f.wantOverloads(0, 0)
		})
	}
}

// These callers run out of time behind a holder, but have spent most of it on the outage.
func TestTimeLostInAnOutageIsNoMiss(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		f.block()
		f.setDown(true)
		time.AfterFunc(2*timeout, func() { f.setDown(false) })
		short := f.join(f.within(timeout), "", nil)
		f.miss(3, 10*timeout)
		f.wantErr(<-short, redlock.ErrNoQuorum)
		f.wantOverloads(0, 0)
	})
}

func TestParkedCallersLearnOfAnOutage(t *testing.T) {
	const connectWait = time.Second
	for _, failFast := range []bool{false, true} {
		onBothEngines(t, func(f *fixture) {
			f.lk = f.observed(redlock.Options{FailFast: failFast, ConnectWait: connectWait})
			f.overload(time.Minute)
			var results []<-chan error
			for range 20 {
				results = append(results, f.join(f.within(time.Minute), "", nil))
			}
			f.setDown(true)
			defer f.setDown(false)
			began := time.Now()
			for _, result := range results {
				f.wantErr(<-result, redlock.ErrNoQuorum)
			}
			// A waiter asks the store again within a third of the TTL.
			if took := time.Since(began); took > f.lk.TTL()/3+2*connectWait {
				f.Errorf("the last caller failed after %v", took)
			}
			f.wantOverloads(1, 1)
		})
	}
}

// No caller is in the store's queue here, where it would notice the outage.
func TestNoCallerStaysParkedInAKnownOutage(t *testing.T) {
	for _, parkedBefore := range []bool{false, true} {
		onBothEngines(t, func(f *fixture) {
			f.lk = f.observed(redlock.Options{FailFast: true})
			f.overload(time.Second)()
			_, err := f.lk.Acquire(f.within(time.Second), hot, nil)
			must(f.T, err)
			park := sync.OnceValue(func() <-chan error {
				return f.join(f.within(time.Minute), "parked", &redlock.AcquireOptions{Wait: time.Second})
			})
			if parkedBefore {
				park()
			}
			f.setDown(true)
			defer f.setDown(false)
			_, err = f.lk.Acquire(f.within(time.Minute), "other", nil)
			f.wantErr(err, redlock.ErrNoQuorum)
			began := time.Now()
			f.wantErr(<-park(), redlock.ErrNoQuorum)
			if took := time.Since(began); !parkedBefore && took > timeout {
				f.Errorf("the call failed after %v", took)
			}
		})
	}
}

func TestADeadlineDoesNotHideAnOutageFromAParkedCaller(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		f.overload(time.Second)
		f.join(f.within(1400*time.Millisecond), "admitted", nil)
		parked := f.join(f.within(time.Second), "parked", nil)
		f.setDown(true)
		defer f.setDown(false)
		_, err := f.lk.Acquire(f.within(timeout), "other", nil)
		f.wantErr(err, redlock.ErrNoQuorum)
		f.wantErr(<-parked, redlock.ErrNoQuorum, context.DeadlineExceeded)
	})
}

func TestASilentStoreIsNotReportedAsAHolder(t *testing.T) {
	for name, acquire := range map[string]func(*fixture, time.Duration, *redlock.AcquireOptions) error{
		"deadline": func(f *fixture, limit time.Duration, o *redlock.AcquireOptions) error {
			_, err := f.lk.Acquire(f.within(limit), hot, o)
			return err
		},
		"Wait": func(f *fixture, limit time.Duration, o *redlock.AcquireOptions) error {
			o.Wait = limit
			_, err := f.lk.Acquire(f.within(time.Minute), hot, o)
			return err
		},
		"AcquireAll": func(f *fixture, limit time.Duration, o *redlock.AcquireOptions) error {
			_, err := f.lk.AcquireAll(f.within(limit), []string{hot, "other"}, o)
			return err
		},
	} {
		for _, sawHolder := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, saw an earlier holder: %v", name, sawHolder), func(t *testing.T) {
				onBothEngines(t, func(f *fixture) {
					unblock := f.overload(timeout)
					if sawHolder {
						f.miss(200, timeout)
					}
					unblock()
					f.freeze()
					f.wantNoHolderReported(acquire)
				})
			})
		}
	}
}

// wantNoHolderReported starts 200 callers, of which the later ones give up before the first.
func (f *fixture) wantNoHolderReported(acquire func(*fixture, time.Duration, *redlock.AcquireOptions) error) {
	var calls sync.WaitGroup
	var misled atomic.Int64
	for i := range time.Duration(200) {
		calls.Go(func() {
			early := i * timeout / 1000
			pass(early / 2)
			toldOfHolder := false
			err := acquire(f, timeout-early, &redlock.AcquireOptions{OnWait: func(w redlock.Wait) {
				toldOfHolder = toldOfHolder || w.Owner != "" || errors.Is(w.Err, redlock.ErrHeld)
			}})
			if err == nil || errors.Is(err, redlock.ErrHeld) || toldOfHolder {
				misled.Add(1)
			}
		})
	}
	calls.Wait()
	if misled.Load() > 0 {
		f.Errorf("%d of 200 callers were told that the free lock is held", misled.Load())
	}
}

func TestTheTurnPassesOnHoweverALeaseEnds(t *testing.T) {
	const soon = 100 * time.Millisecond
	acquire := func(f *fixture, o *redlock.AcquireOptions) *redlock.Lease {
		l, err := f.lk.Acquire(f.within(time.Minute), hot, o)
		if err != nil {
			f.Error(err)
			runtime.Goexit()
		}
		return l
	}
	panics := func(f *fixture, call func()) {
		defer func() {
			if recover() == nil {
				f.Error("the panic was lost")
			}
		}()
		call()
	}
	for name, first := range map[string]func(*fixture){
		"Release": func(f *fixture) { _ = acquire(f, nil).Release(f.Context()) },
		"Handle":  func(f *fixture) { _, _ = acquire(f, nil).Handle() },
		"MaxHold": func(f *fixture) { acquire(f, &redlock.AcquireOptions{MaxHold: soon / 2}) },
		"MaxHold of a set": func(f *fixture) {
			_, _ = f.lk.AcquireAll(f.within(time.Minute), []string{"a", hot}, &redlock.AcquireOptions{MaxHold: soon / 2})
		},
		"loss": func(f *fixture) {
			l := acquire(f, nil)
			_ = f.rival.Break(f.Context(), hot, nil)
			f.wantErr(l.Extend(f.Context()), redlock.ErrLost)
		},
		"a panic in the body": func(f *fixture) {
			panics(f, func() {
				_ = f.lk.Do(f.within(time.Minute), hot, nil, func(context.Context, *redlock.Lease) error { panic("oops") })
			})
		},
		"a panic in OnWait": func(f *fixture) {
			panics(f, func() { acquire(f, &redlock.AcquireOptions{OnWait: func(redlock.Wait) { panic("oops") }}) })
		},
		"a panic in the Observer": func(f *fixture) {
			f.hook.Store(new(redlock.Observer(func(e redlock.Event) {
				if e.Kind == redlock.EventAcquired {
					f.hook.Store(nil)
					panic("oops")
				}
			})))
			panics(f, func() { acquire(f, nil) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			onBothEngines(t, func(f *fixture) {
				unblock := f.overload(time.Minute)
				go first(f)
				pass(soon)
				next := f.join(f.within(time.Minute), "next", nil)
				unblock()
				pass(soon)
				if st, err := f.rival.Inspect(f.Context(), hot); err != nil || st.Waiting == 0 && len(next) == 0 {
					f.Errorf("the next caller is still parked (%v)", err)
				}
			})
		})
	}
}

// On Redis, the holder learns of the break only at its next renewal, but a waiter in the queue is woken.
func TestParkedCallersProceedWhenAStuckHolderIsBroken(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		f.overload(timeout)()
		_, err := f.lk.Acquire(f.within(timeout), hot, &redlock.AcquireOptions{TTL: 30 * time.Second})
		must(f.T, err)
		pass(2 * timeout)
		f.join(f.within(timeout), "next", nil)
		must(f.T, f.rival.Break(f.Context(), hot, &redlock.BreakOptions{Now: true}))
		f.wantOrder("next")
	})
}

func TestThePartsOfAComposedCallAreLimitedLikeOrdinaryLocks(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		f.block()
		var calls sync.WaitGroup
		missThrice := func() {
			for range 3 {
				calls.Go(func() {
					_, err := f.compose(hot)
					f.wantErr(err, redlock.ErrHeld)
				})
			}
		}
		missThrice()
		calls.Wait()
		f.wantOverloads(1, 0)
		for _, free := range []string{"pool#1", "pool#2"} {
			_, err := f.compose(free)
			must(f.T, err)
		}
		missThrice()
		pass(timeout / 2)
		f.wantQueue(1)
		calls.Wait()
	})
}

// Healthy servers close connections too, and the pause that follows is short.
func TestAReconnectDoesNotEndAnOverload(t *testing.T) {
	onStore(t, newBestEffort, func(f *fixture) {
		f.overload(time.Minute)
		f.join(f.within(time.Minute), "", nil)
		f.setDown(true)
		f.setDown(false)
		for range 10 {
			f.join(f.within(time.Minute), "", nil)
		}
		f.wantOverloads(1, 0)
		f.wantQueue(1)
	})
}
