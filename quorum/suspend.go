package quorum

import (
	"fmt"
	"time"

	"example.com/redlock/internal/shared/report"
)

// handleSuspend catches up after the clock has advanced by d while Go's timers were stopped, as they are while the
// computer is suspended. It expires the leases that are past their deadline. b.mu is held.
func (b *Backend) handleSuspend(d time.Duration) {
	b.now = b.clock.Now()
	b.runDueTimers()
	b.reporter.Suspended(d)
}

// whyExpired returns the reason for a lease that was not renewed in time. If b.timer is long
// overdue, the process was stopped for at least that long, and the error says so. b.mu is held.
func (b *Backend) whyExpired() error {
	overdue := b.now.Sub(b.timerDue)
	if b.timerDue != 0 && overdue > report.WatchEvery {
		return fmt.Errorf("%w (the process was stopped for %v)", errNotRenewed, overdue.Round(time.Second))
	}
	return errNotRenewed
}
