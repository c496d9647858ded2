package quorum

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/lockerr"
)

// A waiter that reaches only a minority of the nodes does not block other clients.
// Faults: F62.
func TestAWaiterOnAMinorityWithdraws(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 5)
		ts := newTaps()
		b := c.open(func(i int, n *memnode.Client) Node {
			if i < 3 {
				return ts.wrap(i, n)
			}
			return n
		})
		other := c.open(nil)
		held := c.acquire(other, request10s)
		time.Sleep(100 * time.Millisecond) // the lease reaches all nodes
		q := &waiters{cluster: c}
		go func() { _, _ = b.Acquire(t.Context(), request10s) }()
		time.Sleep(100 * time.Millisecond)
		ts.cutOff.Store(true)
		for _, m := range c.nodes[:3] {
			m.CutListeners()
		}
		q.wait(1, other, 0)
		released := time.Now()
		_ = held.Release(t.Context())
		q.want(1)
		if took := q.at[0].Sub(released); took > time.Second {
			t.Errorf("served after %v, want at most 1s", took)
		}
		time.Sleep(3 * time.Second)
		if waits, _ := pendingWork(b); waits {
			t.Error("the waiter that reaches only a minority is still in the queue")
		}
		c.wantNoKeys(10 * time.Second)
	})
}

// The first waiter reaches only one node, and the waiters behind it need that node for their quorum. It delays them
// no longer than a stopped process would, however many callers wait in its process.
// Faults: F62.
func TestAWaiterOnAMinorityWhileOthersAreDownAtScale(t *testing.T) {
	for phase := time.Duration(0); phase < beat; phase += scaled(beat/5, beat/20) {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 5)
			c.delay(time.Millisecond)
			ts := newTaps()
			minority := c.open(func(i int, n *memnode.Client) Node {
				if i == 0 {
					return n
				}
				return ts.wrap(i, n)
			})
			others := c.open(nil)
			held := c.acquire(others, request10s)
			time.Sleep(100 * time.Millisecond) // the lease reaches all nodes
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			for range 10 {
				go func() { _, _ = minority.Acquire(ctx, request10s) }()
			}
			time.Sleep(200 * time.Millisecond)
			q := &waiters{cluster: c}
			for i := range 3 {
				q.wait(i, others, 0)
			}
			time.Sleep(phase)
			ts.cutOff.Store(true)
			ts.dropWakes.Store(true)
			c.nodes[3].Freeze()
			c.nodes[4].Freeze()
			released := time.Now()
			_ = held.Release(t.Context())
			q.wg.Wait()
			bound := queueTTL + beat
			if waited := q.longest(released, 0); waited > bound {
				t.Errorf("waited for %v, want at most %v", waited, bound)
			}
			c.nodes[3].Thaw()
			c.nodes[4].Thaw()
		})
	}
}

// Callers return to the queue after an outage. In the next outage, ConnectWait starts from zero for all of them.
func TestWaitersSurviveTwoSeparateOutages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		ts := newTaps()
		b, rival := c.open(ts.wrap), c.open(nil)
		held := c.acquire(rival, request10s)
		start := time.Now()
		at := func(d time.Duration) { time.Sleep(d - time.Since(start)) }
		q := &waiters{cluster: c}
		q.wait(0, b, 0)
		at(1500 * time.Millisecond)
		ts.cutOff.Store(true)
		// The first caller leaves the queue at 4 s and retries until 6 s. Callers that arrive meanwhile stay in the
		// queue for two seconds, so the first caller then finds another waiter there.
		at(3900 * time.Millisecond)
		q.wait(0, b, 0)
		at(5000 * time.Millisecond)
		q.wait(0, b, 0)
		at(6500 * time.Millisecond)
		ts.cutOff.Store(false)
		at(time.Minute)
		ts.cutOff.Store(true)
		at(time.Minute + 5*time.Second)
		ts.cutOff.Store(false)
		at(time.Minute + 10*time.Second)
		_ = held.Release(t.Context())
		q.want(3)
	})
}

// A node whose clock moved during a wait gets no frame.
func TestANodeLosesItsVoteWhileCallersWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b := c.open(nil)
		held := c.acquire(c.open(nil), request10s)
		q := &waiters{cluster: c}
		q.wait(0, b, 20*time.Second)
		c.nodes[0].ShiftClock(2 * time.Second)
		time.Sleep(client.HelloInterval + betweenHeartbeats) // a hello detects the jump
		_ = held.Release(t.Context())
		time.Sleep(100 * time.Millisecond)
		if _, _, has := c.nodes[0].Get("redlock:{x}"); has || q.served() != 1 {
			t.Errorf("served %d waiters, and the node whose clock jumped has the lease: %v; want 1 and false", q.served(), has)
		}
		q.want(1)
	})
}

// A node's data is rolled back during a wait, which the reply to the next acquire request reveals.
// Faults: F15.
func TestANodeIsRolledBackWhileCallersWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b := c.open(nil)
		held := c.acquire(c.open(nil), request10s)
		putBack := c.nodes[0].Snapshot()
		time.Sleep(time.Millisecond) // so that the next token is larger
		q := &waiters{cluster: c}
		q.wait(0, b, 20*time.Second)
		putBack()
		_ = held.Release(t.Context())
		time.Sleep(100 * time.Millisecond)
		if q.served() != 1 || votes(t, b, 0) || !votes(t, b, 1) {
			t.Errorf("served %d waiters, and the rolled-back node votes: %v; want 1 waiter and only that node excluded", q.served(), votes(t, b, 0))
		}
		q.want(1)
	})
}

// Queue operations succeed, but every acquire request fails. That also counts as an outage.
func TestFramesFailWhileCallersWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		began := time.Now()
		b := c.open(func(_ int, n *memnode.Client) Node {
			return interceptOps(n, func(op protocol.Op) error {
				if op.Kind == protocol.Acquire && time.Since(began) >= betweenHeartbeats {
					return errReset
				}
				return nil
			})
		})
		c.holdFor(c.open(nil), betweenHeartbeats)
		r := request10s
		r.Wait = time.Minute
		_, err := b.Acquire(t.Context(), r)
		if took := time.Since(began); !errors.Is(err, lockerr.ErrNoQuorum) || took > betweenHeartbeats+b.cfg.ConnectWait+2*beat {
			t.Errorf("after %v: got %v, want ErrNoQuorum soon after ConnectWait", took, err)
		}
		c.wantNoKeys(time.Second)
	})
}

// All nodes lose their data while many callers wait. No caller spins, and all are served once the nodes vote
// again.
// Faults: B98.
func TestFlushedUnderWaitersAtScale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		c.delay(time.Millisecond)
		b, ts := c.openTapped()
		held := c.acquire(b, request10s)
		callers := scaled(25, 100)
		var wg sync.WaitGroup
		served := 0
		for range callers {
			wg.Go(func() {
				l := c.acquire(b, request10s)
				served++ // guarded by the lock under test
				_ = l.Release(t.Context())
			})
		}
		time.Sleep(2 * time.Second)
		for _, m := range c.nodes {
			m.Wipe()
		}
		flushed := time.Now()
		_ = held.Release(t.Context())
		wg.Wait()
		took := time.Since(flushed)
		// The limit allows for 45.3 s of quarantine, plus the rest of the last back-off.
		if served != callers || took > time.Minute {
			t.Errorf("%d of %d were served within %v, want all within a minute", served, callers, took)
		}
		if asked := ts.count(protocol.Enter) + ts.count(protocol.Acquire); asked > 3*callers*100 {
			t.Errorf("got %d requests, want at most %d", asked, 3*callers*100)
		}
		c.wantNoKeys(10 * time.Second)
	})
}
