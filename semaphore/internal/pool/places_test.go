package pool

import (
	"testing"
	"testing/synctest"
	"time"
)

// joinDue adds count waiters that must all join the store's queue. placed returns how many have been sent there.
func joinDue(t *testing.T, p *Pool, count int) (placed func() int) {
	waiters := join(t, p, count)
	for _, w := range waiters {
		w.Due(true)
	}
	return func() (n int) {
		synctest.Wait()
		for _, w := range waiters {
			n += len(w.Queue())
		}
		return n
	}
}

// The callers of a fan-out all become due together. If they all queued at once, their requests would delay the
// releases and tries that keep the slots busy.
func TestAFanOutJoinsTheQueueGradually(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		placed := joinDue(t, newStore(t, 8).newPool(), maxPlaces)
		time.Sleep(nearby)
		if got, most := placed(), 1+int(nearby/placeInterval); got > most {
			t.Errorf("%d waiters joined the queue within one round trip, want at most %d", got, most)
		}
		time.Sleep(time.Second - nearby)
		if got := placed(); got != maxPlaces {
			t.Errorf("%d waiters joined the queue within a second, want all %d", got, maxPlaces)
		}
	})
}

// A place costs the store more than a slot does, so queueing at the usual rate would keep a saturated store saturated.
// A Locker that wins no slots still needs its places at the usual rate.
func TestABusyLockerQueuesSlowlyOnASaturatedStore(t *testing.T) {
	const during = longestRest / 2
	for winsSlots, want := range map[bool]int{true: 1, false: 1 + int(during/placeInterval)} {
		synctest.Test(t, func(t *testing.T) {
			s := newStore(t, 8)
			p := s.newPool()
			refresh(t, p)
			s.change(func() { s.roundTrip += longestRest / restFactor })
			refresh(t, p)
			refresh(t, p) // a single slow peek does not count as load
			if winsSlots {
				s.hold(p, 0)
			}
			placed := joinDue(t, p, maxPlaces)
			time.Sleep(during)
			if got := placed(); got != want {
				t.Errorf("Locker wins slots: %t: %d waiters joined the queue in %v, want %d", winsSlots, got, during, want)
			}
		})
	}
}
