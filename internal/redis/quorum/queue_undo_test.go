package quorum

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// No matter when a wait is cancelled, it leaves no orphaned lease or place in the queue.
// Faults: B63.
func TestCancelledAtAnyMomentAtScale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		c.delay(time.Millisecond)
		processes := []*Backend{c.open(nil), c.open(nil)}
		rnd := rand.New(rand.NewPCG(1, 2))
		won, cancelled := 0, 0
		for range scaled(20, 1000) {
			var wg sync.WaitGroup
			var mu sync.Mutex
			for i := range 50 {
				name, b := fmt.Sprint("n", i%10), processes[i%2]
				ctx, cancel := context.WithTimeout(t.Context(), time.Duration(rnd.IntN(10_000))*time.Microsecond)
				hold := time.Duration(rnd.IntN(2_000)) * time.Microsecond
				wg.Go(func() {
					defer cancel()
					l, err := b.Acquire(ctx, contract.Request{Name: name, TTL: 10 * time.Second})
					mu.Lock()
					if err == nil {
						won++
					} else {
						cancelled++
					}
					mu.Unlock()
					if err == nil {
						time.Sleep(hold)
						_ = l.Release(context.Background())
					}
				})
			}
			wg.Wait()
			c.wantNoKeys(time.Second)
		}
		t.Logf("%d won, %d cancelled", won, cancelled)
		if won == 0 || cancelled == 0 {
			t.Errorf("%d calls won and %d were cancelled, want some of each", won, cancelled)
		}
	})
}

// modes lists both lock modes. Shared locks need their own cases, because a node does not name their holders.
var modes = map[string]backend.Mode{"alone": backend.Exclusive, "shared": backend.Shared}

// longRequest returns a request whose TTL is longer than the waits in these tests.
func longRequest(mode backend.Mode) contract.Request {
	return contract.Request{Name: "x", TTL: 30 * time.Second, Mode: mode}
}

// acquireOnAll acquires the lock with a long TTL, and waits until every node has the lease.
func (c *memCluster) acquireOnAll(b *Backend) contract.Lease {
	l := c.acquire(b, longRequest(backend.Exclusive))
	time.Sleep(100 * time.Millisecond)
	return l
}

// One node grants in a round that fails, and its connection breaks before the client reads the grant or
// before the node reads the undo. No orphaned key stays on the node, whether the wait continues or not.
func TestAnUndoOverAConnectionThatBreaks(t *testing.T) {
	for what, mode := range modes {
		for lost, kind := range map[string]protocol.Kind{"grant": protocol.Acquire, "undo": protocol.Release} {
			for _, wait := range []time.Duration{time.Millisecond, time.Minute} {
				t.Run(fmt.Sprint(what, " ", lost, " ", wait), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { breakDuringUndo(t, mode, kind, wait) })
				})
			}
		}
	}
}

func breakDuringUndo(t *testing.T, mode backend.Mode, at protocol.Kind, wait time.Duration) {
	c := newMemCluster(t, 3)
	var broken atomic.Bool
	breaks := refuse(errReset)
	if at == protocol.Acquire {
		breaks = loseReply
	}
	b := c.open(only(0, func(_ int, n *memnode.Client) Node {
		return n.On(memnode.Send, atFirst(at, func(r memnode.Request) {
			broken.Store(true)
			breaks(r)
		}))
	}))
	held := c.acquireOnAll(c.open(nil))
	forgetLease(c.nodes[0])
	r := longRequest(mode)
	r.Wait = wait
	got := make(chan contract.Lease, 1)
	go func() {
		l, _ := b.Acquire(t.Context(), r)
		got <- l
	}()
	time.Sleep(betweenHeartbeats)
	if value, _, has := c.nodes[0].Get("redlock:{x}"); has || !broken.Load() {
		t.Errorf("the connection broke: %v, and the node has %q, want a broken connection and no key", broken.Load(), value)
	}
	_ = held.Release(t.Context())
	if l := <-got; l != nil {
		_ = l.Release(t.Context())
	} else if wait > betweenHeartbeats {
		t.Error("the waiter was not served")
	}
	c.wantNoKeys(time.Second)
}

// The first waiter of a process keeps the places of the others alive, long after their own last Enter.
func TestALongWaiterRemovesItsPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		c.acquireOnAll(c.open(nil))
		b := c.open(nil)
		ctx, cancel := context.WithCancel(t.Context())
		var first sync.WaitGroup
		defer first.Wait()
		defer cancel()
		first.Go(func() { _, _ = b.Acquire(ctx, longRequest(backend.Exclusive)) })
		time.Sleep(time.Second)

		second := longRequest(backend.Exclusive)
		second.Wait = time.Minute
		if _, err := b.Acquire(t.Context(), second); !errors.Is(err, lockerr.ErrHeld) {
			t.Fatalf("got %v, want ErrHeld", err)
		}
		if st, err := b.Inspect(t.Context(), second.Name); err != nil || st.Waiting != 1 {
			t.Errorf("the queue has %d places (%v), want only the first waiter's", st.Waiting, err)
		}
	})
}
