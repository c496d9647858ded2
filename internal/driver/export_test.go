package driver

import (
	"sync/atomic"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/monotime/hostclock"
	"example.com/redlock/internal/shared/contract"
)

// Suspendable gives b, which must not have been used yet, a clock that can simulate a suspension of the machine.
// The returned function advances that clock by d without advancing Go's timers.
func Suspendable(b *Backend) (suspend func(d time.Duration)) {
	var asleep atomic.Int64
	b.clock = hostclock.NewAsleep(func() time.Duration { return time.Duration(asleep.Load()) })
	return func(d time.Duration) { asleep.Add(int64(d)) }
}

// StopProcess lets d pass without the timer of held, as in a process that is stopped. Then the claim is woken before
// that timer runs, as by a store that reports the expiry.
func StopProcess(held contract.Lease, d time.Duration) {
	synctest.Wait()
	l := held.(*lease)
	l.mu.Lock()
	l.timer.Stop()
	l.mu.Unlock()
	time.Sleep(d)
	l.wake()
}

// ValidityUnderMutex calls Validity as a context would that is asked while the lease's mutex is held.
func ValidityUnderMutex(held contract.Lease) (until time.Time, loss error) {
	l := held.(*lease)
	l.mu.Lock()
	defer l.mu.Unlock()
	instant, loss := l.Validity(l.backend.clock.Peek())
	return l.backend.clock.Time(instant), loss
}
