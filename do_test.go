package redlock_test

import (
	"context"
	"errors"
	"log/slog"
	"regexp"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/elect"
	"example.com/redlock/every"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/locktest"
	"example.com/redlock/once"
	"example.com/redlock/semaphore"
)

type leaseFunc = func(context.Context, *redlock.Lease) error

type runner = func(context.Context, *redlock.Locker, leaseFunc) error

// runners are all ways to run a function under the lock "x", or under its only slot. DoAll passes no lease.
var runners = map[string]runner{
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
		if f == nil {
			return lk.DoAll(ctx, []string{"x", "y"}, nil, nil)
		}
		return lk.DoAll(ctx, []string{"x", "y"}, nil, func(ctx context.Context, _ *redlock.Leases) error { return f(ctx, nil) })
	},
	"semaphore": func(ctx context.Context, lk *redlock.Locker, f leaseFunc) error {
		s, err := semaphore.New(lk, "x", 1)
		if err != nil {
			return err
		}
		if f == nil {
			return s.Do(ctx, nil, nil)
		}
		return s.Do(ctx, nil, func(ctx context.Context, slot *semaphore.Slot) error { return f(ctx, slot.Lease) })
	},
	"every": func(ctx context.Context, lk *redlock.Locker, f leaseFunc) error {
		_, err := every.Do(ctx, lk, "x", time.Hour, &every.Options{TTL: lk.TTL()}, f)
		return err
	},
	"every with RetryFailed": func(ctx context.Context, lk *redlock.Locker, f leaseFunc) error {
		_, err := every.Do(ctx, lk, "x", time.Hour, &every.Options{TTL: lk.TTL(), RetryFailed: true}, f)
		return err
	},
	"once.Do": func(ctx context.Context, lk *redlock.Locker, f leaseFunc) error {
		_, err := once.Do(ctx, lk, "x", nil, func(context.Context) (bool, error) { return false, nil }, f)
		return err
	},
	"once.Get": func(ctx context.Context, lk *redlock.Locker, f leaseFunc) error {
		var load func(context.Context, *redlock.Lease) (int, error)
		if f != nil {
			load = func(ctx context.Context, l *redlock.Lease) (int, error) { return 1, f(ctx, l) }
		}
		missing := func(context.Context) (int, bool, error) { return 0, false, nil }
		_, err := once.Get(ctx, lk, "x", &once.Options{Timeout: 100 * time.Hour}, missing, load)
		return err
	},
	"elect": func(ctx context.Context, lk *redlock.Locker, f leaseFunc) error {
		return elect.New(lk, "x", nil).Run(ctx, f)
	},
}

func forEachRunner(t *testing.T, test func(t *testing.T, run runner)) {
	for name, run := range runners {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, run) }) })
	}
}

func TestAnUnconfirmedReleaseDoesNotChangeTheResult(t *testing.T) {
	forEachRunner(t, func(t *testing.T, run runner) {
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

// Another goroutine would cost a lone caller much of its speed, because it could no longer read its own reply.
func TestDoReleasesInTheCallersGoroutineUntilItsContextEnds(t *testing.T) {
	for timeout, wantInline := range map[time.Duration]bool{time.Second: true, 10 * time.Millisecond: false} {
		synctest.Test(t, func(t *testing.T) {
			var stacks []string
			lk, s := locktest.New(t, 1, &redlock.Options{Observer: func(e redlock.Event) {
				if e.Kind == redlock.EventReleased {
					stacks = append(stacks, string(debug.Stack()))
				}
			}})
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			err := lk.Do(ctx, "x", nil, func(context.Context, *redlock.Lease) error {
				s.Nodes[0].Freeze()
				time.AfterFunc(20*time.Millisecond, s.Nodes[0].Thaw)
				return nil
			})
			if err != nil || len(stacks) != 1 || strings.Contains(stacks[0], "(*Locker).Do(") != wantInline {
				t.Errorf("timeout %v: got %v and the releases %q, want one, inside Do: %v", timeout, err, stacks, wantInline)
			}
		})
	}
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

func TestALossThatOnlyTheReleaseFindsDoesNotChangeTheResult(t *testing.T) {
	forEachRunner(t, func(t *testing.T, run runner) {
		log := &testaid.Buffer{}
		var observed atomic.Bool
		lk, s := locktest.New(t, 1, &redlock.Options{Logger: slog.New(slog.NewTextHandler(log, nil)), Observer: func(e redlock.Event) {
			if e.Loss != "" {
				observed.Store(true)
			}
		}})
		err := run(t.Context(), lk, func(ctx context.Context, l *redlock.Lease) error {
			name := "x"
			if l != nil {
				name = l.Name()
			}
			return s.Open(t, nil).Break(ctx, name, &redlock.BreakOptions{Now: true})
		})
		synctest.Wait()
		if logged := regexp.MustCompile("release found that the lease was lost|success was not recorded"); err != nil ||
			!observed.Load() || !logged.MatchString(log.String()) {
			t.Errorf("got %v; observed: %v; the log has %q", err, observed.Load(), log)
		}
	})
}

// The context has already ended for another reason, so it cannot report the loss.
func TestALossAfterCloseOrMaxHoldIsReported(t *testing.T) {
	for _, closes := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			lk, _ := locktest.New(t, 1, nil)
			err := lk.Do(t.Context(), "x", &redlock.AcquireOptions{MaxHold: 5 * time.Second}, func(context.Context, *redlock.Lease) error {
				if closes {
					_ = lk.Close(endedContext()) // reports this function
				}
				time.Sleep(time.Minute)
				return nil
			})
			if !errors.Is(err, redlock.ErrLost) || errors.Is(err, redlock.ErrMaxHold) == closes {
				t.Errorf("after Close: %v; got %v", closes, err)
			}
		})
	}
}

func TestAFunctionMayOutlastTheLeaseThatItHasReleased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 1, nil)
		err := lk.Do(t.Context(), "x", nil, func(ctx context.Context, l *redlock.Lease) error {
			defer time.Sleep(time.Minute)
			return l.Release(ctx)
		})
		if err != nil {
			t.Error(err)
		}
	})
}

func TestANilFunctionIsRefused(t *testing.T) {
	forEachRunner(t, func(t *testing.T, run runner) {
		lk, s := locktest.New(t, 1, nil)
		if err := run(t.Context(), lk, nil); !errors.Is(err, redlock.ErrBadOption) {
			t.Errorf("got %v, want ErrBadOption", err)
		}
		wantLocks(t, s)
	})
}

func TestBeforeReleaseAcceptsNil(t *testing.T) {
	lk, _ := locktest.New(t, 1, nil)
	l := acquire(t, lk, "x", nil)
	l.BeforeRelease(func() { t.Error("a replaced function was called") })
	l.BeforeRelease(nil)
	free(t, l)
}

func TestANilLeaseOrSlotIsRefused(t *testing.T) {
	var lease *redlock.Lease
	var slot *semaphore.Slot
	ctx := t.Context()
	for i, err := range []error{lease.Release(ctx), lease.Do(ctx, noWork), slot.Release(ctx), slot.Do(ctx, noWork)} {
		if !errors.Is(err, redlock.ErrBadOption) {
			t.Errorf("call %d returned %v, want ErrBadOption", i, err)
		}
	}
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
