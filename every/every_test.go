package every_test

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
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
					// The periods rotate through three cases: hosts start on time, at random times, or as late as allowed.
					late := []time.Duration{0, time.Duration(random.Int64N(int64(period / 3))), period / 3}[i%3]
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

func TestDoFailsWhileARunOfAnEarlierPeriodContinues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 3, nil)
		ran, err := every.Do(t.Context(), lk, "x", time.Minute, nil, func(context.Context, *redlock.Lease) error {
			for _, overdue := range []bool{false, true} { // the latest host of this period, and the earliest of the next
				time.Sleep(20 * time.Second)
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

func TestOnlyRetryFailedFreesThePeriod(t *testing.T) {
	fail := func(context.Context, *redlock.Lease) error { return io.EOF }
	crash := func(context.Context, *redlock.Lease) error { panic("job") }
	stop := func(ctx context.Context, _ *redlock.Lease) error {
		<-ctx.Done()
		return nil
	}
	release := func(ctx context.Context, l *redlock.Lease) error { return l.Release(ctx) }
	endMinHold := func(ctx context.Context, l *redlock.Lease) error { return l.EndMinHold(ctx) }
	for name, c := range map[string]struct {
		job               func(context.Context, *redlock.Lease) error
		retryFailed, free bool
	}{
		"nil after MaxHold":             {stop, true, true},
		"success after its own release": {release, true, false},
		"success after EndMinHold":      {endMinHold, true, true},
		"success":                       {succeed, true, false},
		"error":                         {fail, true, true},
		"panic":                         {crash, true, true},
		"error, default":                {fail, false, false},
		"panic, default":                {crash, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lk, _ := locktest.New(t, 3, nil)
				func() {
					defer func() { _ = recover() }()
					_, _ = every.Do(t.Context(), lk, "x", time.Minute, &every.Options{RetryFailed: c.retryFailed, MaxHold: time.Second}, c.job)
				}()
				wantRun(t, lk, c.free)
			})
		})
	}
}

// The host starts in time, but the nodes are unreachable until the minimum hold has ended.
func TestADelayedHostDoesNotRepeatTheJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := locktest.New(t, 3, &redlock.Options{ConnectWait: time.Minute})
		wantRun(t, lk, true)
		time.Sleep(19 * time.Second)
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
		if ran, err := every.Do(t.Context(), lk, "x", time.Minute, nil, succeed); ran || !errors.Is(err, redlock.ErrQuarantined) {
			t.Errorf("period of a minute: Do = %v, %v; want false, ErrQuarantined", ran, err)
		}
		if ran, err := every.Do(t.Context(), lk, "x", time.Hour, nil, succeed); !ran || err != nil {
			t.Errorf("period of an hour: Do = %v, %v; want true, nil", ran, err)
		}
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

func TestTheMinHoldIsCappedAtAWeek(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const week = 7 * 24 * time.Hour
		lk, _ := locktest.New(t, 3, nil)
		if ran, err := every.Do(t.Context(), lk, "x", 52*week, nil, succeed); !ran || err != nil {
			t.Fatalf("Do = %v, %v; want true, nil", ran, err)
		}
		if st, err := lk.Inspect(t.Context(), "x"); err != nil || !st.Kept || st.Remaining.Round(time.Minute) != week {
			t.Errorf("Inspect = %+v, %v; want a minimum hold of one week", st, err)
		}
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
		for _, period := range []time.Duration{-time.Hour, 0, 24, every.MinPeriod - 1} {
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
			run, err := every.Start(t.Context(), lk, "x", period, nil)
			if err != nil {
				t.Fatal(err)
			}
			kill(t, run)
			time.Sleep(period)
		}
	})
}

// A job that succeeds after half its period leaves no record, so a caller that still waited would repeat it.
func TestAWaitEndsBeforeAFixedPeriodIsFreeAgain(t *testing.T) {
	for _, period := range []time.Duration{time.Second, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			lk, _ := locktest.New(t, 3, nil)
			o := &every.Options{RetryFailed: true, Wait: time.Hour}
			run, err := every.Start(t.Context(), lk, "x", period, o)
			if err != nil {
				t.Fatal(err)
			}
			time.AfterFunc(period*3/5, func() { finish(t, run) })
			if ran, err := every.Do(t.Context(), lk, "x", period, o, succeed); ran || !errors.Is(err, every.ErrStillRunning) {
				t.Errorf("period %v: Do = %v, %v; want false, ErrStillRunning", period, ran, err)
			}
			time.Sleep(period)
		})
	}
}

func TestAWaiterTakesOverAKilledRunInAShortPeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 3, nil)
		o := &every.Options{RetryFailed: true, Wait: time.Hour}
		run, err := every.Start(t.Context(), lk, "x", 30*time.Second, o)
		if err != nil {
			t.Fatal(err)
		}
		kill(t, run)
		if ran, err := every.Do(t.Context(), lk, "x", 30*time.Second, o, succeed); !ran || err != nil {
			t.Errorf("Do = %v, %v; want true, nil", ran, err)
		}
	})
}
