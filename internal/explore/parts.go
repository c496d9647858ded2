package explore

import (
	"hash/maphash"
	"math/bits"
	"slices"

	"example.com/redlock/internal/protocol"
)

// parts are all states of nodes and clients that were met, and all messages. A world has
// far more states than its parts have: what becomes of a part is computed once, and there
// is one object for each of their states, whose sum stands for it.
//
// Nothing in a state tells the time: a part goes on from when it was met first. So what
// happens later is not another state.
type parts struct {
	world    *World
	seed     maphash.Seed
	servers  map[uint64]*server
	clients  map[uint64]*client
	messages map[content]*message
	inspect  *message // asks a node who has the name
	occurred occurred // so far
}

func newParts(w *World) *parts {
	p := &parts{
		world: w, seed: maphash.MakeSeed(),
		servers: map[uint64]*server{}, clients: map[uint64]*client{}, messages: map[content]*message{},
	}
	p.inspect = p.message(content{op: protocol.Op{Kind: protocol.Inspect, Name: name}})
	return p
}

// message is a request on its way to a node, the answer on its way back, or what a node
// publishes.
type message struct {
	content
	sum uint64
}

type content struct {
	op     protocol.Op
	answer protocol.Answer
	push   protocol.Push
	age    int // ticks since the request was sent
}

func (p *parts) message(c content) *message {
	m := p.messages[c]
	if m == nil {
		m = &message{c, maphash.Comparable(p.seed, c)}
		p.messages[c] = m
	}
	return m
}

// older returns messages a tick later.
func (p *parts) older(q queue) queue {
	var aged queue
	for _, m := range q {
		c := m.content
		c.age++
		aged = append(aged, p.message(c))
	}
	return aged
}

// fresh returns the requests that a node would not refuse because their clients have given
// them up: those for a vote say by when they are wanted. Nobody learns anything from that.
func (q queue) fresh() queue {
	return slices.DeleteFunc(q, func(m *message) bool { return m.age > patience && m.op.Kind.Votes() })
}

// queue is a list that is never changed in place, so that states can share it.
type queue []*message

func (q queue) push(m *message) queue { return append(q[:len(q):len(q)], m) }

func (q queue) without(i int) queue {
	if len(q) == 1 {
		return nil
	}
	return append(q[:i:i], q[i+1:]...)
}

// mix adds a number to a sum, in a way that depends on the order.
func mix(sum, number uint64) uint64 {
	high, low := bits.Mul64(sum^0x9e3779b97f4a7c15, number^0xe7037ed1a0b428db)
	return high ^ low
}

func (q queue) addTo(sum uint64) uint64 {
	for _, m := range q {
		sum = mix(sum, m.sum)
	}
	return mix(sum, uint64(len(q)))
}
