package explore

import (
	"slices"
	"time"

	"example.com/redlock/internal/core"
	"example.com/redlock/internal/protocol"
)

// World says how big a world is, and what may happen in it.
type World struct {
	Nodes   int
	Clients []Client
	// Ticks is for how long anything may happen; then all is calm. A tick is the unit of
	// all times, and the longest that a node is waited for.
	Ticks int
	// Faults is how much may go wrong meanwhile, and Of what kinds.
	Faults int8
	Of     Fault
	// Late worlds begin when the first client holds the name, and the others stand in line.
	Late bool
	// Renew has holders extend, and join, what they have.
	Renew bool
}

// Client is one that waits, once.
type Client struct {
	Mode protocol.Mode
	// Process is the index of the process that it belongs to.
	Process int
	// Cut are the nodes that it cannot reach, a bit for each.
	Cut uint8
}

// Fault is a kind of what may go wrong, or several.
type Fault uint16

// The faults.
const (
	// Delay: a message takes longer than others. Without it, what is asked arrives in the
	// tick in which it was sent, in any order, and the answer, and what the node
	// publishes, right after.
	Delay Fault = 1 << iota
	// Stray: a request is overtaken by what is sent after it, as on a connection that was
	// cut, and nobody hears the answer. Double: that happens to a copy of it.
	Stray
	Double
	// Loss: a request, an answer or what a node publishes gets lost.
	Loss
	// Crash: a process ends, or stands still for ever.
	Crash
	// Cancel: a client gives up.
	Cancel
	// Break: an operator breaks a lease, which can no longer be extended. Free: he frees
	// the name at once.
	Break
	Free
	// Freeze: a node stands still, for as long as it likes.
	Freeze
	anything = 1<<iota - 1
)

const (
	maxNodes   = 3
	maxClients = 4
)

// orders are those of three nodes: worlds that differ by them only are the same.
var orders = [...][maxNodes]int{{0, 1, 2}, {1, 0, 2}, {0, 2, 1}, {2, 1, 0}, {1, 2, 0}, {2, 0, 1}}

// orders returns how many there are of the world's nodes.
func (w *World) orders() int { return []int{0, 1, 2, 6}[w.Nodes] }

// patience is for how many ticks somebody may wait once all is calm: for each of the others
// once until votes that are too few are given back. What went wrong may have left a lease
// behind, and then it takes a heartbeat to find that it is over; votes are given back
// meanwhile. Whatever went wrong besides may have the name then be handed to somebody who
// does not hear of it.
func (w *World) patience() int {
	ticks := times.Patience * time.Duration(len(w.Clients)-1)
	if w.Faults > 0 {
		ticks = max(ticks, ttl+times.Beat+time.Duration(w.Faults-1)*(times.Assign+times.Beat))
	}
	return int(ticks / tick)
}

func (w *World) quorum() int { return core.Majority(w.Nodes) }

// reaches reports whether what client i sends comes to node n.
func (w *World) reaches(i, n int) bool { return w.Clients[i].Cut>>n&1 == 0 }

// tick is the unit of time. The clocks of nodes run a little faster than it, so that
// what ends in the same tick ends at the node first.
const (
	tick     = 333 * time.Millisecond
	nodeTick = 336 * time.Millisecond
	epoch    = int64(1_000_000_000)
	name     = "n"
)

// The times of the protocol: those that are real ones in ticks, but for the TTL.
var times = core.LineTimes{
	Beat: 3 * tick, Share: 1, Life: 7 * tick, Assign: 5 * tick, AskAgain: tick, Patience: 2 * tick,
	Reach: 6 * tick, Enough: tick,
}

const (
	ttl      = 8 * tick
	patience = 1 // for how many ticks a node is waited for
)

var (
	drift = core.Drift{Rate: 0.01}
	conf  = protocol.Conf{Epoch: 1, Protocol: protocol.ProtocolVersion, N: 3, Q: 2, MaxTTL: ttl.Milliseconds(), Members: "m"}
)

// state is a world at one moment. It can be copied.
type state struct {
	parts   *parts
	nodes   [maxNodes]*server
	clients [maxClients]*client
	links   [maxClients][maxNodes]link
	// astray are the requests that were overtaken, or doubled, and an operator's, by node.
	astray [maxNodes]queue
	paces  [maxNodes]pace
	// left is how much may still go wrong.
	left int8
	claims
}

// pace is how a node works.
type pace uint8

const (
	steady pace = iota
	stopped
	catchingUp // it goes on, and takes what has come meanwhile before time passes
)

// link is what is on its way between a client and a node, each in order.
type link struct{ requests, answers, pushes queue }

// begin returns the world before anything has happened.
func (p *parts) begin() state {
	s := state{parts: p, left: p.world.Faults}
	for n := range p.world.Nodes {
		s.nodes[n] = p.newServer()
	}
	for i := range p.world.Clients {
		s.clients[i] = p.newClient(i)
	}
	if p.world.Late {
		for i := range p.world.Clients {
			s.make(move{kind: begins, client: int8(i)})
			s.settle()
		}
	}
	return s
}

// settle has all requests arrive.
func (s *state) settle() {
	for {
		list := slices.DeleteFunc(s.moves(nil), func(m move) bool { return m.kind != arrives })
		if len(list) == 0 {
			return
		}
		s.make(list[0])
	}
}

func (s *state) world() *World { return s.parts.world }

// sum stands for all that decides what can happen next, whatever the order of the nodes.
func (s *state) sum() uint64 {
	w := s.world()
	begin := mix(s.writer, s.reader)
	begin = mix(begin, uint64(s.freed)<<8|uint64(s.left))
	for i := range w.Clients {
		begin = mix(begin, uint64(s.broken[i])<<16|uint64(s.before[i])<<8|uint64(i))
	}
	var nodes [maxNodes]uint64
	for n := range w.Nodes {
		nodes[n] = s.sumOf(n)
	}
	least := ^uint64(0)
	for k, order := range orders[:w.orders()] {
		var sorted [maxNodes]uint64
		for n, at := range order {
			sorted[at] = nodes[n]
		}
		if !slices.IsSorted(sorted[:w.Nodes]) {
			continue // only nodes that are alike can stand in several orders
		}
		sum := begin
		for _, part := range sorted[:w.Nodes] {
			sum = mix(sum, part)
		}
		for _, c := range s.clients[:len(w.Clients)] {
			sum = mix(sum, s.parts.twin(c, k).sum)
		}
		least = min(least, sum)
	}
	return least
}

// sumOf stands for node n, and what is on its way to and from it.
func (s *state) sumOf(n int) uint64 {
	w := s.world()
	sum := s.astray[n].addTo(s.nodes[n].sum)
	sum = mix(sum, uint64(s.paces[n]))
	for i := range w.Clients {
		l := &s.links[i][n]
		sum = l.pushes.addTo(l.answers.addTo(l.requests.addTo(sum)))
		if !w.reaches(i, n) {
			sum = mix(sum, uint64(i))
		}
	}
	return sum
}
