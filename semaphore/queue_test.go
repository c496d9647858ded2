package semaphore_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
)

// slow is the round trip to a saturated store.
const slow = 200 * ms

// secondWaiter is a caller whose semaphore is full, and that has one other waiter ahead of it in the store's queue.
type secondWaiter struct {
	// slots and entrance are held by another Locker.
	slots    []*redlock.Lease
	entrance *redlock.Lease
	result   <-chan error
	// cost counts the caller's requests since it has joined the queue.
	cost costs
}

func newSecondWaiter(t *testing.T, connect connectFunc, n int) *secondWaiter {
	other, _ := connect.open(t, redlock.Options{})
	acquire := func(name string) *redlock.Lease {
		lease, err := other.Acquire(t.Context(), name, nil)
		must(t, err)
		return lease
	}
	w := &secondWaiter{entrance: acquire("x#entrance")}
	for i := range n {
		w.slots = append(w.slots, acquire(fmt.Sprint("x#", i)))
	}
	w.result = queueUp(t, mustNew(t, w.cost.open(t, connect), n))
	time.Sleep(time.Second)
	synctest.Wait()
	w.cost.locks.Store(0)
	return w
}

// The store is so slow that the first waiter begins its search before a peek has shown the free slots. If it asked
// for all slots at once, it would win and release them all, and each waiter would add to the store's load.
func TestADrainingQueueCostsASlowStoreFewRequests(t *testing.T) {
	onBothEnginesAt(t, slow, func(t *testing.T, connect connectFunc) {
		const n, most = 32, 3 // the search's first slot, an offer of the same slot, and one more offer
		w := newSecondWaiter(t, connect, n)
		for _, slot := range w.slots {
			must(t, slot.Release(t.Context()))
		}
		must(t, w.entrance.Release(t.Context()))
		must(t, <-w.result)
		if got := w.cost.locks.Load(); got > most {
			t.Errorf("the waiter made %d lock calls for %d free slots, want at most %d", got, n, most)
		}
	})
}

// The store wakes the first waiter only for the slots that it has asked for. If it asked for one after the other, a
// slot could stay idle for n round trips.
func TestAWaiterBehindLongJobsSoonWaitsForAllSlots(t *testing.T) {
	onBothEnginesAt(t, slow, func(t *testing.T, connect connectFunc) {
		const n, trips = 32, 16
		w := newSecondWaiter(t, connect, n)
		must(t, w.entrance.Release(t.Context()))
		time.Sleep(trips * slow)
		synctest.Wait()
		if got := w.cost.locks.Load(); got != n {
			t.Errorf("the waiter asked for %d slots in %d round trips, want all %d", got, trips, n)
		}
	})
}

// With many slots and brief work, a peek soon finds a free slot. If each first waiter began its search at once, it
// would join and leave the queues of all slots in that time.
func TestAMovingQueueForManySlotsCostsFewRequests(t *testing.T) {
	onBothEnginesAt(t, nearby, func(t *testing.T, connect connectFunc) {
		const n, most = 64, 2 // the offered slot, and the search's first call, which is cancelled already
		w := newSecondWaiter(t, connect, n)
		must(t, w.entrance.Release(t.Context()))
		time.Sleep(10 * nearby)
		must(t, w.slots[n-1].Release(t.Context()))
		must(t, <-w.result)
		if got := w.cost.locks.Load(); got > most {
			t.Errorf("the waiter made %d lock calls for %d slots, want at most %d", got, n, most)
		}
	})
}
