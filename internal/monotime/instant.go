// Package monotime has the arithmetic of the time that leases are measured in. It reads no clock,
// so pure packages may use it. Package hostclock, below it, reads the clock of the machine.
package monotime

import "time"

// Instant is a point on the caller's own monotonic clock, in nanoseconds.
// Zero means never.
type Instant int64

// Add returns i moved by d.
func (i Instant) Add(d time.Duration) Instant { return i + Instant(d) }

// Sub returns how long i is after j.
func (i Instant) Sub(j Instant) time.Duration { return time.Duration(i - j) }

// Reached reports whether i has come at now.
func (i Instant) Reached(now Instant) bool { return i != 0 && now >= i }

// Earlier returns the instant that comes first. Never comes last.
func Earlier(i, j Instant) Instant {
	if i == 0 {
		return j
	}
	if j == 0 {
		return i
	}
	return min(i, j)
}
