package overload_test

import (
	"context"
	"errors"
	"math"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/semaphore"
)

// wantNext lets the admitted caller leave, and checks which parked caller takes its place. A success would admit two.
func (f *fixture) wantNext(leave, unblock func(), want string) {
	f.Helper()
	f.wantQueue(1)
	leave()
	pass(10 * roundTrip)
	unblock()
	pass(50 * roundTrip)
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.order) == 0 || f.order[0] != want {
		f.Errorf("the lock went to %v, want %q first", f.order, want)
	}
}

func TestTheMostTimeLeftGoesFirst(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		unblock := f.overload(time.Minute)
		ctx, leave := context.WithCancel(f.within(time.Minute))
		f.join(ctx, "admitted", nil)
		f.join(f.within(time.Minute), "older", nil)
		f.join(f.within(time.Minute), "newer", nil)
		f.join(f.within(time.Hour), "shorter wait", &redlock.AcquireOptions{Wait: 50 * time.Second})
		f.wantNext(leave, unblock, "newer")
	})
}

func TestCallersWithTheSameDeadlineKeepTheirOrder(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		unblock := f.overload(time.Minute)
		job := f.within(time.Minute)
		ctx, leave := context.WithCancel(job)
		f.join(ctx, "admitted", nil)
		for worker := range strings.SplitSeq("abcdefgh", "") {
			f.join(job, worker, nil)
		}
		f.wantNext(leave, unblock, "a")
	})
}

func TestCallersWithOtherTimeoutsHaveTheirOwnLimit(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		f.overload(time.Minute)
		f.miss(3, 5*time.Second)
		for range 3 {
			f.join(f.within(time.Minute), "", nil)
			f.join(f.within(5*time.Second), "", nil)
			f.join(f.within(20*time.Second), "", nil)
		}
		f.wantQueue(1 + 1 + 3)
		pass(45 * time.Second) // the second limit is forgotten, but the lock is still overloaded
		f.wantOverloads(1, 0)
	})
}

func TestACallerThatOutlastsTheHangUpsJoinsTheQueue(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		f.block()
		for range 3 {
			f.wantErr(<-f.join(f.hangingUp(timeout), "", nil), redlock.ErrHeld, context.Canceled)
		}
		f.wantOverloads(1, 0)
		for range 3 {
			f.join(f.within(time.Minute), "", nil)
		}
		f.wantQueue(1)
		pass(2 * timeout)
		f.wantQueue(3)
	})
}

func TestACancelledHolderIsAMissOnlyIfItsWorkWasCutShort(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		for range 5 { // the context limits only the wait
			time.AfterFunc(timeout, f.block())
			ctx, cancel := context.WithCancel(f.within(time.Minute))
			l, err := f.lk.Acquire(ctx, hot, nil)
			cancel()
			must(f.T, err)
			pass(work)
			must(f.T, l.Release(ctx))
		}
		f.wantOverloads(0, 0)
		for range 3 {
			time.AfterFunc(timeout-work/2, f.block())
			f.wantErr(withDo(f.hangingUp(timeout), f.lk), context.Canceled)
		}
		f.wantOverloads(1, 0)
	})
}

func TestAContextThatLimitsOnlyALongerCallIsNoHangUp(t *testing.T) {
	type releaser interface{ Release(context.Context) error }
	calls := map[string]func(context.Context, *fixture) (releaser, error){
		"AcquireAll": func(ctx context.Context, f *fixture) (releaser, error) {
			second, err := f.lk.Acquire(f.Context(), hot+"2", nil)
			must(f.T, err)
			time.AfterFunc(timeout+work, func() { _ = second.Release(ctx) })
			return f.lk.AcquireAll(ctx, []string{hot, hot + "2"}, nil)
		},
		"composed": func(ctx context.Context, f *fixture) (releaser, error) {
			return hidden.ComposeAfter(f.lk, 0, hot, nil, func(acquire hidden.AcquireFunc) (*redlock.Lease, error) {
				inner, cancel := context.WithCancel(ctx)
				defer cancel()
				return acquire(inner, hot, nil)
			})
		},
	}
	for name, call := range calls {
		t.Run(name, func(t *testing.T) {
			onBothEngines(t, func(f *fixture) {
				for range 5 {
					time.AfterFunc(timeout, f.block())
					ctx, cancel := context.WithCancel(f.within(time.Minute))
					held, err := call(ctx, f)
					cancel()
					must(f.T, err)
					pass(work)
					must(f.T, held.Release(ctx))
				}
				f.wantOverloads(0, 0)
			})
		})
	}
}

func TestOnlyThreeMissesInARowChangeTheOrder(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		for range 3 {
			unblock := f.block()
			f.miss(2, time.Minute)
			f.wantFair(time.Minute, unblock)
		}
		unblock := f.block()
		for range 5 {
			f.miss(1, timeout)
			pass(5 * timeout) // so it is forgotten
		}
		f.wantFair(timeout, unblock)
		f.wantOverloads(0, 0)
	})
}

func TestOtherFailuresAreNoMisses(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		unblock := f.block()
		for range 5 {
			f.wantErr(<-f.join(f.Context(), "no deadline", &redlock.AcquireOptions{Wait: timeout}), redlock.ErrHeld)
			f.wantErr(<-f.join(f.within(timeout), "reader", &redlock.AcquireOptions{Mode: redlock.Shared}), redlock.ErrHeld)
		}
		f.wantFair(timeout, unblock)
		f.wantOverloads(0, 0)
	})
}

func TestSlowWorkIsNoOverload(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		for range 5 {
			err := f.lk.Do(f.within(timeout), hot, nil, func(ctx context.Context, _ *redlock.Lease) error {
				<-ctx.Done()
				return ctx.Err()
			})
			f.wantErr(err, context.DeadlineExceeded)
		}
		for range 5 { // here the deadline limits only the wait
			time.AfterFunc(timeout/2, f.block())
			l, err := f.lk.Acquire(f.within(timeout), hot, nil)
			must(f.T, err)
			pass(timeout * 3 / 4)
			must(f.T, l.Release(f.Context()))
		}
		f.wantOverloads(0, 0)
	})
}

// AcquireAll waits under a context of its own, which ends long before the caller's.
func TestASetThatFinishesJustInTimeIsNoMiss(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		for range 3 {
			time.AfterFunc(timeout/2, f.block())
			ctx := f.within(timeout)
			almostOver := time.After(timeout * 19 / 20)
			set, err := f.lk.AcquireAll(ctx, []string{hot}, nil)
			must(f.T, err)
			<-almostOver
			must(f.T, set.Release(ctx))
		}
		f.wantOverloads(0, 0)
	})
}

// These callers get a slot in time, and only their work is cut short.
func TestTheHoldersOfASemaphoreCanRunOutOfTime(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		s, err := semaphore.New(f.lk, hot, 1)
		must(f.T, err)
		for range 3 {
			time.AfterFunc(timeout/2, f.blockSlot())
			f.wantErr(s.Do(f.within(timeout), nil, func(ctx context.Context, _ *semaphore.Slot) error {
				return workFor(ctx, timeout)
			}), context.DeadlineExceeded)
		}
		f.wantOverloads(1, 0)
	})
}

func TestASlotThatWasFreeInterruptsTheMisses(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		s, err := semaphore.New(f.lk, hot, 1)
		must(f.T, err)
		for range 3 {
			unblock := f.blockSlot()
			_, err = s.Acquire(f.within(timeout), nil)
			f.wantErr(err, redlock.ErrHeld)
			unblock()
			pass(work)
			must(f.T, withSemaphore(1)(f.within(timeout), f.lk))
		}
		f.wantOverloads(0, 0)
	})
}

func TestASemaphoreIgnoresCallersWithoutADeadline(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		s, err := semaphore.New(f.lk, hot, 1)
		must(f.T, err)
		for range 3 {
			slot, err := s.Acquire(f.Context(), nil)
			must(f.T, err)
			_, err = s.Acquire(f.within(timeout), nil)
			f.wantErr(err, redlock.ErrHeld)
			must(f.T, slot.Release(f.Context()))
		}
		f.wantOverloads(1, 0)
	})
}

func TestAnOverloadThatComesAndGoesIsLoggedOnce(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		names := []string{hot, "other"}
		_, err := f.rival.AcquireAll(f.Context(), names, nil)
		must(f.T, err)
		for range 5 {
			for _, name := range names {
				for range 3 {
					_, err := f.lk.Acquire(f.within(timeout), name, nil)
					f.wantErr(err, redlock.ErrHeld)
				}
			}
			pass(30 * time.Second)
		}
		f.wantOverloads(10, 10)
		logged := f.log.String()
		if strings.Count(logged, "running out of time") != len(names) {
			f.Errorf("the log has %q, want one line for each lock", logged)
		}
		pass(time.Minute)
		f.miss(3, timeout)
		f.wantOverloads(11, 10)
		if log := strings.TrimPrefix(f.log.String(), logged); strings.Count(log, "running out of time") != 1 {
			f.Errorf("the log has %q, want the overload that came after a quiet time", log)
		}
	})
}

func TestACallerWithAFarDeadlineIsServed(t *testing.T) {
	for _, far := range []time.Duration{10 * 365 * 24 * time.Hour, math.MaxInt64} {
		onBothEngines(t, func(f *fixture) {
			unblock := f.overload(time.Minute)
			f.join(f.within(far), "far", nil)
			f.miss(1, timeout)
			unblock()
			f.wantOrder("far")
		})
	}
}

func TestCallersOutsideTheRuleAreNotParked(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		unblock := f.overload(time.Minute)
		f.join(f.within(time.Minute), "admitted", nil)
		f.join(f.within(time.Minute), "parked", nil)
		f.join(f.Context(), "no deadline", nil)
		f.join(f.within(time.Minute), "reader", &redlock.AcquireOptions{Mode: redlock.Shared})
		began := time.Now()
		for _, o := range []*redlock.AcquireOptions{{Wait: redlock.NoWait}, {MaxAttempts: 1}} {
			f.wantErr(<-f.join(f.within(time.Minute), "try", o), redlock.ErrHeld)
		}
		if took := time.Since(began); took > timeout {
			f.Errorf("two tries took %v", took)
		}
		unblock()
		f.wantOrder("admitted", "no deadline", "reader", "parked")
	})
}

func TestOrderReturns(t *testing.T) {
	for deadline, calm := range map[time.Duration]time.Duration{timeout: 4 * timeout, time.Minute: 4 * time.Minute} {
		onBothEngines(t, func(f *fixture) {
			unblock := f.block()
			f.miss(3, deadline)
			pass(calm / 2)
			f.miss(1, timeout/10) // must not shorten the overload
			pass(calm/2 - timeout/5)
			f.wantOverloads(1, 0)
			pass(timeout / 2)
			f.wantOverloads(1, 1)
			if e := f.heard(redlock.EventOverloadEnded)[0]; e.Name != hot || (e.Took-calm).Abs() > timeout/4 {
				f.Errorf("the overload ended with %+v, want it to last %v", e, calm)
			}
			f.wantFair(deadline, unblock)
			if log := f.log.String(); strings.Count(log, "running out of time") != 1 || !strings.Contains(log, "name="+hot) {
				f.Errorf("the log has %q", log)
			}
		})
	}
}

func TestOrderReturnsSoonAfterALongHolderHasGone(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		unblock := f.block()
		f.miss(3, 10*time.Minute)
		unblock()
		began := time.Now()
		var workers sync.WaitGroup
		for range 8 {
			workers.Go(func() {
				for time.Since(began) < 2*time.Second {
					if err := withDo(f.within(10*time.Minute), f.lk); err != nil {
						f.Error(err)
					}
				}
			})
		}
		workers.Wait()
		f.wantOverloads(1, 1)
		f.wantFair(10*time.Minute, f.block())
	})
}

func TestTimeLostWhileParkedDoesNotLowerTheLimit(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		f.overload(timeout)()
		must(f.T, withDo(f.within(timeout), f.lk)) // the limit is now two
		unblock := f.block()
		first, second := f.join(f.within(timeout*7/5), "", nil), f.join(f.within(timeout*7/5), "", nil)
		f.miss(10, timeout)
		unblock()
		must(f.T, errors.Join(<-first, <-second))
		f.block()
		for range 5 {
			f.join(f.within(timeout), "", nil)
		}
		f.wantQueue(2)
	})
}

func TestAnOverloadEndsOnAFreeLockHoweverLongTheWorkTakes(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		f.overload(timeout)()
		must(f.T, withDo(f.within(timeout), f.lk))
		unblock := f.block()
		f.miss(1, timeout) // from now on the limit rises slowly
		unblock()
		for range 12 {
			l, err := f.lk.Acquire(f.within(timeout), hot, nil)
			must(f.T, err)
			pass(timeout * 9 / 10)
			must(f.T, l.Release(f.Context()))
		}
		f.wantOverloads(1, 1)
	})
}

func TestEarlyHangUpsDoNotExemptCallersForGood(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		f.block()
		for range 3 {
			<-f.join(f.hangingUp(timeout), "", nil)
		}
		f.join(f.within(time.Minute), "admitted", nil)
		<-f.join(f.hangingUp(3*timeout), "exempt", nil)
		f.join(f.within(time.Minute), "parked", nil)
		pass(2 * timeout)
		f.wantQueue(1)
	})
}

func TestAMissAtALimitOfOneCausesABriefBackoff(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		time.AfterFunc(time.Minute-work/2, f.overload(time.Minute))
		f.wantErr(withDo(f.within(time.Minute), f.lk), context.DeadlineExceeded)
		f.join(f.within(time.Minute), "next", nil)
		f.wantOrder()
		pass(time.Second)
		f.wantOrder("next")
	})
}
