package quorum_test

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/engine"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/quorum"
	"example.com/redlock/internal/testutil/backendtest"
)

// TestConformance runs the conformance suite on in-memory nodes. Package test/integration uses real
// servers.
func TestConformance(t *testing.T) {
	for _, n := range []int{1, 4} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			t.Parallel()
			servers := make(conformanceNodes, n)
			for i := range servers {
				servers[i] = memnode.New(fmt.Sprintf("node%d", i+1))
			}
			first := servers.open(t)
			first.Init(t.Context(), backend.InitOptions{Force: true})
			if err := first.Close(t.Context()); err != nil {
				t.Fatal(err)
			}
			backendtest.Run(t, backendtest.Harness{Open: servers.open, Entries: servers.entries, EndSessions: servers.end, Plant: servers.plant})
		})
	}
}

// conformanceNodes are the nodes behind a Harness.
type conformanceNodes []*memnode.Node

var conformanceKeys = protocol.Keyspace{Namespace: "redlock"}

func (j conformanceNodes) open(t *testing.T) engine.Backend {
	nodes := make([]quorum.Node, len(j))
	for i, s := range j {
		nodes[i] = s.Client()
	}
	b, err := quorum.New(nodes, &quorum.Config{Logger: slog.New(slog.DiscardHandler), NodeTimeout: 2 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func (j conformanceNodes) entries(_ *testing.T, name string) (n int) {
	for _, s := range j {
		for _, key := range s.Keys() {
			if key == conformanceKeys.Lease(name) || key == conformanceKeys.Queue(name) || key == conformanceKeys.Readers(name) {
				n++
			}
		}
	}
	return n
}

func (j conformanceNodes) end(_ *testing.T, name string) {
	for _, s := range j {
		s.Delete(conformanceKeys.Queue(name))
		s.Delete(conformanceKeys.Lease(name))
		s.Delete(conformanceKeys.Trace(name))
	}
}

func (j conformanceNodes) plant(t *testing.T, name string) func() {
	key := conformanceKeys.Lease(name)
	for _, s := range j {
		s.Set(key, "foreign", time.Hour)
	}
	return func() {
		for _, s := range j {
			if value, _, _ := s.Get(key); value != "foreign" {
				t.Errorf("the foreign value has become %q", value)
			}
			s.Delete(key)
		}
	}
}
