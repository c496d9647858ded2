package redlock_test

// These tests state how long calls take beside faulty nodes. test/integration has the same faults on
// real servers, where only outcomes and order can be checked.

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/quorum"
	"example.com/redlock/locktest"
)

// wantDuration fails unless f succeeds, and takes exactly want on the fake clock.
func wantDuration(t *testing.T, what string, want time.Duration, f func() error) {
	t.Helper()
	began := time.Now()
	if err := f(); err != nil || time.Since(began) != want {
		t.Errorf("%s: %v after %v, want success after %v", what, err, time.Since(began), want)
	}
}

// missingError reports that err is not the expected error, and is nil otherwise.
func missingError(expected, err error) error {
	if errors.Is(err, expected) {
		return nil
	}
	return errors.Join(errors.New("missing: "+expected.Error()), err)
}

// Only the first lease of a client may wait for a silent node, which it has not met yet.
// Faults: B57.
func TestAFaultyMinorityCostsNoTime(t *testing.T) {
	const nodeTimeout = 50 * time.Millisecond // the default for the default TTL
	for name, inject := range map[string]func(locktest.Node){
		"frozen":       locktest.Node.Freeze,
		"down":         func(n locktest.Node) { n.Down(true) },
		"replies lost": func(n locktest.Node) { n.DropReplies(true) },
		"restarted":    func(n locktest.Node) { n.Restart(false) },
		"promoted":     locktest.Node.Promote,
	} {
		synctest.Test(t, func(t *testing.T) {
			first, s := locktest.New(t, 5, nil)
			for _, n := range s.Nodes[3:] {
				inject(n)
				defer n.Restart(true)
			}
			for _, lk := range []*redlock.Locker{first, s.Open(t, nil)} {
				began := time.Now()
				free(t, acquire(t, lk, "x", nil))
				if took := time.Since(began); took > nodeTimeout {
					t.Errorf("%s: the first lease took %v", name, took)
				}
				for range 10 {
					wantDuration(t, name, 0, func() error {
						return lk.Do(t.Context(), "x", nil, func(ctx context.Context, l *redlock.Lease) error { return l.Extend(ctx) })
					})
					time.Sleep(300 * time.Millisecond)
				}
			}
		})
	}
}

// Faults: B58, B64.
func TestCallsEndWithTheirContext(t *testing.T) {
	const deadline = 50 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 1, &redlock.Options{NodeTimeout: 5 * time.Second, TTL: 30 * time.Second})
		held := acquire(t, lk, "held", nil)
		handle, err := acquire(t, lk, "moved", nil).Handle()
		if err != nil {
			t.Fatal(err)
		}
		s.Nodes[0].Freeze()
		defer s.Nodes[0].Thaw()
		for name, call := range map[string]func(context.Context) error{
			"acquire": func(ctx context.Context) error { _, err := lk.Acquire(ctx, "x", nil); return err },
			"try":     func(ctx context.Context) error { _, err := lk.TryAcquire(ctx, "x", nil); return err },
			"do":      func(ctx context.Context) error { return lk.Do(ctx, "x", nil, noWork) },
			"extend":  held.Extend,
			"inspect": func(ctx context.Context) error { _, err := lk.Inspect(ctx, "x"); return err },
			"resume":  func(ctx context.Context) error { _, err := lk.Resume(ctx, handle, nil); return err },
			"doctor":  func(ctx context.Context) error { _, err := lk.Doctor(ctx); return err },
		} {
			ctx, cancel := context.WithTimeout(t.Context(), deadline)
			wantDuration(t, name, deadline, func() error { return missingError(context.DeadlineExceeded, call(ctx)) })
			cancel()
		}
	})
}

func TestCancellingEndsABackoffAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 1, nil)
		acquire(t, s.Open(t, nil), "x", nil)
		for after := time.Millisecond; after < 10*time.Second; after *= 2 {
			ctx, cancel := context.WithCancel(t.Context())
			time.AfterFunc(after, cancel)
			wantDuration(t, "a cancelled wait", after, func() error {
				_, err := lk.Acquire(ctx, "x", nil)
				return errors.Join(missingError(context.Canceled, err), missingError(redlock.ErrHeld, err))
			})
		}
	})
}

func TestAReleaseWithoutAQuorumIsBounded(t *testing.T) {
	const timeout, linger = 300 * time.Millisecond, 500 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 5, &redlock.Options{NodeTimeout: timeout})
		l := acquire(t, lk, "x", nil)
		synctest.Wait()
		for _, n := range s.Nodes[2:] {
			n.Freeze()
			defer n.Thaw()
		}
		wantDuration(t, "release", timeout+linger, func() error { return missingError(redlock.ErrNoQuorum, l.Release(t.Context())) })
	})
}

// The first waiter passes its lease on by a handle. The place that it had does not delay the second.
func TestAMovedLeaseDelaysNoWaiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		other := s.Open(t, nil)
		held := acquire(t, other, "x", nil)
		served := make(chan *redlock.Lease)
		for range 2 {
			go func() { served <- acquire(t, lk, "x", nil) }()
			time.Sleep(100 * time.Millisecond)
		}
		wantDuration(t, "both handovers", 0, func() error {
			released := held.Release(t.Context())
			handle, err := (<-served).Handle()
			if err != nil {
				return err
			}
			moved, err := other.Resume(t.Context(), handle, nil)
			if err != nil {
				return err
			}
			return errors.Join(released, moved.Release(t.Context()), (<-served).Release(t.Context()))
		})
	})
}

// A waiter that spins would also keep the fake clock from advancing.
// Faults: B70.
func TestWaitersDoNotFloodTheNodes(t *testing.T) {
	const waiters, seconds, perSecond = 50, 10, 2
	synctest.Test(t, func(t *testing.T) {
		holder, s := locktest.New(t, 1, nil)
		acquire(t, holder, "x", nil)
		var requests atomic.Int64
		counted := s.Nodes[0].(*memnode.Node).Client().On(memnode.Any, func(r memnode.Request) {
			requests.Add(1)
			r.Pass()
		})
		b, err := quorum.New([]quorum.Node{counted}, &quorum.Config{Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		lk, err := hidden.NewLocker(b, nil)
		if err != nil {
			t.Fatal(err)
		}
		var waiting sync.WaitGroup
		for range waiters {
			waiting.Go(func() { _, _ = lk.Acquire(t.Context(), "x", nil) })
			time.Sleep(time.Second / waiters)
		}
		requests.Store(0)
		time.Sleep(seconds * time.Second)
		if got := requests.Load(); got == 0 || got > waiters*seconds*perSecond {
			t.Errorf("%d waiters have sent %d requests in %d s", waiters, got, seconds)
		}
		if err := lk.Close(t.Context()); err != nil {
			t.Error(err)
		}
		waiting.Wait()
	})
}
