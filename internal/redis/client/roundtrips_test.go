package client

import (
	"testing"
	"time"
)

func TestRoundTrips(t *testing.T) {
	const ms = time.Millisecond
	var r RoundTrips
	if late := r.LateAfter(); late != 0 {
		t.Errorf("late after %v before the first", late)
	}
	after := func(n int, d time.Duration) time.Duration {
		for range n {
			r.Observe(d)
		}
		return r.LateAfter()
	}
	for _, c := range []struct {
		n           int
		took        time.Duration
		least, most time.Duration
	}{
		{1, 80 * ms, 240 * ms, 240 * ms}, // the mean, plus twice the mean for the initial deviation
		{99, 80 * ms, 120 * ms, 121 * ms},
		{1, 300 * ms, 300 * ms, 400 * ms}, // one slow reply raises the limit
		{50, 80 * ms, 120 * ms, 121 * ms}, // the limit recovers
		{3, 200 * ms, 200 * ms, 400 * ms}, // busy from now on
		{100, 1 * ms, 1500 * time.Microsecond, 1600 * time.Microsecond},
	} {
		if late := after(c.n, c.took); late < c.least || late > c.most {
			t.Errorf("after %d of %v: late after %v, want %v to %v", c.n, c.took, late, c.least, c.most)
		}
	}
}
