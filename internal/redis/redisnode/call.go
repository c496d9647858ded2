package redisnode

import (
	"context"
	"slices"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/codec"
	"example.com/redlock/internal/shared/lists"
)

// Send writes a call without waiting for the server. It calls done once, possibly before Send
// returns. done must not block, but may call Send. The reply is valid until done returns. After an
// error, c must not be changed, because a late reply may still be decoded with it.
func (n *Node) Send(c *protocol.Call, done func(*protocol.Reply, error)) {
	n.send(&exchange{node: n, call: c, done: done})
}

// Call is like [Node.Send], but waits until the reply arrives or ctx is done.
func (n *Node) Call(ctx context.Context, c *protocol.Call) (*protocol.Reply, error) {
	ended := make(chan error, 1)
	x := &exchange{node: n, call: c}
	x.done = func(_ *protocol.Reply, err error) {
		x.keepAnswers()
		ended <- err
	}
	if err := n.conn.await(ctx, x, func() { n.send(x) }, ended); err != nil {
		return nil, callError(err)
	}
	return &x.Reply, nil
}

func (n *Node) send(x *exchange) {
	keys := n.keyspace(x.call.Keys)
	x.format = codec.Format{
		Keys:       keys,
		Mode:       n.firstEvalMode(),
		Merged:     n.merges(keys),
		Scripted:   n.scripted.Load(),
		PlainWrite: n.needsPlainWrite(),
		SplitInfo:  n.oneInfoSection.Load(),
	}
	switch {
	case len(x.call.Ops) == 0: // no reply would come
		x.done(&x.Reply, nil)
	case x.call.Connection != nil:
		x.call.Connection.(pinnedConn).send(x)
	default:
		n.conn.send(x)
	}
}

// exchange is a call in flight. It belongs to the sender until it is encoded, and then to the
// goroutine that reads the connection. A stall fails it from another goroutine.
type exchange struct {
	node   *Node
	call   *protocol.Call
	format codec.Format
	done   func(*protocol.Reply, error)
	codec.Result
}

func (x *exchange) encode(e *codec.Encoder) { e.Call(x.call, &x.format) }

func (x *exchange) decode(d *codec.Decoder) {
	x.Result = d.Call(x.call, &x.format)
	if x.StopMerging {
		x.node.stoppedMerging.Store(true)
	}
	if x.ScriptRan {
		x.node.noteEvalMode(x.format.Mode)
	}
}

func (x *exchange) answered(p *pipe) {
	switch {
	case x.Refusal != nil:
		x.fail(x.Refusal)
	case len(x.Skipped) > 0:
		// The retry uses the same connection, and so the same server process. Its trailer therefore covers both parts.
		x.keepAnswers()
		p.sendAfterPending(x.retryRequest)
	default:
		if x.node.replIDs.isReused(p.conn.runID, x.Reply.Incarnation) {
			x.Reply.Incarnation = ""
		}
		if s := x.node.sentinels; s != nil {
			s.annotateTrailer(p.conn.address, &x.Reply.Trailer)
		}
		x.done(&x.Reply, nil)
	}
}

// keepAnswers copies the answers, whose memory the decoder needs for its next reply.
func (x *exchange) keepAnswers() { x.Reply.Answers = slices.Clone(x.Reply.Answers) }

func (x *exchange) fail(err error) {
	failure := callError(err)
	mayBeWrongMode := failure.Mode != "" || failure.Denied
	if known := x.node.wrongMode.Load(); known != nil && mayBeWrongMode {
		failure = callError(known)
	}
	if !failure.Sent { // a stall counts as sent, and decode may still be writing x.Result then
		failure.Sent = x.Acted
	}
	x.done(nil, failure)
}

// retryRequest returns a request for the operations that were skipped. The requests in flight have
// overtaken them, so any release of what they store is repeated after them.
func (x *exchange) retryRequest(inFlight []pendingRequest) request {
	again := *x.call
	again.Ops = lists.Map(x.Skipped, func(i int) protocol.Op { return x.call.Ops[i] })
	for _, i := range x.Skipped {
		op := &x.call.Ops[i]
		if !op.Kind.Stores() && op.Kind != protocol.Enter {
			continue
		}
		for j := i + 1; j < len(x.call.Ops); j++ {
			if ran := x.Reply.Answers[j].Code != 0; ran {
				again.Ops = appendReleases(again.Ops, op, x.call.Ops[j:j+1])
			}
		}
		for _, o := range inFlight {
			if later, ok := o.request.(*exchange); ok {
				again.Ops = appendReleases(again.Ops, op, later.call.Ops)
			}
		}
	}
	format := x.format
	format.Mode = x.NextMode
	format.Merged = false
	return &exchange{node: x.node, call: &again, format: format, done: func(r *protocol.Reply, err error) {
		if err != nil {
			x.fail(err)
			return
		}
		for at, i := range x.Skipped {
			x.Reply.Answers[i] = r.Answers[at]
		}
		if again.Trailed() {
			x.Reply.Trailer = r.Trailer
		}
		x.Reply.NamedAgo = r.NamedAgo
		x.Reply.Term = r.Term
		x.done(&x.Reply, nil)
	}}
}

// appendReleases appends the releases among later that remove the lease or the place of op.
func appendReleases(ops []protocol.Op, op *protocol.Op, later []protocol.Op) []protocol.Op {
	for i := range later {
		l := &later[i]
		if l.Kind != protocol.Release || l.Name != op.Name {
			continue
		}
		sameID := l.ID == op.ID || l.ID == op.NewID
		removesLease := op.Kind.Stores() && l.ID != "" && sameID
		removesPlace := op.Kind == protocol.Enter && l.Place == op.Place
		if removesLease || removesPlace {
			ops = append(ops, *l)
		}
	}
	return ops
}
