package interop

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidislock"

	"example.com/redlock"
)

// These tests check what docs/migrating.md says about rueidislock.

type workFunc = func(context.Context) error

func beforeThePort(ctx context.Context, locker rueidislock.Locker, work workFunc) error {
	ctx, cancel, err := locker.WithContext(ctx, "invoice")
	if err != nil {
		return err
	}
	defer cancel()
	return work(ctx)
}

func afterThePort(ctx context.Context, lk *redlock.Locker, work workFunc) error {
	return lk.Do(ctx, "invoice", nil, func(ctx context.Context, _ *redlock.Lease) error {
		return work(ctx) // ctx has the caller's deadline, and also ends if the lock is lost
	})
}

func openRueidislock(t *testing.T, rs *redisServers) rueidislock.Locker {
	t.Helper()
	locker, err := rueidislock.NewLocker(rueidislock.LockerOption{
		ClientOption: rueidis.ClientOption{InitAddress: rs.addrs()},
		// The defaults give up on a busy machine.
		KeyValidity: longTTL, TryNextAfter: patience,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(locker.Close)
	return locker
}

func TestThePortFromRueidislockKeepsTheCallersDeadline(t *testing.T) {
	t.Parallel()
	rs := start(t, 1)
	locker, lk := openRueidislock(t, rs), openBestEffort(t, rs, false)
	for _, c := range []struct {
		name  string
		run   func(context.Context, workFunc) error
		keeps bool
	}{
		{"WithContext", func(ctx context.Context, work workFunc) error { return beforeThePort(ctx, locker, work) }, true},
		{"Do", func(ctx context.Context, work workFunc) error { return afterThePort(ctx, lk, work) }, true},
		{"Lease.Context", func(ctx context.Context, work workFunc) error {
			l, err := lk.Acquire(ctx, "invoice", nil)
			if err != nil {
				return err
			}
			return errors.Join(work(l.Context()), l.Release(ctx))
		}, false},
	} {
		deadline := time.Now().Add(patience)
		caller, cancel := context.WithDeadline(t.Context(), deadline)
		err := c.run(caller, func(ctx context.Context) error {
			if got, _ := ctx.Deadline(); got.Equal(deadline) != c.keeps {
				t.Errorf("%s: the work has the deadline %v and the caller %v, want them equal: %t", c.name, got, deadline, c.keeps)
			}
			cancel()
			if ended := ctx.Err() != nil; ended != c.keeps {
				t.Errorf("%s: the work's context ended with the caller's: %t, want %t", c.name, ended, c.keeps)
			}
			return nil
		})
		cancel()
		if err != nil {
			t.Errorf("%s returned %v, want nil", c.name, err)
		}
	}
}

func TestRueidislockIsNotExcludedEvenByPlainKeys(t *testing.T) {
	t.Parallel()
	rs := start(t, 1)
	err := beforeThePort(t.Context(), openRueidislock(t, rs), func(context.Context) error {
		if rs.do(0, "GET", "rueidislock:0:invoice") == nil {
			t.Error("rueidislock does not hold the key that the manual names")
		}
		for _, plainKeys := range []bool{false, true} {
			mustRelease(t, mustTry(t, &ourClient{openBestEffort(t, rs, plainKeys)}, "invoice", longTTL))
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}

func TestADeployThatTakesOurLockAndRueidislocks(t *testing.T) {
	t.Parallel()
	rs := start(t, 1)
	before, after := openRueidislock(t, rs), openBestEffort(t, rs, false)
	err := afterThePort(t.Context(), openBestEffort(t, rs, false), func(ctx context.Context) error {
		return beforeThePort(ctx, openRueidislock(t, rs), func(context.Context) error {
			if _, _, err := before.TryWithContext(t.Context(), "invoice"); !errors.Is(err, rueidislock.ErrNotLocked) {
				t.Errorf("the old version got %v, want ErrNotLocked", err)
			}
			if _, err := after.TryAcquire(t.Context(), "invoice", nil); !errors.Is(err, redlock.ErrHeld) {
				t.Errorf("the final version got %v, want ErrHeld", err)
			}
			return nil
		})
	})
	if err != nil {
		t.Error(err)
	}
}

func TestBreakAndDoReplaceForceWithContext(t *testing.T) {
	t.Parallel()
	rs := start(t, 1)
	holder, lk := openBestEffort(t, rs, false), openBestEffort(t, rs, false)
	old, err := holder.Acquire(t.Context(), "invoice", &redlock.AcquireOptions{TTL: 2 * shortTTL})
	if err != nil {
		t.Fatal(err)
	}
	defer old.Release(t.Context())
	if err := lk.Break(t.Context(), "invoice", nil); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	err = afterThePort(ctx, lk, func(context.Context) error { return context.Cause(old.Context()) })
	if !errors.Is(err, redlock.ErrLost) {
		t.Errorf("when the new holder began, the old lease had ended with %v, want ErrLost", err)
	}
}
