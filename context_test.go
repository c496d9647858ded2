package redlock_test

import (
	"context"
	"errors"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/engine"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/quorum"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/locktest"
)

// starvedBackend never reports a loss, like an engine whose goroutines get no processor.
type starvedBackend struct{ engine.Backend }

func (b starvedBackend) Acquire(ctx context.Context, r contract.Request) (contract.Lease, error) {
	r.Lost = nil
	return b.Backend.Acquire(ctx, r)
}

func newStarvedLocker(t *testing.T) (*redlock.Locker, *memnode.Node) {
	node := memnode.New("n")
	b, err := quorum.New([]quorum.Node{node.Client()}, &quorum.Config{BestEffort: true, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	lk, err := hidden.NewLocker(starvedBackend{b}, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		node.Thaw()
		_ = lk.Close(t.Context())
	})
	return lk, node
}

// askContext has the ways in which work finds out whether its context has ended.
var askContext = map[string]func(context.Context) bool{
	"Err":   func(ctx context.Context) bool { return ctx.Err() != nil },
	"Cause": func(ctx context.Context) bool { return context.Cause(ctx) != nil },
	"Done": func(ctx context.Context) bool {
		select {
		case <-ctx.Done():
			return true
		default:
			return false
		}
	},
}

func TestTheContextOfAFunctionChecksTheDeadlineItself(t *testing.T) {
	for how, hasEnded := range askContext {
		forEachRunner(t, func(t *testing.T, run runner) {
			lk, node := newStarvedLocker(t)
			ctx, leave := context.WithCancel(t.Context())
			defer leave()
			_ = run(ctx, lk, func(ctx context.Context, _ *redlock.Lease) error {
				defer leave()
				derived, cancel := context.WithCancel(ctx)
				defer cancel()
				node.Freeze()
				time.Sleep(lk.TTL())
				if !hasEnded(ctx) || !errors.Is(context.Cause(derived), redlock.ErrLost) {
					t.Errorf("%s: after the TTL, the cause is %v", how, context.Cause(derived))
				}
				return nil
			})
		})
	}
}

func TestTheContextOfALeaseEndsExactlyAtItsDeadline(t *testing.T) {
	type held interface {
		Context() context.Context
		Deadline() time.Time
	}
	for kind, acquire := range map[string]func(context.Context, *redlock.Locker) (held, error){
		"lease": func(ctx context.Context, lk *redlock.Locker) (held, error) { return lk.Acquire(ctx, "x", nil) },
		"set":   func(ctx context.Context, lk *redlock.Locker) (held, error) { return lk.AcquireAll(ctx, accounts, nil) },
	} {
		for how, hasEnded := range askContext {
			synctest.Test(t, func(t *testing.T) {
				lk, node := newStarvedLocker(t)
				h, err := acquire(t.Context(), lk)
				if err != nil {
					t.Fatal(err)
				}
				time.Sleep(3 * lk.TTL())
				node.Freeze()
				time.Sleep(time.Until(h.Deadline()) - time.Nanosecond)
				early := hasEnded(h.Context())
				time.Sleep(time.Nanosecond)
				if early || !hasEnded(h.Context()) {
					t.Errorf("%s of a %s: ended early: %v; at the deadline, the cause is %v", how, kind, early, context.Cause(h.Context()))
				}
			})
		}
	}
}

func TestTheContextOfAnInnerFunctionChecksTheOuterLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := newStarvedLocker(t)
		err := lk.Do(t.Context(), "outer", &redlock.AcquireOptions{NoRenew: true}, func(ctx context.Context, _ *redlock.Lease) error {
			ctx, cancel := context.WithTimeout(ctx, time.Hour)
			defer cancel()
			return lk.Do(ctx, "inner", nil, func(ctx context.Context, _ *redlock.Lease) error {
				time.Sleep(lk.TTL())
				if ctx.Err() == nil {
					t.Error("the inner context has outlasted the outer lease")
				}
				return nil
			})
		})
		if !errors.Is(err, redlock.ErrLost) {
			t.Errorf("Do returned %v, want ErrLost", err)
		}
	})
}

// Each busy goroutine keeps the processor for 10 ms, so a timer's goroutine waits for seconds.
func TestABusyHolderSeesItsLoss(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	lk, _ := locktest.New(t, 1, nil)
	var late atomic.Int32
	err := lk.Do(t.Context(), "x", &redlock.AcquireOptions{TTL: time.Second, NoRenew: true}, func(ctx context.Context, l *redlock.Lease) error {
		deadline := l.Deadline()
		var workers sync.WaitGroup
		for range 500 {
			workers.Go(func() {
				for now := time.Now(); ctx.Err() == nil; now = time.Now() {
					if now.After(deadline) {
						late.Add(1)
						return
					}
				}
			})
		}
		workers.Wait()
		return nil
	})
	if late.Load() > 0 || !errors.Is(err, redlock.ErrLost) {
		t.Errorf("%d goroutines found the context alive after the deadline, and Do returned %v", late.Load(), err)
	}
}

func BenchmarkContextErr(b *testing.B) {
	lk, _ := locktest.New(b, 1, nil)
	_ = lk.Do(b.Context(), "x", nil, func(ctx context.Context, _ *redlock.Lease) error {
		for b.Loop() {
			if err := ctx.Err(); err != nil {
				b.Fatal(err)
			}
		}
		return nil
	})
}

func TestASecondDoKeepsTheFirstContextConnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 1, nil)
		_ = lk.Do(t.Context(), "x", nil, func(ctx context.Context, l *redlock.Lease) error {
			if err := l.Do(ctx, noWork); err != nil || !errors.Is(context.Cause(ctx), redlock.ErrReleased) {
				t.Errorf("the inner Do returned %v, and the outer context's cause is %v", err, context.Cause(ctx))
			}
			return nil
		})
	})
}
