package pool

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/shared/contract"
)

// Long jobs hold all slots but one, which another Locker's workers pass among themselves, so no peek finds it free.
// Bids for random slots would nearly always wait for the long jobs.
func TestShortRequestsBesideLongJobsBidForTheSlotThatComesFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n, workersSlot, requests = 32, 17, 20
		s := newStore(t, n)
		p := s.newPool()
		s.hold(p, workersSlot)()
		served := 0
		for range requests {
			s.setAll(contract.SlotTaken)
			refresh(t, p)
			w := p.Join()
			select {
			case slots := <-w.Bids():
				if slices.Contains(slots, workersSlot) {
					served++
					w.Leave()
					s.hold(p, workersSlot)()
				}
			case <-time.After(QueueAfter):
			}
			w.Leave()
		}
		if served != requests {
			t.Errorf("%d of %d requests bid for the only slot that comes free, want all", served, requests)
		}
	})
}

// A worker that waits for brief work gets the slot from its own Locker, so a bid would only cost requests. A longer
// wait must still lead to a bid, or the Locker would never get a larger share of the slots.
func TestLoopingWorkersWithBriefWorkDoNotBid(t *testing.T) {
	const calls = 20
	for work, want := range map[time.Duration]int{20 * time.Millisecond: 0, bidAfter + 2*usualInterval: calls} {
		synctest.Test(t, func(t *testing.T) {
			s := newStore(t, 8)
			p := s.newPool()
			release, bids := s.hold(p, 0), 0
			refresh(t, p)
			for range calls {
				w := p.Join()
				time.Sleep(work)
				synctest.Wait()
				bids += len(w.Bids())
				release()
				release = s.acquire(p, (<-w.Offers()).Slot)
				w.Leave()
			}
			if bids != want {
				t.Errorf("%d of %d waits for work of %v made a bid, want %d", bids, calls, work, want)
			}
		})
	}
}
