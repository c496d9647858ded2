package zookeeper

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/zkserver"
	"example.com/redlock/internal/testutil/leftover"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/semaphore"
)

// holdAll takes n leases side by side.
func (s *setup) holdAll(c client, n int, request func(i int) contract.Request) []contract.Lease {
	s.Helper()
	leases, errs := make([]contract.Lease, n), make(chan error, n)
	turns := make(chan struct{}, 32)
	for i := range n {
		turns <- struct{}{}
		go func() {
			var err error
			leases[i], err = c.Acquire(s.ctx, request(i))
			errs <- err
			<-turns
		}()
	}
	for range n {
		s.want(<-errs, nil)
	}
	return leases
}

// The paths are 1.2 MB in all. The server has the least padding, so it reads a record of 1 MiB at most.
//
// Faults: F101.
func TestServerRestartsAfterTheDeathOfManyLeases(t *testing.T) {
	testaid.Nightly(t, "it writes megabytes of paths, and starts two JVMs")
	s := parallelSetup(t)
	server := s.start(zkserver.Config{Settings: []string{"jute.maxbuffer.extrasize=1024"}})
	s.base += strings.Repeat("b", longestBase-len(s.base))
	c := s.open(server.URL()+s.base, redlock.Options{})
	s.holdAll(c, 330, func(i int) contract.Request {
		return contract.Request{Name: fmt.Sprint(strings.Repeat("%", 500), i), TTL: lasting, NoRenew: true}
	})
	for _, z := range c.store.sessions {
		z.conn.Close() // a goodbye writes the record that an expiry writes
		z.route.park()
	}
	observer := s.open(server.URL()+s.base, redlock.Options{})
	await.True(t, testTimeout, "the sessions have ended", func() bool {
		held, err := observer.List(s.ctx, "*")
		return err == nil && len(held) == 0
	})
	c.store.end(lockerr.ErrClosed)
	s.want(server.Members[0].Kill(), nil)
	s.want(server.Members[0].Restart(s.ctx), nil)
	s.hold(s.open(server.URL(), redlock.Options{}), job(lasting))
}

func TestFullSessionsRefuse(t *testing.T) {
	s := parallelSetup(t)
	c, other := s.client(), s.client()
	holder := s.hold(other, job(lasting))
	size := recordSize(s.base+"/job", curator.newPrefix(backend.Exclusive))
	for i := range maxSessions {
		room := sessionBytes
		if i == 0 {
			room -= size
		}
		_, err := c.store.useSession(lasting, room, func() {})
		s.want(err, nil)
	}
	waiter := s.enqueue(c, job(lasting))
	s.refused(c, job(lasting), lockerr.ErrOverloaded)
	s.refused(c, job(time.Minute), lockerr.ErrOverloaded)
	s.inspect(c)
	s.release(s.handOver(holder, waiter))
	await.True(t, testTimeout, "the room is free again", func() bool {
		_, err := c.Acquire(s.ctx, job(lasting))
		return err == nil
	})
}

func TestManyHeldTTLsShareSessions(t *testing.T) {
	s := parallelSetup(t)
	c := s.client()
	for i := range time.Duration(3 * maxSessions) {
		ttl := lasting + i*time.Second
		l := s.hold(c, contract.Request{Name: ttl.String(), TTL: ttl})
		if left := time.Until(l.Deadline()); left > ttl {
			t.Errorf("a lease of %v lasts for %v", ttl, left)
		}
	}
	if n := len(c.store.sessions); n > fewSessions+1 {
		t.Errorf("%d sessions", n)
	}
}

// A server accepts only 60 connections from one host by default, and each command has its own Locker.
func TestWaiterForASlotHasOneSession(t *testing.T) {
	s := parallelSetup(t)
	store, cfg, err := newStore(cluster.URL()+s.base, nil)
	s.want(err, nil)
	lk, err := driver.NewLocker(store, cfg)
	s.want(err, nil)
	defer leftover.Close(s.ctx, lk)
	slots, err := semaphore.New(lk, "import", 1)
	s.want(err, nil)
	_, err = slots.Acquire(s.ctx, &semaphore.Options{TTL: 2 * adminTTL})
	s.want(err, nil)
	_, err = slots.Acquire(s.ctx, &semaphore.Options{TTL: 2 * adminTTL, Wait: 3 * time.Second})
	s.want(err, redlock.ErrHeld)
	store.mu.Lock()
	defer store.mu.Unlock()
	if len(store.sessions) != 1 {
		t.Errorf("%d sessions were opened", len(store.sessions))
	}
}
