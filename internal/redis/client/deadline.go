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

// extendIfLate postpones a deadline whose timer fired late. In that case the process was stalled, and the
// answer may be waiting unread in the socket. The wait is extended by the timer's delay, up to DefaultTimeout.
func (d *deadline) extendIfLate(now Instant) {
	late := now.Sub(d.at)
	if d.at == 0 || late <= timerTolerance || d.extended == maxExtensions {
		return
	}
	d.extended++
	d.at = now.Add(min(late, DefaultTimeout))
}
