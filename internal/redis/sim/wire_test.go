package sim

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
)

// wire is the quorum.Node through which one Locker reaches one node. It applies the network's faults.
type wire struct {
	*memnode.Client
	*testbed
	client, node int
	// crashed is set once the Locker's process counts as dead. All further messages are lost.
	crashed *atomic.Bool

	// testbed.mu guards the fields below.

	// last is when the latest message arrives, by direction.
	last [toListener + 1]monotime.Instant
	// conn has carried the latest hello. It is nil before the first.
	conn *wireConn
}

// direction is one of the streams of messages between a client and a node.
type direction uint8

const (
	toNode     direction = iota // calls
	toClient                    // replies
	toListener                  // wakes
)

var errReset = errors.New("sim: connection reset")

// plan is what the network is going to do to one message.
type plan struct {
	lost, doubled, overtaken bool
	arrives                  time.Time
}

// plan decides what happens to a message.
func (w *wire) plan(dir direction) plan {
	w.mu.Lock()
	defer w.mu.Unlock()
	n, l := w.net, &w.net.routes[w.client][w.node].toClient
	if dir == toNode {
		l = &n.routes[w.client][w.node].toNode
	}
	p := plan{
		lost:      w.crashed.Load() || l.partition.closed || n.chance(n.drop),
		doubled:   dir == toNode && n.chance(n.dup),
		overtaken: dir == toNode && n.chance(n.reorder),
	}
	held := w.instant(w.suspendedUntil[w.client])
	// Two messages never arrive at one instant: their order would be lost.
	w.last[dir] = max(w.last[dir]+1, w.now().Add(n.delay(l)), held)
	p.arrives = w.began.Add(time.Duration(w.last[dir]))
	for what, happens := range map[string]bool{"lost": p.lost, "doubled": p.doubled, "overtaken": p.overtaken} {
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

// Hello carries a hello, and opens a new connection if the last one has ended.
func (w *wire) Hello(ctx context.Context, h protocol.Hello) (protocol.HelloReply, error) {
	reply, err := carry(ctx, w, func(ctx context.Context) (protocol.HelloReply, error) { return w.serveHello(ctx, h) })
	if err == nil {
		reply.Connection = w.connect(reply.Connection)
	}
	return reply, err
}

// Watch carries a report of credit, or the end of a quarantine.
func (w *wire) Watch(ctx context.Context, watch protocol.Watch) (protocol.WatchReply, error) {
	return carry(ctx, w, func(ctx context.Context) (protocol.WatchReply, error) { return w.serveWatch(ctx, watch) })
}

// Scan carries a request for a page of lock names.
func (w *wire) Scan(ctx context.Context, s protocol.Scan) (protocol.ScanReply, error) {
	return carry(ctx, w, func(ctx context.Context) (protocol.ScanReply, error) { return w.Client.Scan(ctx, s) })
}

// Call bypasses the network's faults, because a late copy of a Break could end a lease after the heal.
func (w *wire) Call(ctx context.Context, c *protocol.Call) (*protocol.Reply, error) {
	if w.crashed.Load() {
		return nil, &protocol.CallError{Err: errReset}
	}
	return w.Client.Call(ctx, c)
}

// Tokens carries a request for the highest token.
func (w *wire) Tokens(ctx context.Context, t protocol.Tokens) (protocol.TokensReply, error) {
	return carry(ctx, w, func(ctx context.Context) (protocol.TokensReply, error) { return w.Client.Tokens(ctx, t) })
}

// Send carries a call. If the call or its reply is lost, the connection breaks a while later.
func (w *wire) Send(c *protocol.Call, done func(*protocol.Reply, error)) {
	conn := w.connection()
	if pinned, ok := c.Connection.(*wireConn); ok {
		if !pinned.isOpen() {
			done(nil, &protocol.CallError{Err: errReset})
			return
		}
		conn, c = pinned, new(*c)
		c.Connection = pinned.Connection // the node knows only its own session
	}
	reset := func() {
		conn.close()
		done(nil, &protocol.CallError{Sent: true, Err: errReset})
	}
	there := w.plan(toNode)
	if there.overtaken || there.doubled && repeatable(c) {
		late := *c // the client uses c again once it has a reply
		late.Ops = slices.Clone(c.Ops)
		time.AfterFunc(w.upTo(maxLag), func() { w.Client.Send(&late, func(*protocol.Reply, error) {}) })
	}
	replied := func(reply *protocol.Reply, err error) {
		if err == nil {
			w.countAnswers(c.Ops, reply.Answers)
		}
		if back := w.plan(toClient); back.lost {
			time.AfterFunc(w.upTo(maxLag), reset)
		} else {
			time.AfterFunc(time.Until(back.arrives), func() { done(reply, err) })
		}
	}
	switch {
	case there.overtaken:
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

// Listen carries a subscription, and what the node publishes. The subscription ends if its request
// or its confirmation is lost.
func (w *wire) Listen(ctx context.Context, keys protocol.Keyspace, client string, ready func(), got func(protocol.Wake)) error {
	there := w.plan(toNode)
	sleepUntil(there.arrives)
	if there.lost || there.overtaken {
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

func (w *wire) countAnswers(ops []protocol.Op, answers []protocol.Answer) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i, op := range ops {
		w.counts.answers[op.Kind][answers[i].Code]++
	}
}

// carry runs do at the node. The request may be delayed, lost or doubled, and the reply delayed or lost.
func carry[T any](ctx context.Context, w *wire, do func(context.Context) (T, error)) (T, error) {
	there := w.plan(toNode)
	if there.doubled || there.overtaken {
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
	case there.overtaken: // the connection broke, and the node reads the request late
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
