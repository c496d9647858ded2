package explore

import (
	"flag"
	"runtime/debug"
	"testing"
	"time"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/testutil/soak"
)

var all = flag.Bool("explore.all", false, "also the worlds that take seconds")

// TestWorlds visits every state of small worlds.
func TestWorlds(t *testing.T) {
	visit(t, small)
	if *all {
		visit(t, medium)
	}
}

// TestSoakWorlds visits every state of worlds with millions of them.
func TestSoakWorlds(t *testing.T) {
	soak.Only(t)
	visit(t, large)
}

func visit(t *testing.T, worlds []world) {
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // most of the heap is the memo, which stays
	for _, w := range worlds {
		t.Run(w.name, func(t *testing.T) {
			r, err := Search(&w.World)
			if err != nil {
				t.Fatalf("world failed: %v", err)
			}
			t.Logf("%d states; everybody is served within %v", r.States, r.Longest.Round(time.Millisecond))
			if !r.Sent[protocol.Enter] {
				t.Error("nobody ever waited in the queue")
			}
			if (w.Tie || w.Counters != World{}.Counters || w.Floors != World{}.Floors) && !r.Sent[protocol.Raise] {
				t.Error("no token was ever raised")
			}
		})
	}
}
