package etcd

import (
	"testing"

	"example.com/redlock/testkit/faultproxy"
)

// Faults: F111.
func TestWaiterHasItsPlaceWhileItLives(t *testing.T) {
	name, p := fresh(t), proxyOf(t, calm.Addrs()[0])
	lk, dying := calm.locker(t), calm.store(t)
	holder := take(t, lk, name)
	living := queue(t, lk, name)
	place := calm.keys(t, name).Kvs[0].CreateRevision
	queue(t, lockerOf(t, dying), name)
	absent := queue(t, lockerAt(t, p.Addr()), name)

	dying.close()
	p.SetMode(faultproxy.ToServer, faultproxy.Hold)
	calm.awaitKeys(t, name, 2)
	if now := calm.keys(t, name).Kvs[0].CreateRevision; now != place {
		t.Errorf("the living waiter's place was %d, and is %d", place, now)
	}
	p.SetMode(faultproxy.ToServer, faultproxy.Pass)
	for _, w := range []waiter{living, absent} {
		release(t, holder)
		holder = w.wins(t)
		if left := must(lk.Inspect(bounded(t), name)).Remaining; left < lasting/2 {
			t.Errorf("a waiter that has won has the name for %v", left)
		}
	}
}
