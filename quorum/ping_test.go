package quorum

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/memnode"
)

// A node that is marked as durable has restarted. Only its settings show whether it needs a quarantine.
func TestPingVerifiesADurableNode(t *testing.T) {
	for name, c := range map[string]struct {
		change       func(*protocol.ExamReply)
		first, later error
	}{
		"unreadable settings": {func(r *protocol.ExamReply) { r.Config = nil }, backend.ErrNotPermitted, backend.ErrNotPermitted},
		"no longer durable":   {func(r *protocol.ExamReply) { r.Config["appendfsync"] = "everysec" }, backend.ErrQuarantined, nil},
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
				if err := b.ping(t.Context()); !errors.Is(err, want) {
					t.Errorf("%s: ping = %v, want %v", name, err, want)
				}
				time.Sleep(time.Minute)
			}
		})
	}
}
