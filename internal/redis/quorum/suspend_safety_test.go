package quorum

import (
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// sleep suspends the machine of a process for d, while the clocks of the nodes continue.
func (c *memCluster) sleep(suspend func(time.Duration), d time.Duration) {
	suspend(d)
	for _, m := range c.nodes {
		m.ShiftClock(d)
	}
}

// A caller has the vote of node 0, and is suspended while it is still connecting to the other nodes. Meanwhile
// another client stores a minimum hold on nodes 0 and 1.
// Faults: F87.
func TestAnExpiredVoteCannotBypassAMinimumHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b := c.openWith(&Config{NodeTimeout: 200 * time.Millisecond}, func(i int, n *memnode.Client) Node {
			dial := []time.Duration{0, 220 * time.Millisecond, 230 * time.Millisecond}[i]
			return n.On(memnode.Hello, once(delayRequest(dial)))
		})
		suspend := Suspendable(b)
		time.AfterFunc(210*time.Millisecond, func() {
			c.sleep(suspend, 1100*time.Millisecond)
			keepFor(t, c.open(only(2, unreachable().wrap)), "x", time.Hour)
		})
		_, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: time.Second, NoWait: true})
		if _, kept := errors.AsType[*backend.KeptError](err); !kept {
			t.Errorf("got %v, want a KeptError", err)
		}
	})
}

// A record that took longer than a TTL to store may have been missed by a node that was restored.
func TestKeepIgnoresAQuorumAfterItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b := c.open(func(_ int, n *memnode.Client) Node {
			return n.On(memnode.Send, atFirst(protocol.Keep, delayReply(10*time.Millisecond)))
		})
		suspend := Suspendable(b)
		l := c.acquire(b, request10s)
		time.AfterFunc(5*time.Millisecond, func() { c.sleep(suspend, time.Minute) })
		if err := l.Keep(t.Context(), time.Hour); !errors.Is(err, lockerr.ErrLost) {
			t.Errorf("Keep returned %v after a suspension of a minute, want ErrLost", err)
		}
	})
}

// The length of a suspension can be measured only by a clock that may be wrong.
func TestSuspendedTimeEarnsNoQuarantineCredit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		var mu sync.Mutex // guards most
		var most time.Duration
		b := c.open(func(_ int, n *memnode.Client) Node {
			return n.On(memnode.Watch, func(r memnode.Request) {
				mu.Lock()
				most = max(most, time.Duration(r.Body.(protocol.Watch).Credit)*time.Millisecond)
				mu.Unlock()
				r.Pass()
			})
		})
		suspend := Suspendable(b)
		c.nodes[0].Restart(true)
		c.acquire(b, request10s)
		time.Sleep(time.Second)
		c.sleep(suspend, time.Hour)
		time.Sleep(2 * time.Second)
		mu.Lock()
		defer mu.Unlock()
		if most <= time.Second || most > 3*time.Second {
			t.Errorf("the client reported a credit of %v after 3s awake, want more than 1s and at most 3s", most)
		}
	})
}
