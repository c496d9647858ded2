package quorum

import (
	"log/slog"
	"sync/atomic"
	"time"

	"example.com/redlock/internal/monotime/hostclock"
)

// Suspendable gives b, which must not have been used yet, a clock that can simulate a system suspend. The returned
// function advances that clock by d without advancing Go's timers.
func Suspendable(b *Backend) (suspend func(d time.Duration)) {
	var asleep atomic.Int64
	b.clock = hostclock.NewAsleep(func() time.Duration { return time.Duration(asleep.Load()) })
	return func(d time.Duration) { asleep.Add(int64(d)) }
}

// StuckLog returns a logger that blocks until free is closed.
func StuckLog(free <-chan struct{}) *slog.Logger { return callbackLogger(func() { <-free }) }
