package quorum

import (
	"context"
	"errors"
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

// movableAddress is a node whose hellos and calls can be pointed at another server.
type movableAddress struct {
	Node
	server atomic.Pointer[memnode.Client]
}

func (a *movableAddress) pointAt(n *memnode.Node) { a.server.Store(n.Client()) }

func (a *movableAddress) Hello(ctx context.Context, h protocol.Hello) (protocol.HelloReply, error) {
	return a.server.Load().Hello(ctx, h)
}

func (a *movableAddress) Call(ctx context.Context, c *protocol.Call) (*protocol.Reply, error) {
	return a.server.Load().Call(ctx, c)
}

func (a *movableAddress) Send(c *protocol.Call, done func(*protocol.Reply, error)) {
	a.server.Load().Send(c, done)
}

func (c *memCluster) openMovable() (*Backend, []*movableAddress) {
	var addresses []*movableAddress
	b := c.open(func(i int, n *memnode.Client) Node {
		a := &movableAddress{Node: n}
		a.server.Store(n)
		addresses = append(addresses, a)
		return a
	})
	return b, addresses
}

// Two addresses swap their servers, the client inspects them, and one swaps back. Both now lead to one server.
func TestAnInspectionGivesNoServerTwoVotes(t *testing.T) {
	for name, inspect := range map[string]func(context.Context, *Backend){
		"Ping":  func(ctx context.Context, b *Backend) { _ = b.Ping(ctx) },
		"Nodes": func(ctx context.Context, b *Backend) { b.Nodes(ctx) },
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 3)
			b, addresses := c.openMovable()
			c.holdFor(b, 0)
			time.Sleep(10 * time.Millisecond)
			addresses[0].pointAt(c.nodes[1])
			addresses[1].pointAt(c.nodes[0])
			c.nodes[0].Delay(time.Millisecond)
			inspect(t.Context(), b)
			time.Sleep(10 * time.Millisecond)
			addresses[0].pointAt(c.nodes[0])

			writer := c.open(func(i int, n *memnode.Client) Node {
				if i == 0 {
					_ = n.Close()
				}
				return n
			})
			r := contract.Request{Name: "x", TTL: 10 * time.Second, Wait: 3 * time.Second}
			c.acquire(writer, r)
			r.Mode = backend.Shared
			if _, err := b.Acquire(t.Context(), r); err == nil {
				t.Errorf("after %s, a reader holds the lock beside the writer", name)
			}

			addresses[1].pointAt(c.nodes[1])
			c.nodes[2].Down(true)
			time.Sleep(2 * refusedBackoff)
			r.Name = "y"
			c.acquire(b, r) // both addresses vote again
		})
	}
}

func TestPingCountsAServerOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b, addresses := c.openMovable()
		addresses[1].pointAt(c.nodes[0])
		c.nodes[2].Down(true)
		if err := b.Ping(t.Context()); !errors.Is(err, lockerr.ErrNoQuorum) {
			t.Errorf("ping = %v, want ErrNoQuorum", err)
		}
		synctest.Wait()
		c.nodes[0].Restart(false)
		for range 2 { // at the beginning of the quarantine, and after its time
			if err := b.Ping(t.Context()); err == nil {
				t.Error("ping has succeeded with one server of three")
			}
			time.Sleep(time.Minute)
		}
	})
}
