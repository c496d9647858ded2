package quorum

import (
	"log/slog"
	"sync/atomic"
	"time"

	"example.com/redlock/internal/monotime/hostclock"
)

// Suspendable puts b, which must not have been used yet, on a machine that can be suspended.
// The function it returns does so for d, in which the timers of package time stand still.
func Suspendable(b *Backend) (suspend func(d time.Duration)) {
	var asleep atomic.Int64
	b.clock = hostclock.NewAsleep(func() time.Duration { return time.Duration(asleep.Load()) })
	return func(d time.Duration) { asleep.Add(int64(d)) }
}

// StuckLog is a log that does not return before the channel is closed.
func StuckLog(free <-chan struct{}) *slog.Logger { return callbackLogger(func() { <-free }) }
