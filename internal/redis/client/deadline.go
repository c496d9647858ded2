package client

import "time"

const (
	// timerTolerance is how late a timer may fire in a process that has enough processor time.
	timerTolerance = 5 * time.Millisecond
	// maxExtensions is how often a deadline is moved at most.
	maxExtensions = 5
)

// deadline ends a wait for an answer.
type deadline struct {
	at       Instant
	extended int
}

// extendIfLate moves a deadline that is checked late. The process then stood still, and the answer
// may lie unread in the socket. So the wait goes on for as long as the timer was late, up to
// DefaultTimeout.
func (d *deadline) extendIfLate(now Instant) {
	late := now.Sub(d.at)
	if d.at == 0 || late <= timerTolerance || d.extended == maxExtensions {
		return
	}
	d.extended++
	d.at = now.Add(min(late, DefaultTimeout))
}
