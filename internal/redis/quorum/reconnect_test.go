package quorum

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/wait"
)

type helloCountingNode struct {
	*memnode.Client
	hellos *atomic.Int64
}

func (n helloCountingNode) Hello(ctx context.Context, h protocol.Hello) (protocol.HelloReply, error) {
	n.hellos.Add(1)
	return n.Client.Hello(ctx, h)
}

func TestHolderSlowsDownInALongOutage(t *testing.T) {
	onBlankNodes(t, func(t *testing.T, c *memCluster) {
		hellos := make([]atomic.Int64, len(c.nodes))
		b := c.openWith(&Config{BestEffort: true}, func(i int, n *memnode.Client) Node {
			return helloCountingNode{n, &hellos[i]}
		})
		c.acquire(b, contract.Request{Name: "x", TTL: time.Minute})
		time.Sleep(time.Second)
		c.nodes[0].Down(true)
		time.Sleep(7 * time.Second)
		synctest.Wait()
		hellos[0].Store(0)
		time.Sleep(10 * time.Second)
		synctest.Wait()
		most, reclaimedWithin := int64(41), 300*time.Millisecond
		if len(c.nodes) > 1 { // the others keep the lease
			most, reclaimedWithin = 12, wait.MaxLastingBackoff
		}
		if got := hellos[0].Load(); got > most {
			t.Errorf("%d hellos in 10 s, want at most %d", got, most)
		}
		c.nodes[0].Restart(false)
		c.nodes[0].Down(false)
		time.Sleep(reclaimedWithin)
		c.wantStored(keyOfX, true)
	})
}

// The timers of all nodes are due together, and the first one starts the hellos to all nodes. The other
// timers have already fired, and must not send a second hello.
func TestHolderRedialsEachNodeOncePerInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 9)
		hellos := make([]atomic.Int64, len(c.nodes))
		b := c.openWith(&Config{BestEffort: true}, func(i int, n *memnode.Client) Node { return helloCountingNode{n, &hellos[i]} })
		c.acquire(b, contract.Request{Name: "x", TTL: 30 * time.Second})
		for range 10 {
			c.onEachNode(func(m *memnode.Node) { m.Down(true) })
			time.Sleep(time.Second)
			synctest.Wait()
			for i := range hellos {
				hellos[i].Store(0)
			}
			const redials = 60
			time.Sleep(redials * client.RedialInterval)
			synctest.Wait()
			for i := range hellos {
				if got := hellos[i].Load(); got != redials {
					t.Fatalf("n%d got %d hellos, want %d", i, got, redials)
				}
			}
			c.onEachNode(func(m *memnode.Node) { m.Down(false) })
			time.Sleep(5 * time.Second)
		}
	})
}

func TestOnlyThePauseAfterALossIsReportedAsNotVoting(t *testing.T) {
	for _, keepsData := range []bool{true, false} {
		onBlankNodes(t, func(t *testing.T, c *memCluster) {
			var reported atomic.Bool
			b := c.openWith(&Config{BestEffort: true, Observer: func(e backend.Event) {
				if e.Kind == backend.EventNodeNotVoting {
					reported.Store(true)
				}
			}}, anonymous)
			c.acquire(b, request10s)
			time.Sleep(time.Second)
			c.nodes[0].Restart(keepsData)
			time.Sleep(2 * time.Second)
			if reported.Load() == keepsData {
				t.Errorf("data kept: %v, reported as not voting: %v, want %v", keepsData, reported.Load(), !keepsData)
			}
		})
	}
}

func TestThrottledLoginsAreRetriedSlowly(t *testing.T) {
	onBlankNodes(t, func(t *testing.T, c *memCluster) {
		var throttled atomic.Bool
		var hellos, subscriptions atomic.Int64
		logIn := func(refusals *atomic.Int64) memnode.Hook {
			return func(r memnode.Request) {
				if !throttled.Load() {
					r.Pass()
					return
				}
				refusals.Add(1)
				r.Answer(nil, &protocol.CallError{Throttled: true, Err: errors.New("too many logins")})
			}
		}
		b := c.openWith(&Config{BestEffort: true}, func(i int, n *memnode.Client) Node {
			if i > 0 {
				return n
			}
			return n.On(memnode.Hello, logIn(&hellos)).On(memnode.Listen, logIn(&subscriptions))
		})
		c.acquire(b, request10s)
		go func() { _, _ = b.Acquire(t.Context(), request10s) }()
		time.Sleep(time.Second)
		throttled.Store(true)
		c.nodes[0].Restart(false)
		time.Sleep(2 * time.Second)
		if h, s := hellos.Load(), subscriptions.Load(); h == 0 || h > 9 || s > 0 {
			t.Errorf("%d hellos and %d subscriptions in 2 s, want 1 to 9 and none", h, s)
		}
		throttled.Store(false)
		time.Sleep(client.LossPause / 2)
		c.wantStored(keyOfX, true)

		throttled.Store(true) // the connection for commands needs no new login
		c.nodes[0].CutListeners()
		time.Sleep(2 * time.Second)
		if s := subscriptions.Load(); s == 0 || s > 3 {
			t.Errorf("%d subscriptions in 2 s, want 1 to 3", s)
		}
	})
}
