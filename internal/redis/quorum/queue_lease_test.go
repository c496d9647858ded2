package quorum

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// A lease that was waited for has its whole TTL, without any renewal.
func TestALeaseThatWasWaitedFor(t *testing.T) {
	for _, least := range []time.Duration{0, 8 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 3)
			c.delay(time.Millisecond)
			b := c.open(nil)
			held := c.acquire(b, request10s)
			time.AfterFunc(5500*time.Millisecond, func() { _ = held.Release(context.Background()) })
			r := request10s
			r.MinValidity, r.NoRenew = least, true
			l := c.acquire(b, r)
			if left := time.Until(l.Deadline()); left < 9*time.Second {
				t.Errorf("%v left, want all of the TTL", left)
			}
		})
	}
}

// The handle of a lease that was waited for is good for the whole TTL.
func TestAHandleOfALeaseThatWasWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b := c.open(nil)
		handle, err := c.acquireAfterWait(b).Handle()
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(9 * time.Second)
		l, err := c.open(nil).Resume(t.Context(), handle, request10s)
		if err != nil {
			t.Fatal(err)
		}
		_ = l.Release(t.Context())
	})
}

// The former holder's release does not reach one node. The next lease is copied to that node once the old key has
// expired, although another client waits.
func TestALeaseSpreadsToANodeThatMissedARelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		ts := newTaps()
		former := c.open(only(2, ts.wrap))
		held := c.acquire(former, contract.Request{Name: "x", TTL: 2 * time.Second, NoRenew: true})
		time.Sleep(100 * time.Millisecond) // the lease reaches all nodes
		got := make(chan contract.Lease)
		go func() { got <- c.acquire(c.open(nil), request10s) }()
		time.Sleep(100 * time.Millisecond)
		q := &waiters{cluster: c}
		q.wait(0, c.open(nil), 0)
		ts.cutOff.Store(true)
		_ = held.Release(t.Context())
		l := <-got
		time.Sleep(request10s.TTL / 2) // past a renewal
		if value, left, _ := c.nodes[2].Get("redlock:{x}"); !strings.HasPrefix(value, idOf(l)) || left < 5*time.Second {
			t.Errorf("the late node has %q for %v, want the new lease for at least 5s", value, left)
		}
		_ = l.Release(t.Context())
		q.want(1)
	})
}

// leaseEvents records the events with which leases begin and end.
type leaseEvents struct {
	mu    sync.Mutex
	kinds []backend.EventKind
}

func (l *leaseEvents) observe(e backend.Event) {
	switch e.Kind {
	case backend.EventAcquired, backend.EventLost, backend.EventReleased:
		l.mu.Lock()
		defer l.mu.Unlock()
		l.kinds = append(l.kinds, e.Kind)
	}
}

func (l *leaseEvents) want(t *testing.T, kinds ...backend.EventKind) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Equal(l.kinds, kinds) {
		t.Errorf("events %q, want %q", l.kinds, kinds)
	}
}

// A lease is won and lost while its caller is busy in OnWait. The caller continues waiting, and is not notified of
// the loss, because that would cancel the context of its next lease.
func TestALeaseThatEndsBeforeItIsDelivered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		var events leaseEvents
		b := c.openWith(&Config{Observer: events.observe}, nil)
		c.holdFor(c.open(nil), betweenHeartbeats)
		lose := func() {
			time.Sleep(2 * beat)
			for _, m := range c.nodes {
				m.Delete("redlock:{x}")
			}
			time.Sleep(request10s.TTL)
		}
		var once sync.Once
		var lost atomic.Int64
		r := request10s
		r.OnWait = func(backend.Wait) { once.Do(lose) }
		r.Lost = func(error) { lost.Add(1) }
		l := c.acquire(b, r)
		time.Sleep(20 * time.Second)
		if left := time.Until(l.Deadline()); lost.Load() > 0 || left < 5*time.Second {
			t.Errorf("lost %d times, %v left, want no loss and at least 5s", lost.Load(), left)
		}
		if lose(); lost.Load() != 1 {
			t.Errorf("lost %d times, want once", lost.Load())
		}
		_ = l.Release(t.Context())
		synctest.Wait()
		events.want(t, backend.EventAcquired, backend.EventLost)
	})
}

// The nodes freeze just as the first waiter sends its acquire requests. Its context ends the wait, and the grants
// that arrive later are released.
func TestAnUndeliveredLeaseIsReleased(t *testing.T) {
	const wait = betweenHeartbeats + 100*time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		var events leaseEvents
		began := time.Now()
		b := c.openWith(&Config{Observer: events.observe}, func(i int, n *memnode.Client) Node {
			return interceptOps(n, func(op protocol.Op) error {
				if op.Kind == protocol.Acquire && time.Since(began) == betweenHeartbeats {
					c.nodes[i].Freeze()
				}
				return nil
			})
		})
		c.holdFor(c.open(nil), betweenHeartbeats)
		ctx, cancel := context.WithTimeout(t.Context(), wait)
		defer cancel()
		if _, err := b.Acquire(ctx, request10s); !contract.MayBeHeld(err) || errors.Is(err, lockerr.ErrHeld) {
			t.Errorf("got %v, want MayBeHeld and not ErrHeld", err)
		}
		if took := time.Since(began); took > wait+client.DefaultTimeout { // it tries to leave the queue
			t.Errorf("failed after %v, want at most %v", took, wait+client.DefaultTimeout)
		}
		for _, m := range c.nodes {
			m.Thaw()
		}
		c.wantNoKeys(time.Second)
		synctest.Wait()
		events.want(t)
	})
}
