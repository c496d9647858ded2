package pool

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/shared/contract"
)

// All Lockers see the same free slots. If each tried the first one, only one of them would win in each round trip.
func TestManyLockersSpreadOverTheFreeSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n = 64
		s := newStore(t, n)
		s.setAll(contract.SlotFree)
		pools := make([]*Pool, n)
		for i := range pools {
			pools[i] = s.newPool()
			refresh(t, pools[i])
		}
		served := 0
		for _, p := range pools {
			if slot, ok := p.Pick(nil); ok && s.acquire(p, slot) != nil {
				served++
			}
		}
		if served < n/4 { // about 40 win, and the chance of fewer than 16 is below 1e-25
			t.Errorf("%d of %d Lockers won their first try, want at least %d", served, n, n/4)
		}
	})
}

// Rivals take every slot that has been free for long enough to show in a peek. They cannot know yet of the slot that
// was released last, so a Locker that tried any other would add a refused request to the store's load.
func TestALoopingWorkerAmongRivalsIsNotRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n, calls = 32, 20
		s := newStore(t, n)
		p := s.newPool()
		refused := 0
		for i := range calls {
			s.setAll(contract.SlotFree)
			releaseEarlier, release := s.acquire(p, i), s.acquire(p, (i+n/2)%n)
			releaseEarlier()
			refresh(t, p)
			s.setAll(contract.SlotTaken)
			release()
			slot, _ := p.Pick(nil)
			if s.acquire(p, slot) == nil {
				refused++
			}
			p.Tried(slot)
		}
		if refused > 0 {
			t.Errorf("%d of %d tries right after a release were refused, want none", refused, calls)
		}
	})
}

// Without the credit, every Locker would try every slot that a peek shows free, and the refused tries would keep a
// busy store from serving the others. The credit must not delay waiters when the slots really are free.
func TestLockersThatLoseTheRaceForFreeSlotsStopTrying(t *testing.T) {
	const n = 32
	// triesAfterOnePeek has n waiters see n free slots, which are in the given state when the tries arrive.
	triesAfterOnePeek := func(state contract.SlotState) (tries int) {
		synctest.Test(t, func(t *testing.T) {
			s := newStore(t, n)
			s.setAll(contract.SlotFree)
			p := s.newPool()
			waiters := join(t, p, n)
			s.setAll(state)
			time.Sleep(nearby)
			synctest.Wait()
			for hasOffer := func(w *Waiter) bool { return len(w.Offers()) > 0 }; ; tries++ {
				i := slices.IndexFunc(waiters, hasOffer)
				if i < 0 {
					return
				}
				if w := waiters[i]; s.acquire(p, (<-w.Offers()).Slot) != nil {
					w.Leave()
				} else {
					w.Missed()
				}
			}
		})
		return tries
	}
	if tries := triesAfterOnePeek(contract.SlotTaken); tries < 1 || tries > n/8 {
		t.Errorf("the waiters tried %d slots that rivals had taken first, want 1 to %d", tries, n/8)
	}
	if tries := triesAfterOnePeek(contract.SlotFree); tries != n {
		t.Errorf("the waiters tried %d slots that were still free, want all %d", tries, n)
	}
}
