package redlock_test

import (
	"context"
	"errors"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/elect"
	"example.com/redlock/every"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/locktest"
	"example.com/redlock/semaphore"
)

type leaseFunc = func(context.Context, *redlock.Lease) error

// runners are all ways to run a function under the lock "x", or under its only slot. DoAll passes no lease.
var runners = map[string]func(context.Context, *redlock.Locker, leaseFunc) error{
	"Locker.Do": func(ctx context.Context, lk *redlock.Locker, f leaseFunc) error { return lk.Do(ctx, "x", nil, f) },
	"Lease.Do": func(ctx context.Context, lk *redlock.Locker, f leaseFunc) error {
		l, err := lk.Acquire(ctx, "x", nil)
		if err != nil {
			return err
		}
		return l.Do(ctx, f)
	},
	"Locker.TryDo": func(ctx context.Context, lk *redlock.Locker, f leaseFunc) error {
		_, err := lk.TryDo(ctx, "x", nil, f)
		return err
	},
	"Locker.DoAll": func(ctx context.Context, lk *redlock.Locker, f leaseFunc) error {
		return lk.DoAll(ctx, []string{"x", "y"}, nil, func(ctx context.Context, _ *redlock.Leases) error { return f(ctx, nil) })
	},
	"semaphore": func(ctx context.Context, lk *redlock.Locker, f leaseFunc) error {
		s, err := semaphore.New(lk, "x", 1)
		if err != nil {
			return err
		}
		return s.Do(ctx, nil, func(ctx context.Context, slot *semaphore.Slot) error { return f(ctx, slot.Lease) })
	},
	"every": func(ctx context.Context, lk *redlock.Locker, f leaseFunc) error {
		_, err := every.Do(ctx, lk, "x", time.Second, nil, f)
		return err
	},
	"elect": func(ctx context.Context, lk *redlock.Locker, f leaseFunc) error {
		return elect.New(lk, "x", nil).Run(ctx, f)
	},
}

func forEachRunner(t *testing.T, test func(t *testing.T, run func(context.Context, *redlock.Locker, leaseFunc) error)) {
	for name, run := range runners {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, run) }) })
	}
}

func TestAnUnconfirmedReleaseDoesNotChangeTheResult(t *testing.T) {
	forEachRunner(t, func(t *testing.T, run func(context.Context, *redlock.Locker, leaseFunc) error) {
		for _, want := range []error{nil, errors.New("the card was declined")} {
			log := &testaid.Buffer{}
			lk, s := locktest.New(t, 1, &redlock.Options{Logger: slog.New(slog.NewTextHandler(log, nil))})
			err := run(t.Context(), lk, func(context.Context, *redlock.Lease) error {
				s.Nodes[0].Freeze()
				return want
			})
			s.Nodes[0].Thaw()
			synctest.Wait()
			if err != want || !regexp.MustCompile("release was not confirmed|success was not recorded").MatchString(log.String()) {
				t.Errorf("got %v, want %v; the log has %q", err, want, log)
			}
		}
	})
}

func TestDoReturnsOnTimeAndReleasesInTheBackground(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 1, nil)
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		began := time.Now()
		err := lk.Do(ctx, "x", nil, func(context.Context, *redlock.Lease) error {
			s.Nodes[0].Freeze()
			time.AfterFunc(400*time.Millisecond, s.Nodes[0].Thaw)
			return nil
		})
		if took := time.Since(began); err != nil || took > 250*time.Millisecond {
			t.Errorf("got %v after %v", err, took)
		}
		if err := lk.Close(ctx); err != nil {
			t.Error(err)
		}
		wantLocks(t, s)
	})
}

// net/http recovers from a panic in a handler, but not from one in another goroutine.
func TestAPanicOfTheObserverReachesACallerWithADeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 1, &redlock.Options{Observer: func(e redlock.Event) {
			if e.Kind == redlock.EventReleased {
				panic("observer")
			}
		}})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		defer func() {
			if got := recover(); got != "observer" {
				t.Errorf("recovered %v", got)
			}
		}()
		_ = lk.Do(ctx, "x", nil, noWork)
	})
}

func TestAnUnrecordedJobDoesNotLookLikeOneThatNeverBegan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 1, nil)
		defer s.Nodes[0].Thaw()
		ran, err := every.Do(t.Context(), lk, "x", time.Hour, &every.Options{RetryFailed: true}, func(context.Context, *redlock.Lease) error {
			s.Nodes[0].Freeze()
			return nil
		})
		if !ran || err == nil || errors.Is(err, redlock.ErrNoQuorum) {
			t.Errorf("got %v, %v", ran, err)
		}
	})
}

// A process that exits after Do, without Close, must not leave its lock behind.
func TestDoWaitsForTheReleaseOfALateFunction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 1, nil)
		s.Nodes[0].Delay(20 * time.Millisecond)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_ = lk.Do(ctx, "x", nil, func(context.Context, *redlock.Lease) error {
			time.Sleep(2 * time.Second)
			return nil
		})
		if _, _, stored := s.Nodes[0].Get("redlock:{x}"); stored {
			t.Error("the lock is still stored")
		}
	})
}

// wantLocks demands that exactly these locks are held.
func wantLocks(t *testing.T, s *locktest.Service, want ...string) {
	t.Helper()
	locks, err := s.Open(t, nil).List(t.Context(), "")
	var names []string
	for _, l := range locks {
		if !l.Kept {
			names = append(names, l.Name)
		}
	}
	if err != nil || strings.Join(names, " ") != strings.Join(want, " ") {
		t.Errorf("the locks are %q (%v), want %q", names, err, want)
	}
}

func endedContext() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

func TestCloseAfterASignalLetsFunctionsReturn(t *testing.T) {
	forEachRunner(t, func(t *testing.T, run func(context.Context, *redlock.Locker, leaseFunc) error) {
		lk, s := locktest.New(t, 1, nil)
		go run(t.Context(), lk, func(ctx context.Context, _ *redlock.Lease) error {
			<-ctx.Done()
			time.Sleep(100 * time.Millisecond)
			return nil
		})
		time.Sleep(100 * time.Millisecond)
		began := time.Now()
		if err := lk.Close(endedContext()); err != nil || time.Since(began) > 200*time.Millisecond {
			t.Errorf("got %v after %v", err, time.Since(began))
		}
		wantLocks(t, s)
	})
}

func TestCloseReleasesNothingUnderAFunctionThatStillRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 1, nil)
		free := make(chan struct{})
		defer close(free)
		go lk.Do(t.Context(), "prompt", nil, func(ctx context.Context, _ *redlock.Lease) error {
			<-ctx.Done()
			return nil
		})
		outer, err := lk.Acquire(t.Context(), "around stuck", nil)
		if err != nil {
			t.Fatal(err)
		}
		go lk.Do(outer.Context(), "stuck", nil, func(ctx context.Context, _ *redlock.Lease) error {
			_, err := lk.AcquireAll(ctx, []string{"under stuck"}, nil)
			<-free
			return err
		})
		if _, err := lk.Acquire(t.Context(), "plain", nil); err != nil {
			t.Fatal(err)
		}
		time.Sleep(100 * time.Millisecond)
		closed := make(chan error, 1)
		began := time.Now()
		go func() { closed <- lk.Close(endedContext()) }()
		time.Sleep(100 * time.Millisecond)
		wantLocks(t, s, "around stuck", "plain", "stuck", "under stuck")
		if err := <-closed; !errors.Is(err, context.Canceled) || time.Since(began) > 1100*time.Millisecond {
			t.Errorf("got %v after %v", err, time.Since(began))
		}
		wantLocks(t, s, "around stuck", "stuck", "under stuck")
	})
}

func TestADeadlineShowsOnlyAKnownOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 1, nil)
		held, err := lk.Acquire(t.Context(), "held", &redlock.AcquireOptions{TTL: 30 * time.Second})
		if err != nil {
			t.Fatal(err)
		}
		want := func(what string, outage bool, timeout time.Duration, call func(context.Context) error) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			if err := call(ctx); !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, redlock.ErrNoQuorum) != outage {
				t.Errorf("%s: got %v, want an outage: %v", what, err, outage)
			}
		}
		lock := func(name string) func(context.Context) error {
			return func(ctx context.Context) error { return lk.Do(ctx, name, nil, noWork) }
		}
		s.Nodes[0].Delay(200 * time.Millisecond)
		want("a slow server", false, 100*time.Millisecond, lock("x"))
		time.Sleep(time.Second)
		s.Nodes[0].Delay(0)
		want("a busy lock", false, time.Second, lock("held"))

		time.AfterFunc(500*time.Millisecond, s.Nodes[0].Freeze)
		want("an outage that begins in the queue", true, 4*time.Second, lock("held"))
		want("a silent server", true, 100*time.Millisecond, lock("x"))
		want("a deadline that has passed", true, 0, lock("x"))
		want("Extend", true, 0, held.Extend)
		want("KeepUntil", true, 100*time.Millisecond, func(ctx context.Context) error { return held.KeepUntil(ctx, time.Now().Add(time.Hour)) })
		want("elect", true, 100*time.Millisecond, func(ctx context.Context) error { return elect.New(lk, "x", nil).Run(ctx, noWork) })
		s.Nodes[0].Thaw()
		time.Sleep(time.Second)
		want("after the outage", false, 0, lock("x"))
	})
}
