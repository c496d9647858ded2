package quorum

import (
	"fmt"
	"time"
)

// handleSuspend catches up after the clock has advanced by d while Go's timers were stopped, as they are while the
// computer is suspended. It expires the leases that are past their deadline. b.mu is held.
func (b *Backend) handleSuspend(d time.Duration) {
	b.now = b.clock.Now()
	b.runDueTimers()
	b.reporter.Suspended(d)
}

// whyExpired returns the reason for a lease that was not renewed in time. If a suspension has kept b.timer from
// running, the error names it. It must not need b.mu, because Validity calls it.
func (b *Backend) whyExpired(ttl time.Duration) error {
	if suspension := b.clock.Suspension(b.alarm.Load(), ttl); suspension != "" {
		return fmt.Errorf("%w (%s)", errNotRenewed, suspension)
	}
	return errNotRenewed
}
