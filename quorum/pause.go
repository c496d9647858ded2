package quorum

import (
	"fmt"
	"time"

	"example.com/redlock/backend"
)

// watchEvery is how often the timer fires at least, while leases are held. Timers stand still
// while the machine is suspended, so only a look tells that it was.
const watchEvery = time.Second

// slept takes in that the clock has moved on by d without the timers. The lock is held.
func (b *Backend) slept(d time.Duration) {
	b.now = b.clock.Now()
	b.catchUp(b.now)
	b.cfg.Logger.Warn("redlock: the machine was suspended", "for", d)
	b.emit(backend.Event{Kind: backend.EventSuspended, Took: d})
}

// whyPassed is why a lease has ended whose time is over. A timer that is overdue tells for how
// long the process was stopped, at least. The lock is held.
func (b *Backend) whyPassed() error {
	if stopped := b.now.Sub(b.due); b.due != 0 && stopped > watchEvery {
		return fmt.Errorf("%w (the process was stopped for %v)", errPassed, stopped.Round(time.Second))
	}
	return errPassed
}
