package client

import (
	"testing"
	"time"
)

// A timer that fires on time ends the wait. A late timer extends the wait by its delay, within limits.
func TestDeadline(t *testing.T) {
	const ms = time.Millisecond
	d := deadline{at: Instant(time.Second)}
	for i, step := range []struct{ late, more time.Duration }{
		{0, 0},
		{5 * ms, 0},
		{6 * ms, 6 * ms},
		{time.Minute, 250 * ms},
		{250 * ms, 250 * ms},
		{0, 0}, // on time again: the answer is not in the socket
		{20 * ms, 20 * ms},
		{20 * ms, 20 * ms},
		{20 * ms, 0}, // five times is enough
	} {
		now := d.at.Add(step.late)
		d.extendIfLate(now)
		if passed := d.at.Reached(now); passed != (step.more == 0) {
			t.Errorf("step %d, %v late: passed is %t, want %v more", i, step.late, passed, step.more)
		}
		if step.more > 0 && d.at != now.Add(step.more) {
			t.Errorf("step %d: ends at %v", i, d.at)
		}
	}
}
