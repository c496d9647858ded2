//go:build unix

package recipes

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/once"
	"example.com/redlock/test/internal/fixture"
)

// dyingTTL is the TTL of a worker that is cut off. Until then its lease must outlast the stalls of a busy machine.
const dyingTTL = 8 * time.Second

// The first worker's process is cut off, the second worker fails, and the third makes the result for all other callers.
func TestOnceOutlastsADeadWorkerAndAFailure(t *testing.T) {
	onEachStore(t, func(t *testing.T, connect connectFunc) {
		const lockers, callersEach = 5, 20
		ctx, cancel := context.WithTimeout(t.Context(), 2*fixture.Patience)
		defer cancel()
		var exists atomic.Bool
		var looks, runs, working, failures atomic.Int64
		done := func(context.Context) (bool, error) {
			looks.Add(1)
			return exists.Load(), nil
		}
		var calls sync.WaitGroup
		defer calls.Wait()

		dying, network := connect()
		var first atomic.Pointer[redlock.Lease]
		calls.Go(func() {
			ran, err := once.Do(ctx, dying, "page", &once.Options{TTL: dyingTTL}, done, func(ctx context.Context, l *redlock.Lease) error {
				first.Store(l)
				<-ctx.Done()
				return ctx.Err()
			})
			if !ran || !errors.Is(err, redlock.ErrLost) {
				t.Errorf("the worker that was cut off got %v, %v", ran, err)
			}
		})
		await.True(t, fixture.Patience, "the first worker has begun", func() bool { return first.Load() != nil })

		failed := errors.New("failed")
		work := func(context.Context, *redlock.Lease) error {
			if working.Add(1) > 1 || time.Now().Before(first.Load().Deadline()) {
				t.Error("two callers work at once")
			}
			defer working.Add(-1)
			<-time.After(100 * time.Millisecond)
			if runs.Add(1) == 1 {
				return failed
			}
			exists.Store(true)
			return nil
		}
		for i := range lockers {
			lk, _ := connect()
			for range callersEach {
				calls.Go(func() {
					o := &once.Options{Wait: time.Duration(i%2) * time.Minute}
					if ran, err := once.Do(ctx, lk, "page", o, done, work); ran && err == failed {
						failures.Add(1)
					} else if err != nil || !exists.Load() {
						t.Errorf("a caller got %v, %v, and the result exists: %v", ran, err, exists.Load())
					}
				})
			}
		}
		await.True(t, fixture.Patience, "all callers have arrived", func() bool { return looks.Load() >= 2+lockers*callersEach })
		network.SetMode(faultproxy.ToServer, faultproxy.Swallow)
		calls.Wait()
		network.SetMode(faultproxy.ToServer, faultproxy.Pass)
		network.Cut()
		if runs.Load() != 2 || failures.Load() != 1 {
			t.Errorf("after the first worker, the work has run %d times and %d calls have failed", runs.Load(), failures.Load())
		}
	})
}

// The first load's process is cut off, the second load fails, and the third outlasts callers that hang up.
func TestGetOutlastsADeadWorkerAndAFailure(t *testing.T) {
	onEachStore(t, func(t *testing.T, connect connectFunc) {
		const lockers, callersEach = 5, 20
		ctx, cancel := context.WithTimeout(t.Context(), 2*fixture.Patience)
		defer cancel()
		var cached, looks, loads, failures atomic.Int64
		look := func(context.Context) (int64, bool, error) {
			looks.Add(1)
			value := cached.Load()
			return value, value != 0, nil
		}
		var calls sync.WaitGroup
		defer calls.Wait()

		dying, network := connect()
		var first atomic.Pointer[redlock.Lease]
		calls.Go(func() {
			_, err := once.Get(ctx, dying, "page", &once.Options{TTL: dyingTTL}, look, func(ctx context.Context, l *redlock.Lease) (int64, error) {
				first.Store(l)
				<-ctx.Done()
				return 0, ctx.Err()
			})
			if !errors.Is(err, redlock.ErrLost) {
				t.Errorf("the caller that was cut off got %v", err)
			}
		})
		await.True(t, fixture.Patience, "the first load has begun", func() bool { return first.Load() != nil })

		failed := errors.New("failed")
		impatient, hangUp := context.WithCancel(ctx)
		defer hangUp()
		load := func(ctx context.Context, _ *redlock.Lease) (int64, error) {
			if time.Now().Before(first.Load().Deadline()) {
				t.Error("two loads run at once")
			}
			hangUp()
			<-time.After(100 * time.Millisecond)
			if loads.Add(1) == 1 {
				return 0, failed
			}
			cached.Store(42)
			return 42, ctx.Err()
		}
		for range lockers {
			lk, _ := connect()
			before := looks.Load()
			calls.Go(func() {
				if _, err := once.Get(impatient, lk, "page", nil, look, load); !errors.Is(err, context.Canceled) {
					t.Errorf("a caller that hung up got %v", err)
				}
			})
			await.True(t, fixture.Patience, "the impatient caller has arrived", func() bool { return looks.Load() > before })
			for range callersEach {
				calls.Go(func() {
					if value, err := once.Get(ctx, lk, "page", nil, look, load); err == failed {
						failures.Add(1)
					} else if value != 42 || err != nil {
						t.Errorf("a caller got %d, %v", value, err)
					}
				})
			}
			await.True(t, fixture.Patience, "the others have arrived", func() bool { return looks.Load() > before+callersEach })
		}
		network.SetMode(faultproxy.ToServer, faultproxy.Swallow)
		calls.Wait()
		network.SetMode(faultproxy.ToServer, faultproxy.Pass)
		network.Cut()
		if loads.Load() != 2 || failures.Load() != callersEach {
			t.Errorf("after the first load, %d more have run and %d calls have failed", loads.Load(), failures.Load())
		}
	})
}

func TestResumeKeepsALongerExpiry(t *testing.T) {
	onEachStore(t, func(t *testing.T, connect connectFunc) {
		const long, short = 30 * time.Second, 10 * time.Second
		lk, _ := connect()
		lease, err := lk.Acquire(t.Context(), "job", &redlock.AcquireOptions{TTL: long})
		fixture.Must(t, err)
		handle, err := lease.Handle()
		if errors.Is(err, redlock.ErrUnsupported) {
			return // ZooKeeper has no handles
		}
		fixture.Must(t, err)
		lease, err = lk.Resume(t.Context(), handle, &redlock.AcquireOptions{TTL: short})
		fixture.Must(t, err)
		fixture.Must(t, lease.Extend(t.Context()))
		if status, err := lk.Inspect(t.Context(), "job"); err != nil || status.Remaining <= 2*short {
			t.Errorf("the lease lasts for %v: %v", status.Remaining, err)
		}
	})
}
