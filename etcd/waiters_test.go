package etcd

import (
	"testing"
	"time"

	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
)

// Faults: F111.
func TestWaiterHasItsPlaceWhileItLives(t *testing.T) {
	name, p := parallelLockName(t), proxyOf(t, shared.Addrs()[0])
	lk, dying := shared.locker(t), shared.store(t)
	holder := acquire(t, lk, name)
	alive := enqueue(t, lk, name)
	place := shared.keys(t, name).Kvs[0].CreateRevision
	enqueue(t, lockerOf(t, dying), name)
	absent := enqueue(t, lockerAt(t, p.Addr()), name)

	dying.close()
	p.SetMode(faultproxy.ToServer, faultproxy.Hold)
	shared.awaitKeys(t, name, 2)
	if now := shared.keys(t, name).Kvs[0].CreateRevision; now != place {
		t.Errorf("the living waiter's place was %d, and is %d", place, now)
	}
	p.SetMode(faultproxy.ToServer, faultproxy.Pass)
	for _, w := range []waiter{alive, absent} {
		release(t, holder)
		holder = w.wins(t)
		if left := must(lk.Inspect(testContext(t), name)).Remaining; left < longTTL/2 {
			t.Errorf("a waiter that has won has the name for %v", left)
		}
	}
}

// A deposed leader answers a keep-alive too, so a holder must not rely on the TTL from a waiter's keep-alive.
func TestHolderDoesNotCountOnTheRenewalsOfAWaiter(t *testing.T) {
	name, s := parallelLockName(t), shared.store(t)
	holder := acquire(t, shared.locker(t), name)
	waiter := s.newClaim(contract.Request{Name: name, TTL: longTTL}, func() {})
	defer waiter.Close()
	must(waiter.Try(testContext(t)))
	granted := waiter.waiting
	await.True(t, testTimeout, "the waiter's lease is renewed", func() bool {
		s.waiters.mu.Lock()
		defer s.waiters.mu.Unlock()
		return s.waiters.leases[granted.id].renewed.After(granted.renewed)
	})
	release(t, holder)
	must(waiter.Try(testContext(t)))
	if idle := s.idle.take(waitingTTL); idle.renewed.After(granted.renewed) {
		t.Errorf("the next holder would count from %v after the grant", idle.renewed.Sub(granted.renewed))
	}
}

func TestCallerCutOffBeforeItsWinningWriteStartsOver(t *testing.T) {
	name := parallelLockName(t)
	// With a key below its name the caller queues, and writes its token without waiting.
	acquire(t, shared.locker(t), name+"/below")
	s := shared.store(t)
	c := s.newClaim(contract.Request{Name: name, TTL: longTTL}, func() {})
	defer c.Close()
	must(c.enter(testContext(t)))

	// The outage outlasts the waiting lease.
	wantErr(t, s.revoke(testContext(t), c.waiting.id), nil)
	c.waiting.renewed = time.Now().Add(-waitingTTL)
	turn, err := c.Try(testContext(t))
	if err != nil || turn.Token == 0 {
		t.Fatalf("got %+v and the error %v", turn, err)
	}
}
