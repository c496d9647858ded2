package pool

import (
	"testing"
	"testing/synctest"
	"time"
)

// After a failover to a more distant server, peeks stay slower although the store is not busy.
func TestALastingRiseInLatencyEndsTheRests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p pace
		peekFor := func(d, took time.Duration) {
			for began := time.Now(); time.Since(began) < d; time.Sleep(longestRest) {
				p.peeked(1, took)
			}
		}
		peekFor(time.Second, time.Millisecond)
		peekFor(time.Second, 11*time.Millisecond)
		if p.rest < longestPause {
			t.Errorf("a slow store gets a rest of only %v", p.rest)
		}
		peekFor(time.Minute, 11*time.Millisecond)
		if p.rest > 0 {
			t.Errorf("a minute later, the rest is still %v", p.rest)
		}
	})
}
