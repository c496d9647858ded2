package difftest

import (
	"strings"
	"testing"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/test/internal/fixture"
)

// Somebody removes the mark of a node that writes no log. The log
// does not take that in, and the mark comes back with it. So the node still has no vote.
func TestMarkRemovedWithoutALog(t *testing.T) {
	f := setUpOn(t, startServer(t, "--appendonly", "yes"))
	hello := func(intent protocol.Intent) protocol.HelloReply {
		t.Helper()
		h, err := f.node.Hello(t.Context(), protocol.Hello{Keys: f.keys, Conf: usualConf, Nonce: "5f", Intent: intent})
		if err != nil || h.Standing != protocol.StandingOK {
			t.Fatalf("Hello returned %+v, %v; want StandingOK", h, err)
		}
		return h
	}
	marked := hello(protocol.IntentMarkDurable).Guard
	f.do("CONFIG", "SET", "appendonly", "no")
	f.do("DEL", f.keys.Durable())
	for range 2 {
		if h := hello(protocol.IntentCheck); !h.Durable || !h.Unlogged || h.Guard == marked {
			t.Errorf("Hello returned %+v, want Durable, Unlogged and another guard than %q", h, marked)
		}
	}

	f.do("CONFIG", "SET", "appendonly", "yes")
	await.True(t, patience, "the log has all", func() bool { return !hello(protocol.IntentCheck).Durable })
	f.do("CONFIG", "SET", "appendonly", "no")
	if h := hello(protocol.IntentCheck); h.Durable {
		t.Errorf("Hello returned %+v after the log was switched off again, want it not Durable", h)
	}
}

// A durable server is started without its log, on a snapshot, and gets a new log before
// anybody looks. Its data are those of the snapshot, so it is quarantined.
func TestDurableNodeFromASnapshot(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	start := func(appendonly string) *redisserver.Server {
		return fixture.StartServer(t, redisserver.Options{Dir: dir, Args: []string{"--appendonly", appendonly}})
	}
	f := setUpOn(t, start("yes"))
	markDurable := protocol.Hello{Keys: f.keys, Conf: usualConf, Intent: protocol.IntentMarkDurable}
	if h, err := f.node.Hello(t.Context(), markDurable); err != nil || !h.Durable {
		t.Fatalf("Hello returned %+v, %v; want Durable", h, err)
	}
	f.do("SAVE")
	if err := f.server.Kill(); err != nil {
		t.Fatal(err)
	}
	server := start("no")
	f.raw, f.node = connect(t, server.URL(), server.Addr())
	f.do("CONFIG", "SET", "appendonly", "yes")
	await.True(t, patience, "the server has a log", func() bool {
		return strings.Contains(f.do("INFO", "persistence"), "aof_rewrite_in_progress:0")
	})
	h, err := f.node.Hello(t.Context(), protocol.Hello{Keys: f.keys, Conf: usualConf, Nonce: "5f"})
	if err != nil || h.Standing != protocol.StandingQuarantined || !h.Durable {
		t.Errorf("Hello returned %+v, %v; want StandingQuarantined and Durable", h, err)
	}
}
