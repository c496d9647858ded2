package client

import "time"

const (
	// lateness is how late a timer may fire in a process that has enough of its processor.
	lateness      = 5 * time.Millisecond
	maxExtensions = 5
)

// deadline ends a wait for an answer. If its timer fires late, this process stood still, and
// the answer may lie unread in the socket. So the wait goes on for as long as the timer was
// late: UsualTimeout at most, and maxExtensions times.
type deadline struct {
	at       Instant
	extended int
}

// passed reports whether the time is up. It moves a deadline that is looked at late.
func (d *deadline) passed(now Instant) bool {
	if !d.at.Reached(now) {
		return false
	}
	late := now.Sub(d.at)
	if late <= lateness || d.extended == maxExtensions {
		return true
	}
	d.extended++
	d.at = now.Add(min(late, DefaultTimeout))
	return false
}
