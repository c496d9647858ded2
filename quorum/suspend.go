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
	b.noticeResumption()
	b.runDueTimers()
	b.reporter.Suspended(d)
}

// whyExpired returns the reason for a lease that was not renewed in time. If a suspension has kept b.timer from
// running, the error names it. b.mu is held.
func (b *Backend) whyExpired(ttl time.Duration) error {
	if suspension := b.clock.Suspension(b.alarm, ttl); suspension != "" {
		return fmt.Errorf("%w (%s)", errNotRenewed, suspension)
	}
	return errNotRenewed
}

// noticeResumption records that the process or the computer has just resumed, if b.timer is long overdue. b.mu is
// held.
func (b *Backend) noticeResumption() {
	if b.timerDue != 0 && b.now.Sub(b.timerDue) > report.WatchEvery {
		b.resumedAt = b.now
	}
}

// justResumed reports whether a suspension has only just ended. Connections often do not survive one, so a failure is
// not yet reported as an outage. If the server is really down, a later failure is reported. b.mu is held.
func (b *Backend) justResumed() bool {
	return b.resumedAt != 0 && b.now.Sub(b.resumedAt) < report.WatchEvery
}
