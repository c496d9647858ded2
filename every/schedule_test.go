package every_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/every"
	"example.com/redlock/locktest"
)

// The property test with random crontab expressions is in cmd/redlock/internal/crontab.

type scheduleFunc func(time.Time) time.Time

func (f scheduleFunc) Next(t time.Time) time.Time { return f(t) }

// each returns a schedule that ticks at the multiples of d. Virtual time begins at midnight.
func each(d time.Duration) scheduleFunc {
	return func(t time.Time) time.Time { return t.Truncate(d).Add(d) }
}

var minutely = each(time.Minute)

func mustStart(t *testing.T, lk *redlock.Locker, s every.Schedule, o *every.Options) *every.Run {
	t.Helper()
	run, err := every.StartSchedule(t.Context(), lk, "x", s, o)
	if err != nil {
		t.Fatal(err)
	}
	return run
}

// result is how a start ends.
type result string

const (
	runs       result = "runs"
	skips      result = "skips"
	unfinished result = "ErrUnfinished"
	dataLost   result = "ErrDataLost"
)

func wantResult(t *testing.T, lk *redlock.Locker, s every.Schedule, o *every.Options, want result) {
	t.Helper()
	ran, err := every.DoSchedule(t.Context(), lk, "x", s, o, succeed)
	wantErr := map[result]error{unfinished: every.ErrUnfinished, dataLost: every.ErrDataLost}[want]
	if ran != (want == runs) || !errors.Is(err, wantErr) {
		t.Errorf("at %v: DoSchedule = %v, %v; want: %s", time.Now().UTC(), ran, err, want)
	}
}

func wantTick(t *testing.T, lk *redlock.Locker, s every.Schedule, want bool) {
	t.Helper()
	wantResult(t, lk, s, nil, map[bool]result{true: runs, false: skips}[want])
}

func finish(t *testing.T, run *every.Run) {
	if err := errors.Join(run.Succeeded(t.Context()), run.Lease.Release(t.Context())); err != nil {
		t.Error(err)
	}
}

// kill leaves the lease to expire, as the death of its process would.
func kill(t *testing.T, run *every.Run) {
	if _, err := run.Lease.Handle(); err != nil {
		t.Error(err)
	}
}

func TestPeriodsFollowTheSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 3, nil)
		midnight := time.Now()
		for _, start := range []struct {
			second time.Duration
			runs   bool
		}{
			{0, true}, {49, false}, // a late start does not repeat the period
			{109, true}, {120, true}, // a late start makes up for a missed tick, and does not use up the next period
			{170, true}, {180, false}, // an early start counts for the coming tick
		} {
			time.Sleep(time.Until(midnight.Add(start.second * time.Second)))
			wantTick(t, lk, minutely, start.runs)
		}
	})
}

func TestASkipSaysWhoHasUsedThePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 3, nil)
		began := time.Now()
		run := mustStart(t, lk, each(time.Hour), &every.Options{Owner: "ann"})
		wantSkip := func(kept bool) {
			t.Helper()
			time.Sleep(time.Minute)
			_, err := every.StartSchedule(t.Context(), lk, "x", each(time.Hour), nil)
			skip, ok := errors.AsType[*every.SkipError](err)
			if !ok || !errors.As(err, new(*redlock.QuorumError)) {
				t.Fatalf("got %v, want a SkipError that wraps a QuorumError", err)
			}
			if skip.Name != "x" || skip.Owner != "ann" || skip.Since.Sub(began).Abs() > time.Second || skip.KeptUntil.IsZero() == kept {
				t.Errorf("got %+v, want lock x, held by ann since %v (KeptUntil set: %v)", *skip, began, kept)
			}
		}
		wantSkip(false)
		finish(t, run)
		wantSkip(true)
	})
}

func TestAHostWhoseClockIsBehindDoesNotRepeatAPeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lag = 2 * time.Second
		lk, _ := locktest.New(t, 3, nil)
		wantTick(t, lk, minutely, true)
		time.Sleep(51 * time.Second)
		wantTick(t, lk, scheduleFunc(func(t time.Time) time.Time { return minutely(t.Add(-lag)).Add(lag) }), false)
	})
}

func TestAMonthStaysDoneWhileNodesRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		monthly := scheduleFunc(func(t time.Time) time.Time {
			year, month, _ := t.UTC().Date()
			return time.Date(year, month+1, 1, 0, 0, 0, 0, time.UTC)
		})
		lk, service := locktest.New(t, 3, nil)
		wantTick(t, lk, monthly, true)
		for _, node := range service.Nodes {
			node.Restart(false)
			for range 3 { // only a client that is in use ends a quarantine
				wantTick(t, lk, monthly, false)
				time.Sleep(time.Minute)
			}
		}
		for _, due := range []bool{false, true} {
			_ = lk.Close(t.Context()) // an open Locker would check its nodes for weeks
			time.Sleep(16 * 24 * time.Hour)
			lk = service.Open(t, nil)
			wantTick(t, lk, monthly, due)
		}
	})
}

func TestAnOverdueRunIsReportedDespiteNodeClockSkew(t *testing.T) {
	for _, shift := range []time.Duration{0, -time.Hour, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			_, service := locktest.New(t, 3, nil)
			for _, node := range service.Nodes {
				node.ShiftClock(shift)
			}
			lk := service.Open(t, &redlock.Options{Namespace: "shifted", BestEffort: true})
			time.Sleep(time.Minute)
			mustStart(t, lk, minutely, &every.Options{Owner: "ann"})
			began := time.Now()
			wantTick(t, lk, minutely, false)
			waiter := &every.Options{RetryFailed: true, Wait: 3 * time.Second}
			if _, err := every.DoSchedule(t.Context(), lk, "x", minutely, waiter, succeed); !errors.Is(err, every.ErrStillRunning) {
				t.Errorf("shift %v, in the same period: got %v, want ErrStillRunning", shift, err)
			}
			time.Sleep(time.Minute)
			for _, o := range []*every.Options{nil, waiter} {
				_, err := every.DoSchedule(t.Context(), lk, "x", minutely, o, succeed)
				overdue, ok := errors.AsType[*every.OverdueError](err)
				if !ok || !errors.Is(err, redlock.ErrHeld) || overdue.Owner != "ann" || (overdue.Age-time.Since(began)).Abs() > time.Second {
					t.Errorf("shift %v, options %+v: got %v, want an OverdueError with owner ann and age %v", shift, o, err, time.Since(began))
				}
			}
		})
	}
}

func TestOtherUsesOfTheLockAreReportedAsOverdue(t *testing.T) {
	for name, use := range map[string]func(*testing.T, *redlock.Locker){
		"another schedule": func(t *testing.T, lk *redlock.Locker) { wantTick(t, lk, each(time.Hour), true) },
		"a reader": func(t *testing.T, lk *redlock.Locker) {
			_, _ = lk.Acquire(t.Context(), "x", &redlock.AcquireOptions{Mode: redlock.Shared})
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			lk, _ := locktest.New(t, 3, nil)
			use(t, lk)
			time.Sleep(time.Minute)
			if _, err := every.DoSchedule(t.Context(), lk, "x", minutely, nil, succeed); !errors.As(err, new(*every.OverdueError)) {
				t.Errorf("%s: got %v, want an OverdueError", name, err)
			}
		})
	}
}

func TestAKeyWithoutAQuorumDoesNotCauseASkip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := locktest.New(t, 3, nil)
		kill(t, mustStart(t, lk, minutely, &every.Options{RetryFailed: true, TTL: 30 * time.Second}))
		service.Nodes[0].Down(true)
		service.Nodes[1].Delete("redlock:{x}")
		wantTick(t, lk, minutely, true)
	})
}

// One node has missed the run, and another one is down.
func TestAMinHoldOnOneNodeCausesAPromptSkip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := locktest.New(t, 3, nil)
		wantTick(t, lk, each(time.Hour), true)
		time.Sleep(time.Second)
		service.Nodes[0].Down(true)
		service.Nodes[1].Delete("redlock:{x}:kept")
		for _, o := range []*every.Options{nil, {RetryFailed: true, Wait: time.Minute}} {
			began := time.Now()
			if ran, err := every.DoSchedule(t.Context(), lk, "x", each(time.Hour), o, succeed); ran || err != nil || time.Since(began) > 5*time.Second {
				t.Errorf("options %+v: DoSchedule = %v, %v after %v; want false, nil within 5s", o, ran, err, time.Since(began))
			}
		}
	})
}

func TestALockBlockedByAnUnknownHolderIsAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := locktest.New(t, 3, nil)
		service.Nodes[0].Down(true)
		service.Nodes[1].Set("redlock:{x}", "foreign", time.Hour)
		began := time.Now()
		if _, err := every.DoSchedule(t.Context(), lk, "x", each(time.Hour), nil, succeed); !errors.Is(err, redlock.ErrNoQuorum) || time.Since(began) > time.Minute {
			t.Errorf("got %v after %v, want ErrNoQuorum within a minute", err, time.Since(began))
		}
	})
}

func TestAJobThatReleasesItsLeaseIsNotRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 3, nil)
		_, _ = every.DoSchedule(t.Context(), lk, "x", minutely, &every.Options{RetryFailed: true}, func(ctx context.Context, l *redlock.Lease) error {
			_ = l.Release(ctx)
			wantTick(t, lk, minutely, false)
			return errors.New("failed after all")
		})
		wantTick(t, lk, minutely, true)
	})
}

// On Redis, a caller stores its key even during a minimum hold, and removes it a round trip later.
func TestARivalsFailingAttemptDoesNotCauseASkip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := locktest.New(t, 1, nil)
		rival := service.Open(t, nil)
		wantTick(t, rival, minutely, true)
		service.Nodes[0].DelayReplies(20 * time.Millisecond)
		for lead := -30 * time.Millisecond; lead <= 30*time.Millisecond; lead += 5 * time.Millisecond {
			early := minutely(time.Now().Add(10 * time.Second)).Add(-9 * time.Second) // the previous minimum hold has not ended yet
			for i := range time.Duration(4) {
				time.AfterFunc(time.Until(early)+lead+i*11*time.Millisecond, func() { _, _ = rival.TryAcquire(t.Context(), "x", nil) })
			}
			time.Sleep(time.Until(early))
			wantTick(t, lk, minutely, true)
		}
	})
}

func TestAWaitThatEndsJustAfterASuccessIsASkip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := locktest.New(t, 1, nil)
		o := &every.Options{RetryFailed: true, Wait: 500 * time.Millisecond}
		first := mustStart(t, lk, minutely, o)
		time.AfterFunc(400*time.Millisecond, func() { finish(t, first) })
		if ran, err := every.DoSchedule(t.Context(), service.Open(t, nil), "x", minutely, o, succeed); ran || err != nil {
			t.Errorf("DoSchedule = %v, %v; want false, nil", ran, err)
		}
	})
}

func TestWaitersLearnTheOutcome(t *testing.T) {
	const waiters, jobTime = 10, 5 * time.Second
	for name, c := range map[string]struct {
		end           func(*testing.T, *every.Run)
		runs, unknown int32
		within        time.Duration
	}{
		"success": {end: finish, within: 2 * time.Second},
		"failure": {end: func(t *testing.T, r *every.Run) { _ = r.Lease.Release(t.Context()) }, runs: 1, within: 2 * time.Second},
		"death":   {end: kill, runs: 1, within: 12 * time.Second},
		"hang":    {end: func(*testing.T, *every.Run) {}, unknown: waiters, within: 46 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lk, service := locktest.New(t, 3, nil)
				o := &every.Options{RetryFailed: true, Wait: time.Hour}
				first := mustStart(t, lk, minutely, o)
				var runs, unknown atomic.Int32
				var wg sync.WaitGroup
				for range waiters {
					lk := service.Open(t, nil)
					wg.Go(func() {
						switch ran, err := every.DoSchedule(t.Context(), lk, "x", minutely, o, succeed); {
						case errors.Is(err, every.ErrStillRunning) && !errors.Is(err, context.DeadlineExceeded):
							unknown.Add(1)
						case err != nil:
							t.Error(err)
						case ran:
							runs.Add(1)
						}
					})
				}
				time.Sleep(jobTime)
				c.end(t, first)
				ended := time.Now()
				wg.Wait()
				if took := time.Since(ended); runs.Load() != c.runs || unknown.Load() != c.unknown || took > c.within {
					t.Errorf("%d waiters took over and %d gave up after %v, want %d and %d within %v", runs.Load(), unknown.Load(), took, c.runs, c.unknown, c.within)
				}
			})
		})
	}
}

func TestASuccessThatCannotBeRecordedIsAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := locktest.New(t, 1, nil)
		run := mustStart(t, lk, minutely, &every.Options{RetryFailed: true})
		service.Nodes[0].Down(true)
		if err := run.Succeeded(t.Context()); err == nil {
			t.Error("Succeeded = nil while the node is down, want an error")
		}
		time.Sleep(time.Minute)
	})
}

func TestAWaitEndingAsTheLeaseExpiresDoesNotReportAnOutage(t *testing.T) {
	const ttl = 2 * time.Second
	var tookOver, gaveUp int
	for wait := ttl - 100*time.Millisecond; wait < ttl+200*time.Millisecond; wait += 5 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			lk, service := locktest.New(t, 1, nil)
			service.Nodes[0].Delay(10 * time.Millisecond)
			service.Nodes[0].DelayReplies(10 * time.Millisecond)
			o := &every.Options{RetryFailed: true, Wait: wait, TTL: ttl}
			kill(t, mustStart(t, lk, minutely, o))
			switch ran, err := every.DoSchedule(t.Context(), service.Open(t, nil), "x", minutely, o, succeed); {
			case ran && err == nil:
				tookOver++
			case errors.Is(err, every.ErrStillRunning):
				gaveUp++
			default:
				t.Errorf("wait %v: DoSchedule = %v, %v; want a run or ErrStillRunning", wait, ran, err)
			}
		})
	}
	if tookOver == 0 || gaveUp == 0 {
		t.Errorf("%d waiters took over and %d gave up, want some of each so that the waits span the expiry", tookOver, gaveUp)
	}
}
