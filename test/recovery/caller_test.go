package recovery_test

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"example.com/redlock"
)

// hot is the name of the lock.
const hot = "hot"

// lockFunc runs work under the lock. wait is AcquireOptions.Wait.
type lockFunc func(ctx context.Context, lk *redlock.Locker, wait time.Duration, work func(context.Context) error) error

func withDo(name string, mode redlock.Mode) lockFunc {
	return func(ctx context.Context, lk *redlock.Locker, wait time.Duration, work func(context.Context) error) error {
		o := &redlock.AcquireOptions{Mode: mode, Wait: wait}
		return lk.Do(ctx, name, o, func(ctx context.Context, _ *redlock.Lease) error { return work(ctx) })
	}
}

func withAcquire(ctx context.Context, lk *redlock.Locker, wait time.Duration, work func(context.Context) error) error {
	l, err := lk.Acquire(ctx, hot, &redlock.AcquireOptions{Wait: wait})
	if err != nil {
		return err
	}
	defer l.Release(ctx)
	return work(ctx)
}

// class is a group of callers that behave alike.
type class struct {
	name string
	lock lockFunc
	// lockers has the indexes of the Lockers that the callers use.
	lockers []int
	// Callers either arrive at random, and together ask for the share load of the lock's capacity, or they are
	// workers that call in a loop.
	load    float64
	workers int
	// The work of a call differs from work by up to spread. A worker rests between two calls.
	work, spread, rest time.Duration
	distribution       distribution
	// Each of these may be 0. After hangUp, the context is cancelled.
	deadline, wait, hangUp time.Duration
	// The deadline of a call differs from deadline by up to deadlineSpread.
	deadlineSpread time.Duration
	// earlyHangUps is the share of arrivals that hang up at a random time instead.
	earlyHangUps float64
}

// distribution says how the work of a class varies around its mean. With the zero value, only the class's spread applies.
type distribution string

const (
	uniform     distribution = "uniform"
	exponential distribution = "exponential"
	// With longTail, one call in twenty takes eleven times the mean.
	longTail distribution = "long-tailed"
)

func (c class) String() string {
	return fmt.Sprintf("%s (Lockers %v, load %.2f, %d workers, %s work %v, deadline %v ± %v, Wait %v, hang-up %v, %v early)",
		c.name, c.lockers, c.load, c.workers, cmp.Or(c.distribution, "even"), c.work, c.deadline, c.deadlineSpread,
		c.wait, c.hangUp, c.earlyHangUps)
}

// cost is how long one call takes on a free lock, which it has to acquire and release.
func (c class) cost(roundTrip time.Duration) time.Duration { return c.work + 2*roundTrip }

// draw returns c with the work and the deadline of one call.
func (c class) draw(random *rand.Rand) class {
	switch c.distribution {
	case uniform:
		c.spread = c.work / 2
	case exponential:
		c.work = time.Duration(random.ExpFloat64() * float64(c.work))
	case longTail:
		if random.IntN(20) == 0 {
			c.work *= 11
		} else {
			c.work = c.work * 9 / 19
		}
	}
	c.deadline = vary(random, c.deadline, c.deadlineSpread)
	c.work = vary(random, c.work, c.spread)
	return c
}

// vary returns a time that differs from d by up to spread.
func vary(random *rand.Rand, d, spread time.Duration) time.Duration {
	if spread == 0 {
		return d
	}
	return d + time.Duration(random.Int64N(int64(2*spread))) - spread
}

// patience is the longest time that a caller waits.
func (c class) patience() time.Duration {
	shortest := time.Duration(math.MaxInt64)
	for _, d := range []time.Duration{c.deadline, c.wait, c.hangUp} {
		if d > 0 {
			shortest = min(shortest, d)
		}
	}
	return shortest
}

// call makes one call.
func (c class) call(ctx context.Context, lk *redlock.Locker, order order, work func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if c.hangUp > 0 {
		defer time.AfterFunc(c.hangUp, cancel).Stop()
	}
	if c.deadline > 0 {
		ctx, cancel = context.WithTimeout(ctx, c.deadline)
		defer cancel()
	}
	if order == plainQueue {
		ctx = hiddenDeadline{ctx}
	}
	return c.lock(ctx, lk, c.wait, work)
}

// order says how callers wait for the lock.
type order int

const (
	adaptiveLimit order = iota
	plainQueue
)

// hiddenDeadline expires without announcing its deadline, so that its caller goes straight to the store's queue.
type hiddenDeadline struct{ context.Context }

func (hiddenDeadline) Deadline() (time.Time, bool) { return time.Time{}, false }
