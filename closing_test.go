package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/locktest"
)

// Close begins when the last vote is in and Acquire has not returned yet. Nothing of the
// lease stays behind, or the error says so.
func TestCloseWhileAcquireReturns(t *testing.T) {
	for name, c := range map[string]struct {
		returns time.Duration // after the last vote
		close   func(*redlock.Locker) error
	}{
		"soon": {100 * time.Millisecond, func(lk *redlock.Locker) error { return lk.Close(context.Background()) }},
		"too late": {5 * time.Second, func(lk *redlock.Locker) error {
			ctx, cancel := context.WithCancel(context.Background())
			cancel()
			return lk.Close(ctx)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, s := locktest.New(t, 3, nil)
				won := make(chan struct{})
				lk := s.Open(t, &redlock.Options{Observer: func(e redlock.Event) {
					if e.Kind == redlock.EventAcquired {
						close(won)
						time.Sleep(c.returns)
					}
				}})
				go func() {
					<-won
					_ = c.close(lk)
				}()
				l, err := lk.Acquire(t.Context(), "x", nil)
				if l != nil || !errors.Is(err, redlock.ErrClosed) {
					t.Fatalf("Acquire returned %v, %v, want no lease and ErrClosed", l, err)
				}
				synctest.Wait()
				if n := stored(s, "x"); n > 0 && (name == "soon" || !redlock.MayBeHeld(err)) {
					t.Errorf("%d nodes keep it; may be held: %v", n, redlock.MayBeHeld(err))
				}
			})
		})
	}
}

func TestCloseIsBoundedByItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		for i := range 2000 {
			acquire(t, lk, fmt.Sprint("n", i), nil)
		}
		for _, n := range s.Nodes {
			n.Freeze()
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		start := time.Now()
		_ = lk.Close(ctx)
		if took := time.Since(start); took > 2*time.Second {
			t.Errorf("Close with a ctx of 1 s took %v", took)
		}
		for _, n := range s.Nodes {
			n.Thaw()
		}
	})
}

func TestCloseWaitsForBodiesAndReleases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		for i := range 100 {
			l := acquire(t, lk, fmt.Sprint(i), nil)
			context.AfterFunc(l.Context(), func() { _ = l.Release(t.Context()) })
		}
		var wg sync.WaitGroup
		started := make(chan struct{})
		wg.Go(func() {
			err := lk.Do(context.Background(), "body", nil, func(ctx context.Context, l *redlock.Lease) error {
				close(started)
				<-ctx.Done()
				if !errors.Is(context.Cause(ctx), redlock.ErrClosed) {
					t.Errorf("body ended with %v", context.Cause(ctx))
				}
				time.Sleep(25 * time.Second) // longer than the TTL: still renewed
				if stored(s, "body") != 3 {
					t.Error("the lease was released under its body")
				}
				return nil
			})
			if err != nil {
				t.Errorf("Do: %v", err)
			}
		})
		<-started
		wg.Go(func() {
			time.Sleep(time.Second)
			if _, err := lk.Acquire(context.Background(), "late", nil); !errors.Is(err, redlock.ErrClosed) {
				t.Errorf("Acquire while closing: got %v, want ErrClosed", err)
			}
		})
		if err := lk.Close(t.Context()); err != nil {
			t.Errorf("Close: %v", err)
		}
		wg.Wait()
		for _, name := range []string{"0", "57", "99", "body"} {
			if got := stored(s, name); got != 0 {
				t.Errorf("%d nodes still store %q", got, name)
			}
		}
	})
}

func TestCloseThatRunsOutOfTimeReleasesNothingUnderABody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		stop := make(chan struct{})
		var wg sync.WaitGroup
		started := make(chan struct{})
		wg.Go(func() {
			_ = lk.Do(context.Background(), "x", nil, func(context.Context, *redlock.Lease) error {
				close(started)
				<-stop // ignores its context
				return nil
			})
		})
		<-started
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if err := lk.Close(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Close: got %v, want context.DeadlineExceeded", err)
		}
		if got := stored(s, "x"); got != 3 {
			t.Errorf("%d nodes store the lease of a running body, want 3", got)
		}
		close(stop)
		wg.Wait()
	})
}

// Close does not wait for a call that begins after it, so that call must take nothing.
// Faults: F92.
func TestACallAfterCloseTakesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var acquired atomic.Int64
		lk, _ := locktest.New(t, 1, &redlock.Options{Observer: func(e redlock.Event) {
			if e.Kind == redlock.EventAcquired {
				acquired.Add(1)
			}
		}})
		holder, err := lk.Acquire(t.Context(), "keeps Close waiting", nil)
		if err != nil {
			t.Fatal(err)
		}
		go lk.Close(t.Context())
		synctest.Wait()
		if _, err := lk.Acquire(t.Context(), "x", nil); !errors.Is(err, redlock.ErrClosed) || acquired.Load() != 1 {
			t.Errorf("got %v after %d leases, want ErrClosed and only the first lease", err, acquired.Load())
		}
		_ = holder.Release(t.Context())
	})
}

func TestCloseAfterASignalLetsFunctionsReturn(t *testing.T) {
	forEachRunner(t, func(t *testing.T, run runner) {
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

func TestCloseReleasesNothingItself(t *testing.T) {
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
		wantLocks(t, s, "around stuck", "plain", "stuck", "under stuck")
	})
}

func TestCloseWaitsForTheHolderOfALease(t *testing.T) {
	const never = time.Hour
	for name, c := range map[string]struct {
		timeout time.Duration // 0 for none
		works   time.Duration // after the context has ended
		returns time.Duration
		want    error
	}{
		"a brief step":                    {time.Nanosecond, 500 * time.Millisecond, 500 * time.Millisecond, nil},
		"several TTLs":                    {time.Minute, 40 * time.Second, 40 * time.Second, nil},
		"too long":                        {3 * time.Second, never, 3 * time.Second, context.DeadlineExceeded},
		"without a deadline":              {0, 5 * time.Second, 5 * time.Second, nil},
		"never released without deadline": {0, never, 10 * time.Second, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log := &testaid.Buffer{}
				lk, s := locktest.New(t, 1, &redlock.Options{Logger: slog.New(slog.NewTextHandler(log, nil))})
				l := acquire(t, lk, "x", nil)
				began := time.Now()
				time.AfterFunc(c.works, func() { _ = l.Release(t.Context()) })
				var rival sync.WaitGroup
				defer rival.Wait()
				rival.Go(func() {
					_, err := s.Open(t, nil).Acquire(t.Context(), "x", nil)
					if took := time.Since(began); err != nil || c.works != never && took != c.works || c.works == never && time.Now().Before(l.Deadline()) {
						t.Errorf("the next holder got %v after %v", err, took)
					}
				})
				ctx := t.Context()
				if c.timeout != 0 {
					var cancel func()
					ctx, cancel = context.WithTimeout(ctx, c.timeout)
					defer cancel()
				}
				if err := lk.Close(ctx); !errors.Is(err, c.want) || time.Since(began) != c.returns {
					t.Errorf("Close returned %v after %v, want %v after %v", err, time.Since(began), c.want, c.returns)
				}
				isEnded(t, l, redlock.ErrClosed)
				if warned := strings.Contains(log.String(), "a lease was not released"); warned != (c.works == never) {
					t.Errorf("the log has %q", log)
				}
				if warned := strings.Contains(log.String(), "still waiting for leases"); warned != (c.returns > 10*time.Second) {
					t.Errorf("the log has %q", log)
				}
			})
		})
	}
}

func TestMaxHoldAppliesWhileCloseWaits(t *testing.T) {
	o := &redlock.AcquireOptions{MaxHold: 5 * time.Second}
	for _, isSet := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			lk, _ := locktest.New(t, 1, nil)
			if isSet {
				acquireAll(t, lk, o, "x", "y")
			} else {
				acquire(t, lk, "x", o)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			began := time.Now()
			if err := lk.Close(ctx); err != nil || time.Since(began) > o.MaxHold+lk.TTL() {
				t.Errorf("a set: %v; Close returned %v after %v", isSet, err, time.Since(began))
			}
		})
	}
}

func TestAHolderCanExtendWhileCloseWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 1, nil)
		o := &redlock.AcquireOptions{NoRenew: true}
		l, set := acquire(t, lk, "x", o), acquireAll(t, lk, o, "y", "z")
		go lk.Close(t.Context())
		time.Sleep(time.Second)
		ctx := t.Context()
		if err := errors.Join(l.Extend(ctx), set.Extend(ctx), l.Release(ctx), set.Release(ctx)); err != nil {
			t.Error(err)
		}
	})
}
