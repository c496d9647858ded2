//go:build linux

package metrics

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock"
)

// stubbornName is the lock of outlastClose.
const stubbornName = "stubborn"

var (
	singleNames = []string{"single/a", "single/b", "single/c", "single/d", "single/e"}
	setNames    = []string{"set/a", "set/b", "set/c"}
	allNames    = slices.Concat(singleNames, setNames)
)

// workload is what callers do with a Locker. Any call may fail, so they ignore errors.
type workload struct {
	locker *redlock.Locker
	// singleCalls counts the calls that ask for one of singleNames.
	singleCalls atomic.Int64
}

// run is one caller. It makes random calls until ctx ends.
func (w *workload) run(ctx context.Context, random *rand.Rand) {
	for ctx.Err() == nil {
		w.call(ctx, random)
		spend(ctx, upTo(random, ttl/10))
	}
}

func (w *workload) call(ctx context.Context, random *rand.Rand) {
	ctx, cancel := context.WithTimeout(ctx, upTo(random, 2*ttl))
	defer cancel()
	defer time.AfterFunc(upTo(random, 2*ttl), cancel).Stop()
	name := singleNames[random.IntN(len(singleNames))]
	o := randomOptions(random)
	switch random.IntN(8) {
	case 0:
		_ = w.locker.Break(ctx, allNames[random.IntN(len(allNames))], &redlock.BreakOptions{Now: random.IntN(2) == 0})
	case 1:
		if set, err := w.locker.AcquireAll(ctx, setNames[random.IntN(2):], o); err == nil {
			hold(random)
			_ = set.Release(ctx)
		}
	case 2, 3:
		w.singleCalls.Add(1)
		_ = w.locker.Do(ctx, name, o, func(context.Context, *redlock.Lease) error {
			hold(random)
			return nil
		})
	default:
		w.singleCalls.Add(1)
		if l, err := w.locker.Acquire(ctx, name, o); err == nil {
			hold(random)
			w.end(ctx, random, l, o)
		}
	}
}

// randomOptions returns the defaults, or one option.
func randomOptions(random *rand.Rand) *redlock.AcquireOptions {
	choices := []redlock.AcquireOptions{
		{},
		{Wait: redlock.NoWait},
		{Wait: upTo(random, ttl)},
		{Mode: redlock.Shared},
		{NoRenew: true},
		{MaxHold: upTo(random, ttl)},
		{MinHold: ttl / 10},
	}
	return &choices[random.IntN(len(choices))]
}

// hold is the work under a lease. It is mostly short, and at times outlasts the TTL.
func hold(random *rand.Rand) {
	longest := ttl / 10
	if random.IntN(5) == 0 {
		longest = 2 * ttl
	}
	spend(context.Background(), upTo(random, longest))
}

// end releases l, moves it by a handle, or lets it run out if o allows that.
func (w *workload) end(ctx context.Context, random *rand.Rand, l *redlock.Lease, o *redlock.AcquireOptions) {
	runsOut := o.NoRenew || o.MaxHold > 0
	if runsOut && random.IntN(2) == 0 {
		return
	}
	defer l.Release(ctx)
	if random.IntN(3) > 0 {
		return
	}
	handle, err := l.Handle()
	if err != nil {
		return
	}
	w.singleCalls.Add(1)
	if resumed, err := w.locker.Resume(ctx, handle, nil); err == nil {
		_ = resumed.Release(ctx)
	}
}

// outlastClose starts a body of Do that ignores Close, and runs until ctx ends. It returns once the
// body runs, or its lock was refused.
func (w *workload) outlastClose(ctx context.Context, wg *sync.WaitGroup) {
	started := make(chan struct{})
	signal := sync.OnceFunc(func() { close(started) })
	wg.Go(func() {
		defer signal()
		_ = w.locker.Do(ctx, stubbornName, &redlock.AcquireOptions{Wait: 10 * ttl}, func(context.Context, *redlock.Lease) error {
			signal()
			<-ctx.Done()
			return nil
		})
	})
	<-started
}
