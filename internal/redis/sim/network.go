package sim

import (
	"math/rand/v2"
	"time"
)

// network is the links between clients and nodes, with their faults and their dice.
type network struct {
	rnd                       *rand.Rand
	latency, jitter           time.Duration
	drop, dup, reorder, split float64
	routes                    [][]route // by client and node
}

// route is both directions between a client and a node. All their connections share it.
type route struct{ toNode, toClient link }

type link struct {
	partition  barrier
	extraDelay time.Duration
}

// barrier holds things up while it is shut.
type barrier struct {
	closed  bool
	waiting []func()
}

// blocks reports whether the barrier is shut. If so, retry runs once it opens.
func (b *barrier) blocks(retry func()) bool {
	if b.closed {
		b.waiting = append(b.waiting, retry)
	}
	return b.closed
}

// open lets all continue, in any order.
func (b *barrier) open(rnd *rand.Rand) {
	waiting := b.waiting
	*b = barrier{}
	for _, i := range rnd.Perm(len(waiting)) {
		waiting[i]()
	}
}

// maxLag is how late a node may read what a broken connection still carries.
const maxLag = time.Second

func newNetwork(c Config) *network {
	n := &network{rnd: stream(c.Seed, streamNetwork), latency: c.Latency, jitter: c.Jitter}
	for range c.Clients {
		n.routes = append(n.routes, make([]route, c.Nodes))
	}
	return n
}

func (n *network) delay(l *link) time.Duration { return n.latency + l.extraDelay + n.upTo(n.jitter) }

func (n *network) upTo(d time.Duration) time.Duration {
	return time.Duration(n.rnd.Int64N(int64(d) + 1))
}

// lag draws how long something is held up: about a round trip, or much longer.
func (n *network) lag() time.Duration { return n.upTo(pick(n.rnd, 4*n.latency, maxLag/20, maxLag)) }

// chance draws only for what can happen, so that faults that were struck out
// of a script change no other draw.
func (n *network) chance(p float64) bool { return p > 0 && n.rnd.Float64() < p }

// inject makes a fault happen, and reports whether it is one of the network.
func (n *network) inject(f Fault) bool {
	switch f.Verb {
	case Partition:
		n.each(f.From, f.To, func(l *link) { l.partition.closed = true })
	case Heal:
		n.each(f.From, f.To, func(l *link) { l.partition.open(n.rnd) })
	case Slow:
		n.each(f.From, f.To, func(l *link) { l.extraDelay = f.For })
	case Drop:
		n.drop = f.Fraction
	case Dup:
		n.dup = f.Fraction
	case Reorder:
		n.reorder = f.Fraction
	case Split:
		n.split = f.Fraction
	default:
		return false
	}
	return true
}

// heal ends the faults that strike by chance, and those of the links of a node.
func (n *network) heal(node int) {
	n.drop, n.dup, n.reorder, n.split = 0, 0, 0, 0
	for _, routes := range n.routes {
		for _, l := range []*link{&routes[node].toNode, &routes[node].toClient} {
			l.extraDelay = 0
			l.partition.open(n.rnd)
		}
	}
}

// each calls f for the links that a fault is about.
func (n *network) each(from, to Target, f func(*link)) {
	for client, routes := range n.routes {
		for node := range routes {
			switch {
			case from.Kind == 'c' && from.matches(client) && to.matches(node):
				f(&routes[node].toNode)
			case from.Kind == 'n' && from.matches(node) && to.matches(client):
				f(&routes[node].toClient)
			}
		}
	}
}
