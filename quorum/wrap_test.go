package quorum

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock/internal/protocol"
	"example.com/redlock/memnode"
)

// landing is told the outcome of a call.
type landing = func(*protocol.Reply, error)

// hooked is a node whose Send is the test's.
type hooked struct {
	Node
	send func(*protocol.Call, landing)
}

func (h hooked) Send(c *protocol.Call, done landing) { h.send(c, done) }

var (
	errCutOff = &protocol.CallError{Err: errors.New("cut off")}
	errReset  = &protocol.CallError{Sent: true, Err: errors.New("connection reset")}
)

func carries(c *protocol.Call, k protocol.Kind) bool {
	return slices.ContainsFunc(c.Ops, func(op protocol.Op) bool { return op.Kind == k })
}

// watched shows each operation to meet before n gets it. An error loses the call.
func watched(n Node, meet func(protocol.Op) error) Node {
	return hooked{n, func(c *protocol.Call, done landing) {
		for _, op := range c.Ops {
			if err := meet(op); err != nil {
				done(nil, err)
				return
			}
		}
		n.Send(c, done)
	}}
}

// slowed is n for a process that is so far away, and with so much time for each operation.
// Calls keep their order.
func slowed(n Node, away, each time.Duration) Node {
	var mu sync.Mutex
	var coming []func()
	var free time.Time
	return hooked{n, func(c *protocol.Call, done landing) {
		mu.Lock()
		defer mu.Unlock()
		coming = append(coming, func() { n.Send(c, done) })
		free = time.Now().Add(max(away, time.Until(free)) + time.Duration(len(c.Ops))*each)
		time.AfterFunc(time.Until(free), func() {
			mu.Lock()
			defer mu.Unlock()
			coming[0]()
			coming = coming[1:]
		})
	}}
}

// only wraps one node of a process.
func only(node int, wrap func(int, *memnode.Client) Node) func(int, *memnode.Client) Node {
	return func(i int, c *memnode.Client) Node {
		if i != node {
			return c
		}
		return wrap(i, c)
	}
}

// tap is a node of one process that counts what is asked, loses wakes, and is
// cut off.
type tap struct {
	Node
	t *taps
}

func (x tap) Send(c *protocol.Call, done landing) {
	if x.t.cutOff.Load() {
		done(nil, errCutOff)
		return
	}
	x.t.calls.Add(1)
	x.t.mu.Lock()
	for _, op := range c.Ops {
		x.t.asked[op.Kind]++
	}
	x.t.mu.Unlock()
	x.Node.Send(c, done)
}

func (x tap) Hello(ctx context.Context, h protocol.Hello) (protocol.HelloReply, error) {
	if x.t.cutOff.Load() {
		return protocol.HelloReply{}, errCutOff
	}
	return x.Node.Hello(ctx, h)
}

func (x tap) Listen(ctx context.Context, keys protocol.Keyspace, client string, ready func(), got func(protocol.Wake)) error {
	x.t.opened.Add(1)
	x.t.listening.Add(1)
	defer x.t.listening.Add(-1)
	if x.t.cutOff.Load() {
		return errCutOff
	}
	return x.Node.Listen(ctx, keys, client, ready, func(p protocol.Wake) {
		if !x.t.dropWakes.Load() {
			got(p)
		}
	})
}

type taps struct {
	mu        sync.Mutex
	asked     map[protocol.Kind]int
	dropWakes atomic.Bool
	cutOff    atomic.Bool
	calls     atomic.Int64
	opened    atomic.Int64 // subscriptions
	listening atomic.Int64 // of those, how many last
}

func (ts *taps) wrap(_ int, c *memnode.Client) Node { return tap{c, ts} }

// count is how many operations of a kind were asked for.
func (ts *taps) count(k protocol.Kind) int {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return ts.asked[k]
}

func newTaps() *taps { return &taps{asked: map[protocol.Kind]int{}} }

// unreachable returns taps that are cut off.
func unreachable() *taps {
	ts := newTaps()
	ts.cutOff.Store(true)
	return ts
}
