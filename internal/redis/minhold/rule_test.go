package minhold

import (
	"fmt"
	"math/bits"
	"slices"
	"strings"
	"testing"

	"example.com/redlock/internal/testutil/soak"
)

// This file checks the rule of the package comment in every order of events: one holder keeps
// a name, an operator frees it, and nodes forget and are restored, several at a time.

// rule is the rule, or the rule with one mistake.
type rule struct {
	nodes, quorum, losses int

	asksTooFew, asksAnybody, asksEarly, keepsSlowly, liftsAnyQuarantine, copiesNoMarks, copiesBlindly bool
}

// The tokens. The older one is what a failed attempt has left on one node.
const older, ours = 1, 2

// records is what a node has of the name: the tokens of the record and of the mark, or 0.
type records struct{ kept, freed uint8 }

func (r rule) merge(into, from records) records {
	m := records{max(into.kept, from.kept), max(into.freed, from.freed)}
	if r.copiesBlindly && from.kept != 0 {
		m.kept = from.kept
	}
	if m.kept <= m.freed {
		m.kept = 0
	}
	return m
}

type modelNode struct {
	records
	leased, out bool
	// young tells that it forgot during the write under way, which is shorter than a quarantine.
	young bool
	// asked are the nodes that its restorer has heard, read is what they said.
	asked  uint8
	read   records
	copied bool
}

type stage uint8

const (
	keeping stage = iota
	isKept
	freeing
	isFree
)

type state struct {
	nodes  [5]modelNode
	stage  stage
	acks   uint8
	losses int
}

// moves calls next with every state that can follow s.
func (r rule) moves(s state, next func(what string, node int, s state)) {
	if v := s; s.stage == isKept || s.stage != isFree && bits.OnesCount8(s.acks) >= r.quorum {
		v.stage, v.acks = s.stage+1, 0
		for i := range v.nodes {
			v.nodes[i].young = false
		}
		next("stage", int(v.stage), v)
	}
	for i, n := range s.nodes[:r.nodes] {
		write := func(what string, during stage, written records) {
			v := s
			if v.nodes[i].records = r.merge(n.records, written); s.stage == during {
				v.acks |= 1 << i
			}
			next(what, i, v)
		}
		if n.leased && !n.out {
			write("keep at", keeping, records{kept: ours})
		}
		if s.stage >= freeing {
			write("free at", freeing, records{freed: ours})
		}
		if v := s; s.losses < r.losses {
			v.losses++
			v.nodes[i] = modelNode{out: true, young: s.stage == keeping && !r.keepsSlowly || s.stage == freeing}
			v.nodes[i].copied = n.copied && r.liftsAnyQuarantine
			next("forget", i, v)
		}
		if n.out {
			r.restore(s, i, next)
		}
	}
}

// restore makes the moves of the client that ends the quarantine of node i.
func (r rule) restore(s state, i int, next func(string, int, state)) {
	n, need := s.nodes[i], r.nodes-r.quorum+1
	if r.asksTooFew {
		need--
	}
	switch {
	case n.copied && !n.young:
		s.nodes[i] = modelNode{records: n.records}
		next("lift", i, s)
	case n.copied, n.young && !r.asksEarly:
	case bits.OnesCount8(n.asked) >= need:
		s.nodes[i] = modelNode{records: r.merge(n.records, n.read), out: true, young: n.young, copied: true}
		next("copy to", i, s)
	default:
		for j, other := range s.nodes[:r.nodes] {
			if r.copiesNoMarks {
				other.freed = 0
			}
			if v := s; j != i && (!other.out || r.asksAnybody) {
				v.nodes[i].asked, v.nodes[i].read = n.asked|1<<j, r.merge(n.read, other.records)
				next("ask", j, v)
			}
		}
	}
}

// wrong reports whether a kept name could be taken, or a freed one could not.
func (r rule) wrong(s state) bool {
	against := 0
	for _, n := range s.nodes[:r.nodes] {
		if !n.out && (s.stage == isKept && n.kept != ours || s.stage == isFree && n.kept != 0) {
			against++
		}
	}
	return against > r.nodes-r.quorum
}

// search returns a shortest way to a wrong state, or nothing, and how many states it has seen.
func (r rule) search() (trace string, seen int) {
	type step struct {
		state
		what       string
		node, from int
	}
	var first state
	for i := range r.nodes {
		first.nodes[i].leased = true
	}
	first.nodes[0].kept = older
	steps, known := []step{{state: first}}, map[state]bool{first: true}
	for at := 0; at < len(steps); at++ {
		if r.wrong(steps[at].state) {
			var way []string
			for ; at > 0; at = steps[at].from {
				way = slices.Insert(way, 0, fmt.Sprint(steps[at].what, " ", steps[at].node))
			}
			return strings.Join(way, ", "), len(steps)
		}
		r.moves(steps[at].state, func(what string, node int, s state) {
			if !known[s] {
				known[s] = true
				steps = append(steps, step{s, what, node, at})
			}
		})
	}
	return "", len(steps)
}

func (r rule) holds(t *testing.T) {
	trace, seen := r.search()
	if t.Logf("%d of %d nodes, %d losses: %d states", r.quorum, r.nodes, r.losses, seen); trace != "" {
		t.Errorf("want no wrong state, but these steps reach one: %s", trace)
	}
}

func TestTheRuleHoldsInEveryOrder(t *testing.T) {
	rule{nodes: 3, quorum: 2, losses: 4}.holds(t)
	rule{nodes: 4, quorum: 3, losses: 2}.holds(t)
}

func TestSoakTheRuleOnFiveNodes(t *testing.T) {
	soak.Only(t)
	rule{nodes: 5, quorum: 3, losses: 2}.holds(t)
}

func TestEachPartOfTheRuleIsNeeded(t *testing.T) {
	for mistake, r := range map[string]rule{
		"one node too few is asked":          {asksTooFew: true},
		"a node in quarantine counts":        {asksAnybody: true},
		"it asks before the credit is full":  {asksEarly: true},
		"keeping outlasts a quarantine":      {keepsSlowly: true},
		"the lift names no quarantine":       {liftsAnyQuarantine: true},
		"marks are not copied":               {copiesNoMarks: true},
		"a smaller token replaces a greater": {copiesBlindly: true},
	} {
		r.nodes, r.quorum, r.losses = 3, 2, 2
		trace, _ := r.search()
		if t.Logf("%s: %s", mistake, trace); trace == "" {
			t.Errorf("%s: nothing goes wrong", mistake)
		}
	}
}
