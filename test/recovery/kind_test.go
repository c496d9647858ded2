package recovery_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"example.com/redlock"
	"example.com/redlock/semaphore"
)

// kind is what the callers of a mix compete for.
type kind struct {
	name string
	// slots is how many callers can work at once.
	slots int
	// queuedAfter is when a caller that has to wait is in the store's queue.
	queuedAfter time.Duration
	// lock, unless it is nil, takes the place of the lockFunc of every class.
	lock lockFunc
}

var (
	plainLock  = kind{name: "lock", slots: 1, queuedAfter: 10 * roundTrip}
	setOfTwo   = kind{name: "set", slots: 1, queuedAfter: 10 * roundTrip, lock: withColdAndHot}
	otherKinds = []kind{semaphoreOf(3), setOfTwo}
)

// spread keeps slots from being released in step, because they would then share their requests until a disturbance.
func (k kind) spread() time.Duration { return time.Duration(k.slots-1) * ms / 8 }

func semaphoreOf(n int) kind {
	lock := func(ctx context.Context, lk *redlock.Locker, wait time.Duration, work func(context.Context) error) error {
		s, err := semaphore.New(lk, hot, n)
		if err != nil {
			return err
		}
		return s.Do(ctx, &semaphore.Options{Wait: wait}, func(ctx context.Context, _ *semaphore.Slot) error { return work(ctx) })
	}
	return kind{"semaphore", n, time.Second, lock}
}

func withSet(names ...string) lockFunc {
	return func(ctx context.Context, lk *redlock.Locker, wait time.Duration, work func(context.Context) error) error {
		set, err := lk.AcquireAll(ctx, names, &redlock.AcquireOptions{Wait: wait})
		if err != nil {
			return err
		}
		defer set.Release(ctx)
		return work(ctx)
	}
}

// withColdAndHot acquires the hot lock after a quiet one, which it has to give back during a long wait. No two
// calls share a quiet lock, because such chance collisions cost up to a tenth of the work. TestSetMixes has them.
func withColdAndHot(ctx context.Context, lk *redlock.Locker, wait time.Duration, work func(context.Context) error) error {
	return withSet(fmt.Sprint("cold/", rand.Uint64()), hot)(ctx, lk, wait, work)
}

// occupy acquires everything that callers compete for, and returns what releases it.
func (r *run) occupy(lk *redlock.Locker) (release func()) {
	names := []string{hot}
	if r.mix.kind.slots > 1 {
		names = nil
		for i := range r.mix.kind.slots {
			names = append(names, fmt.Sprint(hot, "#", i))
		}
	}
	set, err := lk.AcquireAll(r.ctx, names, nil)
	must(r.t, err)
	return func() { must(r.t, set.Release(r.ctx)) }
}
