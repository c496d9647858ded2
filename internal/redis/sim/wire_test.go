package sim

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/memnode"
)

// wires are the links of a run of the whole library, with the faults of the
// script. They stand between quorum and memnode.
type wires struct {
	mu          sync.Mutex // guards net, counts, pausedUntil and the rates of the nodes
	began       time.Time
	net         *network
	counts      *Counts
	nodes       []*driftingNode
	pausedUntil []time.Time // by client
}

// driftingNode is a node whose clock runs too fast by rate.
type driftingNode struct {
	*memnode.Node
	rate float64
}

func newWires(c Config, counts *Counts) *wires {
	w := &wires{
		began: time.Now(), net: newNetwork(c), counts: counts,
		pausedUntil: make([]time.Time, c.Clients),
	}
	for i := range c.Nodes {
		n := memnode.New(Target{'n', i}.String())
		n.ShiftClock(c.NodeOffset[i])
		w.nodes = append(w.nodes, &driftingNode{Node: n})
	}
	return w
}

// now is the time since the beginning, for histories.
func (w *wires) now() monotime.Instant { return w.instant(time.Now()) }

func (w *wires) instant(t time.Time) monotime.Instant { return monotime.Instant(t.Sub(w.began)) + 1 }

// wire is a client's connection to a node.
type wire struct {
	*memnode.Client
	*wires
	client, node int
	// last is when the latest message arrives, by way. mu guards it.
	last [toListener + 1]monotime.Instant
}

// way is one direction of the connections that a client has to a node.
type way uint8

const (
	toNode     way = iota // calls
	toClient              // replies
	toListener            // wakes
)

var errReset = errors.New("sim: connection reset")

// plan is what the network is going to do to one message.
type plan struct {
	lost, doubled, straggles bool
	arrives                  time.Time
}

// plan rolls the dice for a message.
func (w *wire) plan(way way) plan {
	w.mu.Lock()
	defer w.mu.Unlock()
	n, l := w.net, &w.net.routes[w.client][w.node].toClient
	if way == toNode {
		l = &n.routes[w.client][w.node].toNode
	}
	p := plan{lost: l.partition.closed || n.chance(n.drop), doubled: way == toNode && n.chance(n.dup), straggles: way == toNode && n.chance(n.reorder)}
	held := w.instant(w.pausedUntil[w.client])
	// Two messages never arrive at one instant: their order would be lost.
	w.last[way] = max(w.last[way]+1, w.now().Add(n.delay(l)), held)
	p.arrives = w.began.Add(time.Duration(w.last[way]))
	for what, happens := range map[string]bool{"lost": p.lost, "doubled": p.doubled, "overtaken": p.straggles} {
		if happens {
			w.counts.add("network: " + what)
		}
	}
	return p
}

func (w *wire) upTo(d time.Duration) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.net.upTo(d)
}

// Hello carries the check of a node.
func (w *wire) Hello(ctx context.Context, h protocol.Hello) (protocol.HelloReply, error) {
	return carry(ctx, w, func(ctx context.Context) (protocol.HelloReply, error) { return w.Client.Hello(ctx, h) })
}

// Watch carries a report of credit, or the end of a quarantine.
func (w *wire) Watch(ctx context.Context, watch protocol.Watch) (protocol.WatchReply, error) {
	return carry(ctx, w, func(ctx context.Context) (protocol.WatchReply, error) {
		reply, err := w.Client.Watch(ctx, watch)
		if err == nil && reply.Lifted {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.counts.addEither(watch.ByClock, "quarantine: over, floor by a clock", "quarantine: over, floor by counters")
		}
		return reply, err
	})
}

// Tokens carries the question for the largest number.
func (w *wire) Tokens(ctx context.Context, t protocol.Tokens) (protocol.TokensReply, error) {
	return carry(ctx, w, func(ctx context.Context) (protocol.TokensReply, error) { return w.Client.Tokens(ctx, t) })
}

// Send carries a call. One that gets lost fails a while later, as its connection would.
func (w *wire) Send(c *protocol.Call, done func(*protocol.Reply, error)) {
	reset := func() { done(nil, &protocol.CallError{Sent: true, Err: errReset}) }
	there := w.plan(toNode)
	if there.straggles || there.doubled && repeatable(c) {
		late := *c // the client uses c again once it has a reply
		late.Ops = slices.Clone(c.Ops)
		time.AfterFunc(w.upTo(maxLag), func() { w.Client.Send(&late, func(*protocol.Reply, error) {}) })
	}
	replied := func(reply *protocol.Reply, err error) {
		if err == nil {
			w.tally(c.Ops, reply.Answers)
		}
		if back := w.plan(toClient); back.lost {
			time.AfterFunc(w.upTo(maxLag), reset)
		} else {
			time.AfterFunc(time.Until(back.arrives), func() { done(reply, err) })
		}
	}
	switch {
	case there.straggles:
		reset()
	case there.lost:
		time.AfterFunc(w.upTo(maxLag), reset)
	default:
		time.AfterFunc(time.Until(there.arrives), func() {
			// The node may reply within a fault, which holds mu.
			w.Client.Send(c, func(reply *protocol.Reply, err error) { go replied(reply, err) })
		})
	}
}

// Listen carries a subscription, and what the node publishes. What gets lost of the first
// ends it.
func (w *wire) Listen(ctx context.Context, keys protocol.Keyspace, client string, ready func(), got func(protocol.Wake)) error {
	there := w.plan(toNode)
	sleepUntil(there.arrives)
	if there.lost || there.straggles {
		return errReset
	}
	ctx, cut := context.WithCancelCause(ctx)
	defer cut(nil)
	err := w.Client.Listen(ctx, keys, client, func() {
		back := w.plan(toListener)
		if back.lost {
			cut(errReset)
			return
		}
		sleepUntil(back.arrives)
		ready()
	}, func(wake protocol.Wake) {
		w.count("wake: sent")
		if back := w.plan(toListener); !back.lost {
			sleepUntil(back.arrives)
			w.count("wake: arrived")
			got(wake)
		}
	})
	return cmp.Or(context.Cause(ctx), err)
}

func (w *wire) count(what string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.counts.add(what)
}

func (w *wire) tally(ops []protocol.Op, answers []protocol.Answer) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i, op := range ops {
		w.counts.answers[op.Kind][answers[i].Code]++
	}
}

// carry has do happen at the node, as the network pleases.
func carry[T any](ctx context.Context, w *wire, do func(context.Context) (T, error)) (T, error) {
	there := w.plan(toNode)
	if there.doubled || there.straggles {
		time.AfterFunc(w.upTo(maxLag), func() {
			// No caller waits for this answer.
			ctx, cancel := context.WithTimeout(context.Background(), maxLag)
			defer cancel()
			_, _ = do(ctx)
		})
	}
	var none T
	lost := func() (T, error) {
		<-ctx.Done()
		return none, &protocol.CallError{Sent: true, Err: ctx.Err()}
	}
	switch {
	case there.straggles: // what a connection carried that is no more
		return none, &protocol.CallError{Sent: true, Err: errReset}
	case there.lost:
		return lost()
	}
	sleepUntil(there.arrives)
	reply, err := do(ctx)
	if err != nil {
		return none, err
	}
	back := w.plan(toClient)
	if back.lost {
		return lost()
	}
	sleepUntil(back.arrives)
	return reply, nil
}

// strike makes a fault happen. It reports false for those that only the
// simulator can: no goroutine can be stopped from outside.
func (w *wires) strike(f Fault) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.net.inject(f) {
		return true
	}
	switch f.Verb {
	case HangUp: // of all processes
		for i, n := range w.nodes {
			if f.To.matches(i) {
				n.CutListeners()
			}
		}
	case Pause: // nothing comes from or to the process
		for i := range w.pausedUntil {
			if f.To.matches(i) {
				w.pausedUntil[i] = time.Now().Add(f.For)
			}
		}
	case Crash, Stall, Wall, Break, Free:
		return false
	default:
		for i, n := range w.nodes {
			if f.To.matches(i) {
				n.strike(f)
			}
		}
	}
	return true
}

func (n *driftingNode) strike(f Fault) {
	switch f.Verb {
	case Freeze:
		n.Freeze()
	case Thaw:
		n.Thaw()
	case Down:
		n.Down(true)
	case Up:
		n.Down(false)
	case Restart:
		n.Restart(!f.Forget)
	case Restore:
		n.Restart(true)
		n.keepOnlyGuard()
	case Promote:
		n.Promote()
		n.keepOnlyGuard()
	case Rewind:
		n.keepOnlyGuard()
	case Flush:
		n.Wipe()
	case Rate:
		n.rate = f.Fraction
	case Step:
		n.ShiftClock(f.For)
	}
}

// keepOnlyGuard leaves nothing to a node but its guard: the oldest data that it can
// come back with.
func (n *driftingNode) keepOnlyGuard() {
	n.Delete(keyspace.Counters())
	for _, name := range lockNames {
		for _, key := range []string{
			keyspace.Lease(name), keyspace.Queue(name), keyspace.Readers(name),
		} {
			n.Delete(key)
		}
	}
}

// heal ends all faults but the rates of the clocks.
func (w *wires) heal() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i, n := range w.nodes {
		w.net.heal(i)
		n.Thaw()
		n.Down(false)
	}
}

// tick is how often the nodes' clocks are moved by what they run too fast.
const tick = 10 * time.Millisecond

// runClocks moves the nodes' clocks until ctx ends.
func (w *wires) runClocks(ctx context.Context) {
	for ctx.Err() == nil {
		sleepUntil(time.Now().Add(tick))
		w.mu.Lock()
		for _, n := range w.nodes {
			if n.rate != 0 {
				n.ShiftClock(time.Duration(float64(tick) * n.rate))
			}
		}
		w.mu.Unlock()
	}
}
