package hostclock

import (
	"fmt"
	"time"

	"example.com/redlock/internal/monotime"
)

// A timer that is late by a quarter of a lease's TTL, within these bounds, shows a suspension. A
// shorter delay is ordinary on a busy machine. The bounds affect only the text of an error.
const (
	minSuspension = 50 * time.Millisecond
	maxTimerDelay = time.Second
)

// Alarm remembers when a timer should fire, so that a suspension can be recognised afterwards.
type Alarm struct {
	due    monotime.Instant
	unseen time.Duration // as it was when the timer was set
}

// Alarm returns the Alarm for a timer that is being set to fire at due.
func (c *Clock) Alarm(due monotime.Instant) *Alarm { return &Alarm{due, c.unseen()} }

// Suspension explains why a lease with the given TTL has just expired, if the timer of a is long
// overdue. Otherwise it returns "". For a process it gives a lower bound, because the process may
// have been suspended at any time since the timer was set. a is nil if no timer was set.
func (c *Clock) Suspension(a *Alarm, ttl time.Duration) string {
	if a == nil {
		return ""
	}
	overdue := c.Peek().Sub(a.due)
	if overdue < min(max(ttl/4, minSuspension), maxTimerDelay) {
		return ""
	}
	if slept := c.unseenSoFar() - a.unseen; slept > overdue/2 {
		return fmt.Sprint("the machine was suspended for ", shorten(slept))
	}
	return fmt.Sprint("the process was suspended for at least ", shorten(overdue))
}

// shorten rounds d down to the digits that a reader needs.
func shorten(d time.Duration) time.Duration {
	switch {
	case d >= 10*time.Second:
		return d.Truncate(time.Second)
	case d >= time.Second:
		return d.Truncate(100 * time.Millisecond)
	}
	return d.Truncate(10 * time.Millisecond)
}
