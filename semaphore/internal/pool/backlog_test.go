package pool

import (
	"testing"
	"testing/synctest"
	"time"
)

// In strict order, a slot stays idle whenever it passes to another Locker, so a queue for brief work could grow for
// ever. In all other cases, the waiters of other Lockers must keep their turn.
func TestAGrowingBacklogOfBriefWorkIsServedOutOfTurn(t *testing.T) {
	const brief, long = 10 * nearby, 2 * briefTrips * nearby
	for _, c := range []struct {
		name        string
		growth      int
		lasts, work time.Duration
		want        bool
	}{
		{"a growing backlog", 2 * minGrowth, 2 * growthTime, brief, true},
		{"a steady queue", 0, 2 * growthTime, brief, false},
		{"a burst", 2 * minGrowth, growthTime / 2, brief, false},
		{"long work", 2 * minGrowth, 2 * growthTime, long, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newStore(t, 1)
			p := s.newPool()
			var release func()
			for waited := time.Duration(0); waited < c.lasts; waited += c.work {
				s.change(func() { s.view.Queued = minGrowth + int(time.Duration(c.growth)*waited/c.lasts) })
				release = s.hold(p, 0)
				refresh(t, p)
				time.Sleep(c.work - nearby)
			}
			w := join(t, p, 1)[0]
			release()
			if got := len(w.Offers()) > 0; got != c.want {
				t.Errorf("%s: the released slot was offered out of turn: %t, want %t", c.name, got, c.want)
			}
		})
	}
}
