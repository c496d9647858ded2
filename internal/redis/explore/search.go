package explore

import (
	"fmt"
	"slices"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

const (
	// maxMoves is more than any order takes that has an end.
	maxMoves = 2000
	// maxKnown bounds the states of processes that are kept, at some kilobytes each.
	maxKnown = 50_000
)

// Result is what a search has seen.
type Result struct {
	States int
	// Longest is the latest that a caller was served.
	Longest time.Duration
	// Sent has the kinds of operations that occurred.
	Sent map[protocol.Kind]bool
}

// search goes depth first.
type search struct {
	*Config
	Result
	first         state
	usual, faults []move
	symmetric     bool

	// visited has the states whose future was searched, with the detours that were left. A state
	// is entered only then, so a cycle runs into maxMoves.
	visited map[sum]int8
	path    []move
	err     error

	// Most moves repeat what a process or a node has done in another state of the others.
	steps    map[step]*process
	known    map[fingerprint]*process
	outcomes map[sum]*outcome
	mirror   mirror
	// running is the machine that takes a step, and runningAt the time of that step.
	running   machine
	runningAt monotime.Instant
}

// Search visits every state of a configuration. The error has the moves that lead to a violation.
func Search(cfg *Config) (Result, error) {
	x := newSearch(cfg)
	x.visit(x.settle(), x.Detours)
	x.States = len(x.visited)
	if x.err != nil {
		return x.Result, fmt.Errorf("%w\n%s", x.err, x.trace())
	}
	return x.Result, nil
}

func newSearch(cfg *Config) *search {
	x := &search{
		Config: cfg, Result: Result{Sent: map[protocol.Kind]bool{}}, visited: map[sum]int8{},
		usual: cfg.every(hear, come, wakeUp, read, readStray, tick, letGo, resume), faults: cfg.every(cfg.Of...),
		symmetric: cfg.Detours == 0, // the fixed order prefers the first node
		steps:     map[step]*process{}, known: map[fingerprint]*process{}, outcomes: map[sum]*outcome{}, mirror: mirror{},
	}
	x.first.now = start
	for p := range cfg.processes() {
		x.first.processes[p] = host{x, p}.newProcess()
	}
	var numbers []uint64
	for n := range cfg.Nodes {
		x.first.servers[n] = cfg.newServer(n)
		numbers = append(numbers, max(cfg.Counters[n], cfg.Floors[n]))
	}
	// A number that a quorum has reached may have been a token.
	slices.Sort(numbers)
	if ahead := numbers[cfg.Nodes-client.Majority(cfg.Nodes)]; ahead > 0 {
		x.first.highest = uint64(micros(start)) + ahead
		x.first.written = x.first.highest
	}
	return x
}

// settle returns the state in which the search begins.
func (x *search) settle() state {
	s, messages := x.first, x.every(hear, wakeUp, read)
	for _, m := range x.every(come)[:x.Settled] {
		for next := []move{m}; len(next) > 0 && x.err == nil; next = x.possible(nil, &s, messages) {
			s = x.after(&s, next[0])
		}
		if x.Callers[m.caller].Dies {
			s = x.after(&s, move{kind: Die, process: m.process})
		}
	}
	return s
}

func (x *search) visit(s state, detours int8) {
	key := s.sum(x.Config, x.symmetric)
	if had, seen := x.visited[key]; seen && had >= detours || x.err != nil {
		return
	}
	if len(x.known) > maxKnown {
		clear(x.known)
		clear(x.steps)
		clear(x.outcomes)
	}
	for i, m := range x.moves(make([]move, 0, 32), &s) {
		left := detours
		if x.Detours > 0 && i > 0 && m.kind < Cancel {
			left--
		}
		if left < 0 {
			continue
		}
		x.visit(x.after(&s, m), left)
		if x.err != nil {
			return
		}
		x.path = x.path[:len(x.path)-1]
	}
	x.visited[key] = detours
}

// moves appends what can happen next. Time passes only when nothing else can, except by a fault.
func (x *search) moves(moves []move, s *state) []move {
	moves = x.possible(moves, s, x.usual)
	switch {
	case len(moves) == 0 && x.nextTimer(s) == 0:
		x.judgeEnd(s)
		return nil
	case len(moves) == 0:
		moves = append(moves, move{kind: wait})
	case x.Prompt && moves[0].kind == hear:
		moves = moves[:1]
	}
	if int(s.faults) < x.Faults {
		return x.possible(moves, s, x.faults)
	}
	if i := slices.IndexFunc(moves, func(m move) bool { return x.private(s, m) }); i >= 0 {
		return moves[i : i+1]
	}
	return moves
}

// private reports whether no caller can tell when a move happens, so that one order stands for
// all. That holds for a finished process: for what it hears, and for releases that find nothing.
func (x *search) private(s *state, m move) bool {
	p := s.processes[m.process]
	if !p.finished || m.kind != read {
		return p.finished && (m.kind == hear || m.kind == wakeUp)
	}
	wire, trial := &s.wires[m.process][m.node], *s
	r := p.requests[m.node][len(wire.answers)]
	return r.op.Kind == protocol.Release && wire.stray == nil &&
		x.serve(&trial, int(m.node), r, false, nil).after.sum == s.servers[m.node].sum
}

func (x *search) possible(moves []move, s *state, among []move) []move {
	for _, m := range among {
		if x.can(s, m) {
			moves = append(moves, m)
		}
	}
	return moves
}

// after adds a move to the path, and returns the state that it leads to.
func (x *search) after(before *state, m move) state {
	x.path = append(x.path, m)
	if len(x.path) > maxMoves {
		x.fail("there is no end")
	}
	s := *before
	if m.kind >= Cancel {
		s.faults++
	}
	x.apply(&s, m)
	x.judge(before, &s)
	return s
}

// fail ends the search.
func (x *search) fail(format string, args ...any) {
	if x.err == nil {
		x.err = fmt.Errorf(format, args...)
	}
}
