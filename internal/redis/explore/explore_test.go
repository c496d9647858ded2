package explore

import (
	"runtime/debug"
	"testing"
	"time"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/testutil/soak"
	"example.com/redlock/internal/testutil/testaid"
)

// TestExplore visits every state of small configurations.
func TestExplore(t *testing.T) {
	visit(t, small)
}

// TestExploreMedium visits every state of configurations that take seconds each.
func TestExploreMedium(t *testing.T) {
	testaid.OptIn(t, "make suite NAME=explore")
	visit(t, medium)
}

// TestSoakExplore visits every state of configurations with millions of them.
func TestSoakExplore(t *testing.T) {
	soak.Only(t)
	visit(t, large)
}

func visit(t *testing.T, configs []namedConfig) {
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // most of the heap is the memo, which stays
	for _, cfg := range configs {
		t.Run(cfg.name, func(t *testing.T) {
			r, err := Search(&cfg.Config)
			if err != nil {
				t.Fatalf("exploration failed: %v", err)
			}
			t.Logf("%d states; all callers are served within %v", r.States, r.Longest.Round(time.Millisecond))
			if !r.Sent[protocol.Enter] {
				t.Error("no caller ever waited in the queue")
			}
			if (cfg.Tie || cfg.Counters != Config{}.Counters || cfg.Floors != Config{}.Floors) && !r.Sent[protocol.Raise] {
				t.Error("no token was ever raised")
			}
		})
	}
}
