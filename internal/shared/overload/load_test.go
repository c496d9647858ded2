package overload_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/memstore"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/semaphore"
)

// request does some work under the lock, unless ctx ends first.
type request func(ctx context.Context, lk *redlock.Locker) error

// workFor stands for work that takes d, and stops when ctx ends.
func workFor(ctx context.Context, d time.Duration) error { return memstore.Delay(ctx, d) }

func withDo(ctx context.Context, lk *redlock.Locker) error {
	return lk.Do(ctx, hot, nil, func(ctx context.Context, _ *redlock.Lease) error { return workFor(ctx, work) })
}

func withAcquire(ctx context.Context, lk *redlock.Locker) error {
	l, err := lk.Acquire(ctx, hot, nil)
	if err != nil {
		return err
	}
	defer l.Release(ctx)
	return workFor(ctx, work)
}

// withHangUp is a handler that sees the timeout of its client only as a cancellation.
func withHangUp(handle request) request {
	return func(client context.Context, lk *redlock.Locker) error {
		ctx, cancel := context.WithTimeout(context.Background(), 10*timeout)
		defer cancel()
		defer context.AfterFunc(client, cancel)()
		if err := handle(ctx, lk); !errors.Is(err, context.Canceled) {
			return err
		}
		return client.Err()
	}
}

func withDetachedRelease(ctx context.Context, lk *redlock.Locker) error {
	l, err := lk.Acquire(ctx, hot, nil)
	if err != nil {
		return err
	}
	defer l.Release(context.WithoutCancel(ctx))
	return workFor(ctx, work)
}

func withWait(ctx context.Context, lk *redlock.Locker) error {
	o := &redlock.AcquireOptions{Wait: timeout * 3 / 4}
	return lk.Do(ctx, hot, o, func(ctx context.Context, _ *redlock.Lease) error { return workFor(ctx, work) })
}

func withSet(ctx context.Context, lk *redlock.Locker) error {
	set, err := lk.AcquireAll(ctx, []string{fmt.Sprintf("cart/%p", ctx), hot}, nil)
	if err != nil {
		return err
	}
	defer set.Release(ctx)
	return workFor(ctx, work)
}

// withSemaphore has the same capacity as the lock, because the work grows with the slots.
func withSemaphore(slots int) request {
	return func(ctx context.Context, lk *redlock.Locker) error {
		s, err := semaphore.New(lk, hot, slots)
		if err != nil {
			return err
		}
		return s.Do(ctx, nil, func(ctx context.Context, _ *semaphore.Slot) error { return workFor(ctx, time.Duration(slots)*work) })
	}
}

// arrivals is a load of requests with deadlines, which arrive at random Lockers.
type arrivals struct {
	request request
	// load is the rate of arrivals, in multiples of the capacity.
	load    float64
	lockers int
	lasts   time.Duration
}

// run returns the share of the capacity that was used for finished requests, after the first three seconds.
func (a arrivals) run(f *fixture) float64 {
	const settle = 3 * time.Second
	lockers := f.lockers(a.lockers)
	random := rand.New(rand.NewPCG(1, 2))
	var finished atomic.Int64
	var requests sync.WaitGroup
	for began := time.Now(); time.Since(began) < settle+a.lasts; {
		pass(time.Duration(random.ExpFloat64() / (a.load * capacity) * float64(time.Second)))
		lk := lockers[random.IntN(len(lockers))]
		requests.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), timeout)
			defer cancel()
			if err := a.request(ctx, lk); err != nil {
				f.wantTimeout(err)
			} else if at := time.Since(began); at > settle && at < settle+a.lasts {
				finished.Add(1)
			}
		})
	}
	requests.Wait()
	return float64(finished.Load()) / a.lasts.Seconds() / capacity
}

// wantTimeout demands the error of work that was cancelled, or of a wait that other callers made too long.
func (f *fixture) wantTimeout(err error) {
	if errors.Is(err, redlock.ErrNoQuorum) || !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, redlock.ErrHeld) {
		f.Errorf("a request failed with %v", err)
	}
}

// wantProgress demands that a share of the capacity is used, and that only the busy lock is reported.
func (f *fixture) wantProgress(a arrivals, share float64) {
	f.Helper()
	if got := a.run(f); got < share {
		f.Errorf("with %d Lockers and %v times its capacity, the lock finished %.2f of that, want %.2f", a.lockers, a.load, got, share)
	}
	for _, e := range f.heard(redlock.EventOverloadBegan) {
		if e.Name != hot {
			f.Errorf("the overload of %q was reported", e.Name)
		}
	}
}

func TestAnOverloadedLockKeepsWorking(t *testing.T) {
	testaid.Long(t, "it simulates thousands of calls")
	const lasts = 4 * time.Second
	for name, c := range map[string]struct {
		arrivals
		want float64
	}{
		"twice the capacity":  {arrivals{withDo, 2, 3, lasts}, 0.9},
		"one Locker":          {arrivals{withDo, 5, 1, lasts}, 0.9},
		"ten Lockers":         {arrivals{withDo, 2, 10, lasts}, 0.9},
		"Acquire and Release": {arrivals{withAcquire, 2, 3, lasts}, 0.9},
		"Wait":                {arrivals{withWait, 5, 3, lasts}, 0.9},
		"hang-ups":            {arrivals{withHangUp(withDo), 3, 3, lasts}, 0.9},
		"hang-ups, detached":  {arrivals{withHangUp(withDetachedRelease), 3, 3, 3 * lasts}, 0.85},
		"hang-ups, slots":     {arrivals{withHangUp(withSemaphore(4)), 5, 3, lasts}, 0.8},
		"AcquireAll":          {arrivals{withSet, 5, 3, lasts}, 0.9},
		"one slot":            {arrivals{withSemaphore(1), 2, 3, lasts}, 0.8},
		"four slots":          {arrivals{withSemaphore(4), 5, 3, lasts}, 0.8},
	} {
		t.Run(name, func(t *testing.T) {
			onBothEngines(t, func(f *fixture) { f.wantProgress(c.arrivals, c.want) })
		})
	}
}

// These loads take long to compute, so they run on one engine.
func TestALockKeepsWorkingUnderAHeavyOverload(t *testing.T) {
	testaid.Long(t, "it simulates thousands of calls")
	for _, c := range []struct {
		arrivals
		want float64
	}{{arrivals{withDo, 25, 3, 2 * time.Second}, 0.9}, {arrivals{withDo, 25, 10, 2 * time.Second}, 0.8}, {arrivals{withDo, 5, 30, 4 * time.Second}, 0.7}} {
		onStore(t, newQuorum, func(f *fixture) { f.wantProgress(c.arrivals, c.want) })
	}
}

// The limit rises above what callers use while their misses are rare, so in about one run of twenty a lull ends the
// overload for a moment.
func TestAMildOverloadIsLoggedOnce(t *testing.T) {
	testaid.Long(t, "it simulates thousands of calls")
	onBothEngines(t, func(f *fixture) {
		f.wantProgress(arrivals{withDo, 1.6, 1, 40 * time.Second}, 0.9)
		pass(5 * timeout)
		began := len(f.heard(redlock.EventOverloadBegan))
		if began < 1 || began > 3 {
			f.Errorf("%d overloads have begun, want one to three", began)
		}
		f.wantOverloads(began, began)
		if n := strings.Count(f.log.String(), "callers keep running out of time"); n != 1 {
			f.Errorf("the overload was logged %d times", n)
		}
	})
}

func TestBelowCapacityTheOrderIsUnchanged(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		var arrived, served atomic.Int64
		inOrder := func(ctx context.Context, lk *redlock.Locker) error {
			n := arrived.Add(1)
			return lk.Do(ctx, hot, nil, func(ctx context.Context, _ *redlock.Lease) error {
				// The stores may swap callers that arrive within a round trip.
				if overtook := n - served.Add(1); overtook > 2 {
					f.Errorf("caller %d has overtaken %d others", n, overtook)
				}
				return workFor(ctx, work)
			})
		}
		arrivals{inOrder, 0.75, 3, 20 * time.Second}.run(f)
		if served.Load() != arrived.Load() {
			f.Errorf("%d of %d callers were served", served.Load(), arrived.Load())
		}
		f.wantOverloads(0, 0)
	})
}

func TestACallerWithoutADeadlineIsServedDuringAnOverload(t *testing.T) {
	onBothEngines(t, func(f *fixture) {
		var patient sync.WaitGroup
		patient.Go(func() {
			pass(2 * time.Second)
			for range 3 {
				began := time.Now()
				if err := withDo(f.Context(), f.lk); err != nil || time.Since(began) > timeout+2*work {
					f.Errorf("the call returned %v after %v", err, time.Since(began))
				}
			}
			f.wantOverloads(3, 0)
		})
		arrivals{withDo, 5, 3, time.Second}.run(f)
		patient.Wait()
		pass(5 * timeout)
		f.wantOverloads(3, 3)
		f.wantFair(timeout, f.block())
	})
}

// A fair queue serves these loads in time. Under a low limit some callers starve, and their misses
// must not keep the lock overloaded.
func TestAnOverloadDoesNotSustainItself(t *testing.T) {
	testaid.Long(t, "it simulates thousands of calls")
	const recovery, lasts = 5 * time.Second, 20 * time.Second
	for name, c := range map[string]struct {
		lockers, workers int
		// patient is the number of other workers, which have no deadline.
		patient int
		// other, unless nil, runs beside the workers on the first Locker.
		other func(*fixture)
	}{
		"one Locker":                        {1, 12, 0, nil},
		"three Lockers":                     {3, 4, 0, nil},
		"beside workers without a deadline": {1, 4, 8, nil},
		"beside a caller that keeps missing": {1, 12, 0, func(f *fixture) {
			for range lasts / time.Second {
				_ = withDo(f.within(work), f.lk)
				pass(time.Second)
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			onStore(t, newQuorum, func(f *fixture) {
				time.AfterFunc(3*timeout, f.block())
				began := time.Now()
				var workers sync.WaitGroup
				loop := func(lk *redlock.Locker, newContext func() context.Context) {
					for time.Since(began) < lasts {
						if err := withDo(newContext(), lk); err != nil && time.Since(began) > recovery {
							f.Errorf("a worker still fails: %v", err)
							return
						}
					}
				}
				if c.other != nil {
					workers.Go(func() { c.other(f) })
				}
				for _, lk := range f.lockers(c.lockers) {
					for range c.workers {
						workers.Go(func() { loop(lk, func() context.Context { return f.within(timeout) }) })
					}
				}
				for range c.patient {
					workers.Go(func() { loop(f.rival, f.Context) })
				}
				workers.Wait()
				f.wantOverloads(c.lockers, c.lockers)
			})
		})
	}
}

// These requests need several places in the store's queue, and must get them back after a slow holder.
func TestRequestsBesideWorkersRecover(t *testing.T) {
	for name, worker := range map[string]func(*fixture) error{
		"of the same Locker": func(f *fixture) error { return withDo(f.within(30*time.Second), f.lk) },
		"of another Locker":  func(f *fixture) error { return withDo(f.Context(), f.rival) },
	} {
		t.Run(name, func(t *testing.T) {
			onBothEngines(t, func(f *fixture) {
				const slowHolder, recovery, lasts = 2 * time.Second, 3 * time.Second, 10 * time.Second
				time.AfterFunc(slowHolder, f.block())
				began := time.Now()
				var callers sync.WaitGroup
				defer callers.Wait()
				for range 12 {
					callers.Go(func() {
						for time.Since(began) < lasts {
							_ = worker(f)
						}
					})
				}
				for at := time.Duration(0); at < lasts; at = time.Since(began) {
					callers.Go(func() {
						if err := withDo(f.within(timeout), f.lk); err != nil && at > slowHolder+recovery {
							f.Errorf("a request after %v failed: %v", at, err)
						}
					})
					pass(100 * time.Millisecond)
				}
			})
		})
	}
}

// The rule has no time scale of its own.
func TestALockForLongJobsKeepsWorking(t *testing.T) {
	const scale = 100
	onStore(t, newQuorum, func(f *fixture) {
		var finished atomic.Int64
		var jobs sync.WaitGroup
		const count = 400
		for i := range count { // twice the capacity
			pass(scale * work / 2)
			jobs.Go(func() {
				err := f.lk.Do(f.within(scale*timeout), hot, nil, func(ctx context.Context, _ *redlock.Lease) error {
					return workFor(ctx, scale*work)
				})
				if err == nil && i >= count/2 {
					finished.Add(1)
				}
			})
		}
		jobs.Wait()
		if got := finished.Load(); got < count/4*9/10 {
			f.Errorf("%d of the last %d jobs have finished, want about half", got, count/2)
		}
		pass(5 * scale * timeout)
		f.wantOverloads(1, 1)
	})
}
