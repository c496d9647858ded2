package explore

import (
	"flag"
	"testing"

	"example.com/redlock/internal/protocol"
	"example.com/redlock/internal/soak"
)

var all = flag.Bool("explore.all", false, "also worlds that take longer than a few seconds")

// size says when a world is explored.
type size uint8

const (
	small  size = iota // always: seconds
	medium             // make explore: a minute or two
	large              // make soak
)

func wants(process int) Client { return Client{Process: process} }
func reads(process int) Client { return Client{Process: process, Mode: protocol.Shared} }

var (
	two   = []Client{wants(0), wants(1)}
	three = []Client{wants(0), wants(1), wants(2)}
	// ofOne waits twice in one process.
	ofOne = []Client{wants(0), wants(1), wants(1)}
	mixed = []Client{reads(0), wants(1), reads(2)}
	pairs = []Client{wants(0), wants(0), wants(1), wants(1)}
	// apart each reach another quorum of three nodes.
	apart = []Client{{Process: 0, Cut: 0b001}, {Process: 1, Cut: 0b010}, {Process: 2, Cut: 0b100}}
)

var worlds = []struct {
	name string
	size size
	World
}{
	{"one node", small, World{Nodes: 1, Clients: three, Ticks: 10}},
	{"one node, a message is slow", medium, World{Nodes: 1, Clients: three, Ticks: 10, Faults: 1, Of: Delay}},
	{"one node, a request is overtaken or doubled", small, World{Nodes: 1, Clients: two, Ticks: 10, Faults: 1, Of: Stray | Double}},
	{"one node, a message is lost", small, World{Nodes: 1, Clients: three, Ticks: 4, Faults: 1, Of: Loss}},
	{"one node, a process of two ends", small, World{Nodes: 1, Clients: ofOne, Ticks: 4, Faults: 1, Of: Crash}},
	{"one node, a lease is broken", small, World{Nodes: 1, Clients: two, Ticks: 12, Renew: true, Faults: 1, Of: Break}},
	{"one node, freed at once", small, World{Nodes: 1, Clients: three, Ticks: 4, Faults: 1, Of: Free}},
	{"one node, readers and a writer", small, World{Nodes: 1, Clients: mixed, Ticks: 6}},
	{"one node, a reader, a writer, a message is lost", small, World{Nodes: 1, Clients: mixed[:2], Ticks: 10, Faults: 1, Of: Loss}},
	{"three nodes", small, World{Nodes: 3, Clients: two, Ticks: 10}},
	{"three nodes, renewed", small, World{Nodes: 3, Clients: two, Ticks: 10, Renew: true}},
	{"three nodes, each reaches two", small, World{Nodes: 3, Clients: apart[:2], Ticks: 10}},
	{"three nodes, one in line, any fault", small, World{Nodes: 3, Clients: two, Ticks: 10, Late: true, Renew: true, Faults: 1, Of: anything}},

	{"three nodes, a process ends", medium, World{Nodes: 3, Clients: two, Ticks: 10, Faults: 1, Of: Crash}},
	{"three nodes, one gives up", medium, World{Nodes: 3, Clients: two, Ticks: 10, Faults: 1, Of: Cancel}},
	{"three nodes, a message is lost", medium, World{Nodes: 3, Clients: two, Ticks: 8, Faults: 1, Of: Loss}},
	{"three nodes, a request is overtaken", medium, World{Nodes: 3, Clients: two, Ticks: 4, Faults: 1, Of: Stray}},
	{"three nodes, a request is doubled", medium, World{Nodes: 3, Clients: two, Ticks: 4, Faults: 1, Of: Double}},
	{"three nodes, a message is slow", medium, World{Nodes: 3, Clients: two, Ticks: 2, Faults: 1, Of: Delay}},
	{"three nodes, one freezes", medium, World{Nodes: 3, Clients: two, Ticks: 2, Faults: 1, Of: Freeze}},
	{"three nodes, a lease is broken", medium, World{Nodes: 3, Clients: two, Ticks: 1, Renew: true, Faults: 1, Of: Break}},
	{"three nodes, one reaches a minority", medium, World{Nodes: 3, Clients: []Client{{Process: 0, Cut: 0b011}, wants(1)}, Ticks: 10}},
	{"three nodes, a reader and a writer", medium, World{Nodes: 3, Clients: mixed[:2], Ticks: 10}},
	{"three nodes, a reader and a writer, one fails", medium, World{Nodes: 3, Clients: mixed[:2], Ticks: 3, Faults: 1, Of: Loss | Crash | Cancel}},
	{"three nodes, readers and a writer in line, any fault", medium, World{Nodes: 3, Clients: mixed, Ticks: 2, Late: true, Faults: 1, Of: anything}},
	{"three nodes, readers and a writer in line, no operator", medium, World{Nodes: 3, Clients: mixed, Ticks: 4, Late: true, Faults: 1, Of: anything &^ (Break | Free)}},
	{"two nodes, three waiters", medium, World{Nodes: 2, Clients: three, Ticks: 4}},
	{"two nodes, a reader and a writer, a message is lost", medium, World{Nodes: 2, Clients: mixed[:2], Ticks: 2, Faults: 1, Of: Loss}},
	{"two nodes, readers and a writer", medium, World{Nodes: 2, Clients: mixed, Ticks: 2}},
	{"two nodes, two in line, any fault", medium, World{Nodes: 2, Clients: ofOne, Ticks: 8, Late: true, Renew: true, Faults: 1, Of: anything}},
	{"two nodes, two in line, two faults", medium, World{Nodes: 2, Clients: three, Ticks: 2, Late: true, Faults: 2, Of: anything}},
	{"two nodes, readers and a writer, any fault", medium, World{Nodes: 2, Clients: mixed, Ticks: 4, Late: true, Faults: 1, Of: anything}},
	{"two nodes, three in line, a process of two ends", medium, World{Nodes: 2, Clients: pairs, Ticks: 10, Late: true, Faults: 1, Of: Crash}},
	{"three nodes, one in line, two faults", medium, World{Nodes: 3, Clients: two, Ticks: 2, Late: true, Faults: 2, Of: anything}},
	{"three nodes, two in line, a loss or a crash", medium, World{Nodes: 3, Clients: three, Ticks: 10, Late: true, Faults: 1, Of: Loss | Crash}},
	{"three nodes, two in line, each reaches two", medium, World{Nodes: 3, Clients: apart, Ticks: 10, Late: true}},

	{"two nodes, two in line, two faults for longer", large, World{Nodes: 2, Clients: three, Ticks: 4, Late: true, Faults: 2, Of: anything}},
	{"three nodes, one in line, two faults for longer", large, World{Nodes: 3, Clients: two, Ticks: 4, Late: true, Renew: true, Faults: 2, Of: anything}},
	{"three nodes, two in line, any fault", large, World{Nodes: 3, Clients: ofOne, Ticks: 4, Late: true, Renew: true, Faults: 1, Of: anything}},
	{"three nodes, three in line, a process of two ends", large, World{Nodes: 3, Clients: pairs, Ticks: 4, Late: true, Faults: 1, Of: Crash}},
	{"three nodes, slow for longer", large, World{Nodes: 3, Clients: two, Ticks: 4, Faults: 1, Of: Delay}},
	{"three nodes, overtaken for longer", large, World{Nodes: 3, Clients: two, Ticks: 8, Renew: true, Faults: 1, Of: Stray}},
	{"three nodes, freed at once", large, World{Nodes: 3, Clients: two, Ticks: 2, Faults: 1, Of: Free}},
	{"three nodes, broken for longer", large, World{Nodes: 3, Clients: two, Ticks: 4, Renew: true, Faults: 1, Of: Break}},
	{"two nodes, a reader and a writer, any fault", large, World{Nodes: 2, Clients: mixed[:2], Ticks: 3, Renew: true, Faults: 1, Of: anything}},
	{"three nodes, readers and a writer in line for longer", large, World{Nodes: 3, Clients: mixed, Ticks: 8, Late: true, Faults: 1, Of: anything &^ (Break | Free)}},
	{"two nodes, three waiters, a process ends", large, World{Nodes: 2, Clients: three, Ticks: 2, Faults: 1, Of: Crash}},
	{"two nodes, three waiters for longer", large, World{Nodes: 2, Clients: three, Ticks: 10}},
}

// shape is how large a world is. What has occurred in worlds of one shape tells nothing of
// those of another, in which it never did.
type shape struct{ nodes, clients int }

// never lists the shapes in which everything has to occur, with what cannot.
var never = map[shape]occurred{
	// Each of the two has a process of its own, and nobody a place to lose with the other.
	{3, 2}: 1 << placesLapse,
	// Two nodes are a quorum only together: whoever holds the name has all votes.
	{2, 3}: 1<<joins | 1<<joinsAtRest | 1<<gainsVote,
}

// TestWorlds visits every state of small worlds. Where it visits all those of a shape that
// never lists, everything else has to occur in them.
func TestWorlds(t *testing.T) {
	seen := make([]occurred, len(worlds))
	t.Cleanup(func() {
		if *all && !t.Failed() {
			mustOccur(t, seen)
		}
	})
	for i, w := range worlds {
		if w.size == small && !slow || w.size == medium && *all {
			t.Run(w.name, func(t *testing.T) {
				t.Parallel()
				seen[i] = w.mustHold(t)
			})
		}
	}
}

// mustOccur demands, given what each world has seen, that everything occurred that can in
// worlds of its shape, unless some of them were not visited.
func mustOccur(t *testing.T, seen []occurred) {
	for s, impossible := range never {
		var together occurred
		visited := true
		for i, w := range worlds {
			if w.size != large && s == (shape{w.Nodes, len(w.Clients)}) {
				visited = visited && seen[i] != 0
				together |= seen[i]
			}
		}
		if missing := (1<<occurrences - 1) &^ (together | impossible); visited && missing != 0 {
			t.Errorf("with %+v, never occurred: %v", s, missing)
		}
		if together&impossible != 0 {
			t.Errorf("with %+v, occurred nevertheless: %v", s, together&impossible)
		}
	}
}

// TestSoakWorlds visits every state of worlds that are not that small, one after the other:
// each takes up to four gigabytes.
func TestSoakWorlds(t *testing.T) {
	soak.Only(t)
	for _, w := range worlds {
		if w.size == large {
			t.Run(w.name, func(t *testing.T) { w.mustHold(t) })
		}
	}
}

func (w *World) mustHold(t *testing.T) occurred {
	r, err := Search(w)
	t.Logf("%+v", *w)
	t.Logf("%d states, %d moves; waits of up to %d ticks; %v", r.States, r.Moves, r.Longest, r.Occurred)
	if err != nil {
		t.Fatalf("world failed: %v", err)
	}
	if !r.Occurred.has(handsOver) {
		t.Error("nobody was ever handed the name")
	}
	return r.Occurred
}
