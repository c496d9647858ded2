package overload_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
)

// Only one caller's work fits into a timeout. The holder did not have to wait, but a caller behind the next holder
// would, and would then keep the lock busy with work that cannot finish.
func TestLongWorkKeepsTheQueueShort(t *testing.T) {
	const longWork = timeout * 4 / 5
	onBothEngines(t, func(f *fixture) {
		f.overload(timeout)()
		results := make(chan error, 3)
		call := func(ctx context.Context) {
			results <- f.lk.Do(ctx, hot, nil, func(ctx context.Context, _ *redlock.Lease) error { return workFor(ctx, longWork) })
		}
		go call(f.within(timeout))
		pass(longWork - work)
		go call(f.within(timeout))
		go call(f.within(timeout))
		must(f.T, <-results)
		pass(work)
		f.wantQueue(0)
		must(f.T, <-results)
		f.wantErr(<-results, context.DeadlineExceeded)
	})
}

// A few clients that hang up early leave a patience which is shorter than the usual wait, so no later caller seems to
// have any time to spare. The limit must rise all the same.
func TestAnOverloadFromEarlyHangUpsEndsBesideABusyRival(t *testing.T) {
	const (
		hangUp, usualWait = 100 * time.Millisecond, 150 * time.Millisecond
		// A lone caller ends the overload at a limit of four, which it reaches after 150 calls.
		calls = 200
	)
	onBothEngines(t, func(f *fixture) {
		unblock := f.block()
		for range 3 {
			<-f.join(f.hangingUp(hangUp), "", nil)
		}
		unblock()
		f.wantOverloads(1, 0)
		for range calls {
			time.AfterFunc(usualWait, f.block())
			must(f.T, withDo(f.within(time.Minute), f.lk))
		}
		f.wantOverloads(1, 1)
	})
}

// Looping workers are each parked until the next one leaves, and make the wait long themselves. If that wait excused
// their misses, the limit would stay at a size where none of them finishes.
func TestBrieflyParkedWorkersLowerALimitThatHasGrownTooHigh(t *testing.T) {
	const longWait, parked = timeout * 9 / 10, timeout / 12
	onBothEngines(t, func(f *fixture) {
		f.overload(timeout)()
		must(f.T, withDo(f.within(timeout), f.lk)) // the limit is now two
		time.AfterFunc(longWait, f.block())
		must(f.T, withDo(f.within(timeout), f.lk))

		f.block()
		ctx, leave := context.WithCancel(f.within(timeout))
		time.AfterFunc(parked, leave) // too soon to be a miss
		for range 2 {
			go withDo(ctx, f.lk)
		}
		synctest.Wait()
		f.miss(1, timeout)

		for range 5 {
			f.join(f.within(timeout), "", nil)
		}
		f.wantQueue(1)
	})
}
