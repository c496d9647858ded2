package pool

import (
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/shared/contract"
)

// After a failover to a more distant server, peeks stay slower although the store is not busy.
func TestALastingRiseInLatencyEndsTheRests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p pace
		peekFor := func(d, took time.Duration) {
			for began := time.Now(); time.Since(began) < d; time.Sleep(longestRest) {
				p.peeked(1, took, 0)
			}
		}
		peekFor(time.Second, time.Millisecond)
		peekFor(time.Second, 11*time.Millisecond)
		if p.rest < usualInterval {
			t.Errorf("a slow store gets a rest of %v, want at least %v", p.rest, usualInterval)
		}
		peekFor(time.Minute, 11*time.Millisecond)
		if p.rest > 0 {
			t.Errorf("a minute later, the rest is still %v", p.rest)
		}
	})
}

// The interval between peeks decides how long a free slot stays unnoticed. The second waiter arrives when the first
// has slowed the pace.
func TestIntervalsStayShortComparedWithTheNewestWait(t *testing.T) {
	for _, n := range []int{1, 4, 32} {
		synctest.Test(t, func(t *testing.T) {
			peeks := make(chan struct{}, 1)
			p := New(n, func() (contract.PeekResult, error) {
				peeks <- struct{}{}
				return contract.PeekResult{Slots: make([]contract.SlotState, n)}, nil
			})
			p.Refused(0)
			for range 2 {
				w := p.Join()
				defer w.Leave()
				for waited := time.Duration(0); waited < QueueAfter/2; waited = time.Since(w.arrived) {
					<-peeks
					if interval := time.Since(w.arrived) - waited; interval > max(usualInterval, waited/time.Duration(n)) {
						t.Errorf("with %d slots, an interval of %v follows a wait of %v, want at most %v",
							n, interval, waited, max(usualInterval, waited/time.Duration(n)))
					}
					synctest.Wait()
				}
			}
		})
	}
}
