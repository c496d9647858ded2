package sim

import (
	"math/rand/v2"
	"time"
)

// network holds the links between clients and nodes, their current faults, and their random number generator.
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

// barrier suspends work while it is closed.
type barrier struct {
	closed  bool
	waiting []func()
}

// blocks reports whether the barrier is closed. If so, retry runs once it opens.
func (b *barrier) blocks(retry func()) bool {
	if b.closed {
		b.waiting = append(b.waiting, retry)
	}
	return b.closed
}

// open opens the barrier and runs the suspended work in random order.
func (b *barrier) open(rnd *rand.Rand) {
	waiting := b.waiting
	*b = barrier{}
	for _, i := range rnd.Perm(len(waiting)) {
		waiting[i]()
	}
}

// maxLag is the longest random delay of a message, such as a call that a node reads after its connection broke.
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

// lag returns a random extra delay, which is either about a round trip or much longer.
func (n *network) lag() time.Duration { return n.upTo(pick(n.rnd, 4*n.latency, maxLag/20, maxLag)) }

// chance returns true with probability p. It consumes no random number if p is zero, so that a fault that
// was removed from a script does not affect other random choices.
func (n *network) chance(p float64) bool { return p > 0 && n.rnd.Float64() < p }

// inject applies f if it is a network fault, and reports whether it was one.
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

// heal ends the random message faults on all links, and the partitions and delays on the links of one node.
func (n *network) heal(node int) {
	n.drop, n.dup, n.reorder, n.split = 0, 0, 0, 0
	for _, routes := range n.routes {
		for _, l := range []*link{&routes[node].toNode, &routes[node].toClient} {
			l.extraDelay = 0
			l.partition.open(n.rnd)
		}
	}
}

// each calls f for every link that matches from and to.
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
