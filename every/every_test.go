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

// wantRun tries the job of a minute, and checks whether it runs.
func wantRun(t *testing.T, lk *redlock.Locker, want bool) {
	t.Helper()
	if ran, err := every.Do(t.Context(), lk, "x", time.Minute, nil, succeed); ran != want || err != nil {
		t.Errorf("ran: %v, want %v; %v", ran, want, err)
	}
}

func TestEachPeriodOnce(t *testing.T) {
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
					// In turn: all at once, spread out, and all as late as can be.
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
				t.Errorf("%d runs in period %d", n, i)
			}
		}
	})
}

func TestARunThatLastsMakesTheNextSkip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 3, nil)
		ran, err := every.Do(t.Context(), lk, "x", time.Minute, nil, func(context.Context, *redlock.Lease) error {
			time.Sleep(time.Minute)
			wantRun(t, lk, false)
			return redlock.ErrHeld // of another lock: no skip
		})
		if !ran || err != redlock.ErrHeld {
			t.Errorf("%v, %v", ran, err)
		}
		wantRun(t, lk, true)
	})
}

func TestOnlyRetryFailedFreesThePeriod(t *testing.T) {
	fail := func(context.Context, *redlock.Lease) error { return io.EOF }
	crash := func(context.Context, *redlock.Lease) error { panic("job") }
	for name, c := range map[string]struct {
		job               func(context.Context, *redlock.Lease) error
		retryFailed, free bool
	}{
		"success":        {succeed, true, false},
		"error":          {fail, true, true},
		"panic":          {crash, true, true},
		"error, default": {fail, false, false},
		"panic, default": {crash, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lk, _ := locktest.New(t, 3, nil)
				func() {
					defer func() { _ = recover() }()
					_, _ = every.Do(t.Context(), lk, "x", time.Minute, &every.Options{RetryFailed: c.retryFailed}, c.job)
				}()
				wantRun(t, lk, c.free)
			})
		})
	}
}

// The host begins in time, but reaches the nodes only when the name is free again.
func TestAHostThatIsHeldUpDoesNotRunThePeriodAgain(t *testing.T) {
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
			t.Errorf("%v, %v", ran, err)
		}
	})
}

func TestAQuarantineIsWaitedForOrNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := locktest.New(t, 1, nil)
		service.Nodes[0].Restart(false)
		if ran, err := every.Do(t.Context(), lk, "x", time.Minute, nil, succeed); ran || !errors.Is(err, redlock.ErrQuarantined) {
			t.Errorf("each minute: %v, %v", ran, err)
		}
		if ran, err := every.Do(t.Context(), lk, "x", time.Hour, nil, succeed); !ran || err != nil {
			t.Errorf("each hour: %v, %v", ran, err)
		}
	})
}

func TestTheEndOfTheContextIsNoSkip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 3, nil)
		ctx, cancel := context.WithTimeout(t.Context(), 0)
		defer cancel()
		if ran, err := every.Do(ctx, lk, "x", time.Minute, nil, succeed); ran || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%v, %v", ran, err)
		}
		wantRun(t, lk, true)
	})
}

func TestANameIsKeptForAWeekAtMost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const week = 7 * 24 * time.Hour
		lk, _ := locktest.New(t, 3, nil)
		if ran, err := every.Do(t.Context(), lk, "x", 52*week, nil, succeed); !ran || err != nil {
			t.Fatalf("%v, %v", ran, err)
		}
		if st, err := lk.Inspect(t.Context(), "x"); err != nil || !st.Kept || st.Remaining.Round(time.Minute) != week {
			t.Errorf("%+v, %v", st, err)
		}
	})
}

func TestWhatCannotWorkIsRefusedBeforeAnyIO(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := locktest.New(t, 3, nil)
		plain := service.Open(t, &redlock.Options{PlainKeys: true})
		for _, node := range service.Nodes {
			node.Delay(time.Millisecond)
		}
		began := time.Now()
		for _, period := range []time.Duration{-time.Hour, 0, 24, every.MinPeriod - 1} {
			if _, err := every.Do(t.Context(), lk, "x", period, nil, succeed); !errors.Is(err, redlock.ErrBadOption) {
				t.Errorf("%v: %v", period, err)
			}
		}
		if _, err := every.Do(t.Context(), plain, "x", time.Hour, nil, succeed); !errors.Is(err, redlock.ErrUnsupported) {
			t.Errorf("plain keys: %v", err)
		}
		if _, err := every.Do(t.Context(), lk, "x", time.Hour, nil, nil); !errors.Is(err, redlock.ErrBadOption) {
			t.Errorf("no job: %v", err)
		}
		if took := time.Since(began); took != 0 {
			t.Errorf("the nodes were asked: %v", took)
		}
	})
}

// Close waits for the job and the release, and for nothing after them. The short outage makes it
// win the race against anything that comes later.
func TestARunThatCloseHasStoppedFreesThePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		other, service := locktest.New(t, 3, nil)
		lk := service.Open(t, nil)
		var closing sync.WaitGroup
		job := func(ctx context.Context, _ *redlock.Lease) error {
			for _, node := range service.Nodes {
				node.Down(true)
				time.AfterFunc(750*time.Millisecond, func() { node.Down(false) })
			}
			closing.Go(func() { _ = lk.Close(t.Context()) })
			<-ctx.Done()
			return io.EOF
		}
		if ran, err := every.Do(t.Context(), lk, "x", time.Minute, &every.Options{RetryFailed: true}, job); !ran || err != io.EOF {
			t.Errorf("%v, %v", ran, err)
		}
		closing.Wait()
		time.Sleep(2 * time.Second)
		wantRun(t, other, true)
	})
}
