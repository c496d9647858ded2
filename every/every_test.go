package every_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/every"
	"example.com/redlock/locktest"
)

func succeed(context.Context, *redlock.Lease) error { return nil }

// wantRun calls Do with a period of one minute, and checks whether the job runs.
func wantRun(t *testing.T, lk *redlock.Locker, want bool) {
	t.Helper()
	if ran, err := every.Do(t.Context(), lk, "x", time.Minute, nil, succeed); ran != want || err != nil {
		t.Errorf("Do = %v, %v; want %v, nil", ran, err, want)
	}
}

func TestAJobRunsOncePerPeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const period, periods = time.Minute, 20
		_, service := locktest.New(t, 3, nil)
		service.Nodes[0].Down(true)
		var (
			wg   sync.WaitGroup
			runs [periods]atomic.Int32
		)
		first := time.Now()
		for host := range uint64(10) {
			lk := service.Open(t, nil)
			random := rand.New(rand.NewPCG(1, host))
			wg.Go(func() {
				for i := range periods {
					// The periods rotate through three cases: hosts start on time, at random times, or just before the end.
					const last = period*5/6 - time.Second
					late := []time.Duration{0, time.Duration(random.Int64N(int64(last))), last}[i%3]
					time.Sleep(time.Until(first.Add(time.Duration(i)*period + late)))
					ran, err := every.Do(t.Context(), lk, "x", period, nil, succeed)
					if err != nil {
						t.Error(err)
					}
					if ran {
						runs[i].Add(1)
					}
				}
			})
		}
		wg.Wait()
		for i := range runs {
			if n := runs[i].Load(); n != 1 {
				t.Errorf("got %d runs in period %d, want 1", n, i)
			}
		}
	})
}

// Each replica counts the interval from its own start.
func TestReplicasShareThePeriodsOfAnInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const intervals = 6
		_, service := locktest.New(t, 1, nil)
		var (
			wg   sync.WaitGroup
			runs atomic.Int32
		)
		for replica := range time.Duration(3) {
			lk := service.Open(t, nil)
			wg.Go(func() {
				time.Sleep(replica * 20 * time.Minute)
				for range intervals {
					if _, err := every.Do(t.Context(), lk, "x", time.Hour, nil, func(context.Context, *redlock.Lease) error {
						runs.Add(1)
						return nil
					}); err != nil {
						t.Error(err)
					}
					time.Sleep(time.Hour)
				}
			})
		}
		wg.Wait()
		if runs.Load() != intervals {
			t.Errorf("the job ran %d times in %d intervals", runs.Load(), intervals)
		}
	})
}

func TestNoPeriodOfAnIntervalBeginsAtAWholeMinute(t *testing.T) {
	for d := time.Second; d < 24*time.Hour; d += max(time.Second, d.Truncate(10*time.Minute)/600) {
		p, err := every.PeriodAt(every.Interval(d), time.Unix(1_800_000_000, 0))
		for range 60 {
			if err != nil || p.Tick.UnixNano()%int64(d) != 0 || p.End.Sub(p.Begin) != d || p.Tick.Sub(p.Begin) < min(d/18, 20*time.Second) {
				t.Fatalf("interval %v: PeriodAt = %+v, %v; want that length, a multiple of it as the tick, and a margin", d, p, err)
			}
			if off := p.Begin.Sub(p.Begin.Round(time.Minute)).Abs(); off == 0 || d%time.Minute == 0 && off < 10*time.Second {
				t.Fatalf("interval %v: a period begins at %v", d, p.Begin)
			}
			end := p.End
			if p, err = every.PeriodAt(every.Interval(d), end); !p.Begin.Equal(end) {
				t.Fatalf("interval %v: one period ends at %v, and the next begins at %v", d, end, p.Begin)
			}
		}
	}
}

func TestALongIntervalIsRefusedWithTheScheduleToWrite(t *testing.T) {
	const day = 24 * time.Hour
	for d, want := range map[time.Duration]string{day: "0 3 * * *", 7 * day: "0 3 * * 0", 30 * day: "0 3 1 * *"} {
		if _, err := every.PeriodAt(every.Interval(d), time.Now()); !errors.Is(err, redlock.ErrBadOption) || !strings.Contains(err.Error(), "CRON_TZ=Local "+want) {
			t.Errorf("interval %v: got %v, want ErrBadOption with the schedule %q", d, err, want)
		}
	}
}

func TestDoFailsWhileARunOfAnEarlierPeriodContinues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 3, nil)
		ran, err := every.Do(t.Context(), lk, "x", time.Minute, nil, func(context.Context, *redlock.Lease) error {
			for _, overdue := range []bool{false, true} {
				time.Sleep(30 * time.Second)
				if ran, err := every.Do(t.Context(), lk, "x", time.Minute, nil, succeed); ran || (err != nil) != overdue || overdue && !errors.As(err, new(*every.OverdueError)) {
					t.Errorf("Do = %v, %v; want false, and an OverdueError only if the run is overdue (%v)", ran, err, overdue)
				}
			}
			return redlock.ErrHeld // the job's own ErrHeld concerns another lock, and must not count as a skip
		})
		if !ran || err != redlock.ErrHeld {
			t.Errorf("Do = %v, %v; want true and the job's ErrHeld", ran, err)
		}
		wantRun(t, lk, true)
	})
}

func TestWhatALaterStartFinds(t *testing.T) {
	fail := func(context.Context, *redlock.Lease) error { return io.EOF }
	crash := func(context.Context, *redlock.Lease) error { panic("job") }
	stop := func(ctx context.Context, _ *redlock.Lease) error {
		<-ctx.Done()
		return nil
	}
	release := func(ctx context.Context, l *redlock.Lease) error { return l.Release(ctx) }
	releaseAndFail := func(ctx context.Context, l *redlock.Lease) error { return errors.Join(l.Release(ctx), io.EOF) }
	endMinHold := func(ctx context.Context, l *redlock.Lease) error { return l.EndMinHold(ctx) }
	for name, c := range map[string]struct {
		job                  func(context.Context, *redlock.Lease) error
		byDefault, withRetry result
	}{
		"success":                       {succeed, skips, skips},
		"success after its own release": {release, skips, skips},
		"success after EndMinHold":      {endMinHold, runs, runs},
		"nil after MaxHold":             {stop, unfinished, runs},
		"error":                         {fail, unfinished, runs},
		"error after its own release":   {releaseAndFail, unfinished, runs},
		"panic":                         {crash, unfinished, runs},
	} {
		for retryFailed, want := range map[bool]result{false: c.byDefault, true: c.withRetry} {
			t.Run(fmt.Sprint(name, ", RetryFailed ", retryFailed), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					lk, _ := locktest.New(t, 3, nil)
					func() {
						defer func() { _ = recover() }()
						_, _ = every.Do(t.Context(), lk, "x", time.Minute, &every.Options{RetryFailed: retryFailed, MaxHold: time.Second}, c.job)
					}()
					wantResult(t, lk, minutely, nil, want)
					time.Sleep(55 * time.Second)
					wantResult(t, lk, minutely, nil, runs)
					wantResult(t, lk, minutely, nil, skips)
				})
			})
		}
	}
}

// The host starts in time, but the nodes are unreachable until the reservation has ended.
func TestADelayedHostDoesNotRepeatTheJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := locktest.New(t, 3, &redlock.Options{ConnectWait: time.Minute})
		wantRun(t, lk, true)
		time.Sleep(45 * time.Second)
		for _, node := range service.Nodes {
			node.Down(true)
			time.AfterFunc(12*time.Second, func() { node.Down(false) })
		}
		ran, err := every.Do(t.Context(), lk, "x", time.Minute, nil, succeed)
		if ran || !errors.Is(err, redlock.ErrNoQuorum) || errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Do = %v, %v; want false and ErrNoQuorum without DeadlineExceeded", ran, err)
		}
	})
}

func TestAQuarantineIsWaitedForOrReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := locktest.New(t, 1, nil)
		service.Nodes[0].Restart(false)
		if ran, err := every.Do(t.Context(), lk, "x", 10*time.Second, nil, succeed); ran || !errors.Is(err, redlock.ErrQuarantined) {
			t.Errorf("period of 10 s: Do = %v, %v; want false, ErrQuarantined", ran, err)
		}
		wantResult(t, lk, each(time.Hour), &every.Options{RetryFailed: true}, runs)
	})
}

func TestAnExpiredContextIsAnErrorNotASkip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 3, nil)
		ctx, cancel := context.WithTimeout(t.Context(), 0)
		defer cancel()
		if ran, err := every.Do(ctx, lk, "x", time.Minute, nil, succeed); ran || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Do = %v, %v; want false, DeadlineExceeded", ran, err)
		}
		wantRun(t, lk, true)
	})
}

func TestInvalidArgumentsAreRejectedBeforeAnyIO(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := locktest.New(t, 3, nil)
		plain := service.Open(t, &redlock.Options{PlainKeys: true})
		for _, node := range service.Nodes {
			node.Delay(time.Millisecond)
		}
		began := time.Now()
		for _, period := range []time.Duration{-time.Hour, 0, 24, every.MinPeriod - 1, 24 * time.Hour} {
			if _, err := every.Do(t.Context(), lk, "x", period, nil, succeed); !errors.Is(err, redlock.ErrBadOption) {
				t.Errorf("period %v: got %v, want ErrBadOption", period, err)
			}
		}
		if _, err := every.Do(t.Context(), plain, "x", time.Hour, nil, succeed); !errors.Is(err, redlock.ErrUnsupported) {
			t.Errorf("plain keys: got %v, want ErrUnsupported", err)
		}
		if _, err := every.Do(t.Context(), lk, "x", time.Hour, nil, nil); !errors.Is(err, redlock.ErrBadOption) {
			t.Errorf("nil job: got %v, want ErrBadOption", err)
		}
		if _, err := every.Do(t.Context(), lk, strings.Repeat("n", 501), time.Hour, nil, succeed); !errors.Is(err, redlock.ErrBadOption) {
			t.Errorf("long name: got %v, want ErrBadOption", err)
		}
		for _, o := range []*every.Options{{Wait: time.Second}, {Wait: -time.Second, RetryFailed: true}} {
			if _, err := every.Do(t.Context(), lk, "x", time.Hour, o, succeed); !errors.Is(err, redlock.ErrBadOption) {
				t.Errorf("options %+v: got %v, want ErrBadOption", o, err)
			}
		}
		for name, s := range map[string]every.Schedule{
			"nil":      nil,
			"never":    scheduleFunc(func(time.Time) time.Time { return time.Time{} }),
			"stuck":    scheduleFunc(func(t time.Time) time.Time { return t }),
			"relative": scheduleFunc(func(t time.Time) time.Time { return t.Add(time.Hour) }),
			"too fast": each(time.Millisecond),
		} {
			if _, err := every.DoSchedule(t.Context(), lk, "x", s, nil, succeed); !errors.Is(err, redlock.ErrBadOption) {
				t.Errorf("schedule %s: got %v, want ErrBadOption", name, err)
			}
		}
		if took := time.Since(began); took != 0 {
			t.Errorf("the calls took %v, want 0 because they must not contact the nodes", took)
		}
	})
}

func TestARunThatCloseHasStoppedFreesThePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		other, service := locktest.New(t, 3, nil)
		lk := service.Open(t, nil)
		var closing sync.WaitGroup
		job := func(ctx context.Context, _ *redlock.Lease) error {
			closing.Go(func() { _ = lk.Close(t.Context()) })
			<-ctx.Done()
			return nil
		}
		if ran, err := every.Do(t.Context(), lk, "x", time.Minute, &every.Options{RetryFailed: true}, job); !ran || !errors.Is(err, redlock.ErrClosed) {
			t.Errorf("Do = %v, %v; want true, ErrClosed", ran, err)
		}
		closing.Wait()
		wantRun(t, other, true)
	})
}

func TestAKilledRunDoesNotBlockTheNextPeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const period = 4 * time.Second
		lk, _ := locktest.New(t, 3, nil)
		for range 2 {
			kill(t, mustStart(t, lk, every.Interval(period), nil))
			time.Sleep(period)
		}
	})
}

func TestAWaiterTakesOverAKilledRunInAShortPeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 3, nil)
		o := &every.Options{RetryFailed: true, Wait: time.Hour}
		kill(t, mustStart(t, lk, every.Interval(30*time.Second), o))
		if ran, err := every.Do(t.Context(), lk, "x", 30*time.Second, o, succeed); !ran || err != nil {
			t.Errorf("Do = %v, %v; want true, nil", ran, err)
		}
	})
}
