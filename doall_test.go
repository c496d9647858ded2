package redlock_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/locktest"
)

var accounts = []string{"a", "b", "c"}

func TestDoAllReleasesHoweverTheFunctionEnds(t *testing.T) {
	declined := errors.New("declined")
	for name, c := range map[string]struct {
		o    redlock.AcquireOptions
		body func(context.Context, *redlock.Leases) error
		want error
	}{
		"success":  {body: func(context.Context, *redlock.Leases) error { return nil }},
		"error":    {body: func(context.Context, *redlock.Leases) error { return declined }, want: declined},
		"panic":    {body: func(context.Context, *redlock.Leases) error { panic(declined) }, want: declined},
		"Release":  {body: func(ctx context.Context, s *redlock.Leases) error { return s.Release(ctx) }},
		"deadline": {body: causeOfEnd, want: context.DeadlineExceeded},
		"MaxHold":  {o: redlock.AcquireOptions{MaxHold: time.Second}, body: causeOfEnd, want: redlock.ErrMaxHold},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lk, s := locktest.New(t, 1, nil)
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				var got any
				func() {
					defer func() {
						if value := recover(); value != nil {
							got = value
						}
					}()
					got = lk.DoAll(ctx, accounts, &c.o, func(ctx context.Context, set *redlock.Leases) error {
						wantLocks(t, s, accounts...)
						if _, err := lk.Acquire(ctx, "b", nil); !errors.Is(err, redlock.ErrNested) {
							t.Errorf("a nested call got %v", err)
						}
						return c.body(ctx, set)
					})
				}()
				if got != c.want {
					t.Errorf("got %v, want %v", got, c.want)
				}
				wantLocks(t, s)
			})
		})
	}
}

func causeOfEnd(ctx context.Context, _ *redlock.Leases) error {
	<-ctx.Done()
	return context.Cause(ctx)
}

func TestDoAllReportsTheLossOfAnyLock(t *testing.T) {
	for _, lost := range accounts {
		for _, noticed := range []bool{true, false} {
			synctest.Test(t, func(t *testing.T) {
				lk, s := locktest.New(t, 1, nil)
				err := lk.DoAll(t.Context(), accounts, nil, func(ctx context.Context, set *redlock.Leases) error {
					if err := s.Open(t, nil).Break(ctx, lost, &redlock.BreakOptions{Now: true}); err != nil {
						t.Fatal(err)
					}
					if noticed && (set.Extend(ctx) == nil || !errors.Is(context.Cause(ctx), redlock.ErrLost)) {
						t.Errorf("after the loss of %s, the context says %v", lost, context.Cause(ctx))
					}
					return nil
				})
				if errors.Is(err, redlock.ErrLost) != noticed || noticed && !strings.Contains(err.Error(), `"`+lost+`"`) {
					t.Errorf("after the loss of %s, got %v", lost, err)
				}
				wantLocks(t, s)
			})
		}
	}
}

func TestDoAllWarnsOnceOfUnconfirmedReleases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &testaid.Buffer{}
		lk, s := locktest.New(t, 1, &redlock.Options{Logger: slog.New(slog.NewTextHandler(log, nil))})
		defer s.Nodes[0].Thaw()
		err := lk.DoAll(t.Context(), accounts, nil, func(context.Context, *redlock.Leases) error {
			s.Nodes[0].Freeze()
			return nil
		})
		synctest.Wait() // the Locker logs in the background
		if err != nil || strings.Count(log.String(), "release was not confirmed") != 1 {
			t.Errorf("got %v; the log has %q", err, log)
		}
	})
}

func TestCloseReleasesNoLockOfASetWhoseFunctionStillRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 1, nil)
		free := make(chan struct{})
		defer close(free)
		go lk.DoAll(t.Context(), accounts, nil, func(ctx context.Context, set *redlock.Leases) error {
			if err := causeOfEnd(ctx, set); !errors.Is(err, redlock.ErrClosed) {
				t.Errorf("the context says %v", err)
			}
			<-free
			return nil
		})
		time.Sleep(100 * time.Millisecond)
		if err := lk.Close(endedContext()); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v", err)
		}
		wantLocks(t, s, accounts...)
	})
}
