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
	"example.com/redlock/internal/shared/lockerr"
)

// A node that is marked as durable has restarted. Only its settings show whether it needs a quarantine.
func TestPingVerifiesADurableNode(t *testing.T) {
	for name, c := range map[string]struct {
		change       func(*protocol.ExamReply)
		first, later error
	}{
		"unreadable settings": {func(r *protocol.ExamReply) { r.Config = nil }, lockerr.ErrNotPermitted, lockerr.ErrNotPermitted},
		"no longer durable":   {func(r *protocol.ExamReply) { r.Config["appendfsync"] = "everysec" }, lockerr.ErrQuarantined, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			cluster := newMemCluster(t, 1)
			node := cluster.nodes[0]
			node.Durable(true)
			if s := cluster.open(nil).Init(t.Context(), backend.InitOptions{Durable: true})[0]; !s.Durable {
				t.Fatalf("Init returned %+v, want a durable node", s)
			}
			node.Restart(true)
			b := cluster.open(func(_ int, n *memnode.Client) Node { return n.On(memnode.Examine, alter(c.change)) })
			for _, want := range []error{c.first, c.later} {
				if err := b.Ping(t.Context()); !errors.Is(err, want) {
					t.Errorf("%s: ping = %v, want %v", name, err, want)
				}
				time.Sleep(time.Minute)
			}
		})
	}
}

// Ping returns before the slowest node has answered, but must still get that node to vote again.
func TestPingEndsTheQuarantineOfASlowNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		_ = c.openAndInit("abc", Config{}).Close(t.Context())
		c.at["c"].Delay(2 * pingObjectionWait)
		c.restartEmpty("c")
		b := c.open("abc", Config{})
		for range 2 { // the second ping must not cut off the first
			if err := b.Ping(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		c.wantStandings(b, "ok ok ok")
	})
}

// silentNode answers no hello, and counts those that are waiting.
type silentNode struct {
	Node
	waiting atomic.Int64
}

func (n *silentNode) Hello(ctx context.Context, _ protocol.Hello) (protocol.HelloReply, error) {
	n.waiting.Add(1)
	defer n.waiting.Add(-1)
	<-ctx.Done()
	time.Sleep(time.Millisecond) // so that a Close that does not wait returns first
	return protocol.HelloReply{}, &protocol.CallError{Err: ctx.Err()}
}

func TestPingsDoNotPileUpAtASilentNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		_ = c.openAndInit("abc", Config{}).Close(t.Context())
		silent := &silentNode{Node: c.at["c"].Client()}
		b := c.openNodes(append(c.nodes("ab"), silent), Config{})
		for range 10 {
			if err := b.Ping(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(pingObjectionWait)
		before := silent.waiting.Load()
		_ = b.Close(t.Context())
		if after := silent.waiting.Load(); before != 1 || after != 0 {
			t.Errorf("%d hellos were waiting before Close and %d after it, want 1 and 0", before, after)
		}
	})
}
