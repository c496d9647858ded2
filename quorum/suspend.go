package quorum

import (
	"fmt"
	"time"

	"example.com/redlock/internal/shared/report"
)

// slept takes in that the clock has moved on by d without the timers. The lock is held.
func (b *Backend) slept(d time.Duration) {
	b.now = b.clock.Now()
	b.catchUp(b.now)
	b.report.Suspended(d)
}

// whyPassed is why a lease has ended whose time is over. A timer that is overdue tells for how
// long the process was stopped, at least. The lock is held.
func (b *Backend) whyPassed() error {
	if stopped := b.now.Sub(b.due); b.due != 0 && stopped > report.WatchEvery {
		return fmt.Errorf("%w (the process was stopped for %v)", errPassed, stopped.Round(time.Second))
	}
	return errPassed
}
