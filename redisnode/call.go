package redisnode

import (
	"cmp"
	"context"
	"slices"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/redisnode/internal/rediserr"
	"example.com/redlock/redisnode/internal/resp"
)

// Send writes a call without waiting for the server. It calls done once, possibly before Send
// returns. done must not block, but may call Send. The reply is valid until done returns.
func (n *Node) Send(c *protocol.Call, done func(*protocol.Reply, error)) {
	n.send(&exchange{node: n, call: c, mode: n.firstEvalMode(), done: done})
}

// Call is like [Node.Send], but waits until the reply arrives or ctx is done.
func (n *Node) Call(ctx context.Context, c *protocol.Call) (*protocol.Reply, error) {
	ended := make(chan error, 1)
	x := &exchange{node: n, call: c, mode: n.firstEvalMode()}
	x.done = func(_ *protocol.Reply, err error) {
		x.keepAnswers()
		ended <- err
	}
	if err := await(ctx, n.send, n.withdraw, x, ended); err != nil {
		return nil, callError(err)
	}
	return &x.reply, nil
}

func (n *Node) send(x *exchange) {
	x.keys = n.keyspace(x.call.Keys)
	x.merged = n.merges(x.keys)
	x.scripted = n.ignoresNX.Load()
	x.splitInfo = n.oneInfoSection.Load()
	c, ours := n.conn.(*reconn)
	switch {
	case len(x.call.Ops) == 0: // no reply would come
		x.done(&x.reply, nil)
	case x.call.Connection != nil:
		x.call.Connection.(pinnedConn).send(x)
	case ours:
		c.send(x)
	default:
		n.relay.send(x)
	}
}

func (n *Node) withdraw(x *exchange) bool {
	if c, ours := n.conn.(*reconn); ours {
		return c.withdraw(x)
	}
	return n.relay.withdraw(x)
}

// exchange is a call in flight. It belongs to the sender until it is encoded, and then to the
// goroutine that reads the connection.
type exchange struct {
	node  *Node
	call  *protocol.Call
	keys  protocol.Keyspace // those of the call, as they lie on the server
	done  func(*protocol.Reply, error)
	reply protocol.Reply

	merged    bool // operations share commands
	scripted  bool // the script takes the place of frames
	splitInfo bool // each section of INFO needs a command of its own

	mode     evalMode
	skipped  []int // the operations whose script did not run, and may run in nextMode
	nextMode evalMode
	refusal  error // why the call fails as a whole
	acted    bool  // the server may have carried out a part of it
}

func (x *exchange) isFrame(op *protocol.Op) bool { return !x.scripted && isFrame(op) }

// steps yields the bounds of each frame or merged frames, and of each run of the script between them.
func (x *exchange) steps(yield func(from, to int) bool) {
	ops := x.call.Ops
	for from := 0; from < len(ops); {
		to := from + 1
		if x.merged && x.isFrame(&ops[from]) {
			to = from + mergeable(ops[from:])
		}
		for to < len(ops) && !x.isFrame(&ops[from]) && !x.isFrame(&ops[to]) {
			to++
		}
		if !yield(from, to) {
			return
		}
		from = to
	}
}

func (x *exchange) encode(e *encoder) {
	c := x.call
	e.keys.use(x.keys)
	for from, to := range x.steps {
		if x.isFrame(&c.Ops[from]) {
			e.frames(c.Ops[from:to])
			continue
		}
		// The first run on a connection brings the script along: the server may be new.
		if !e.loaded {
			e.loaded = true
			x.mode = max(x.mode, evalAfterLoad)
		}
		if x.mode == evalAfterLoad {
			e.out = resp.AppendCommand(e.out, operations.load())
		}
		e.run(scriptRun{mode: x.mode, merged: x.merged}, c, c.Ops[from:to])
	}
	if c.Trailed() {
		e.trailer(c, x.splitInfo)
	}
}

func (x *exchange) decode(d *decoder) {
	c := x.call
	x.reply.Answers = d.lendAnswers(len(c.Ops))
	for from, to := range x.steps {
		if x.isFrame(&c.Ops[from]) {
			x.decodeFrames(d, from, to)
		} else {
			x.decodeRun(d, from, to)
		}
	}
	if c.Trailed() {
		if err := d.trailer(&x.reply.Trailer, c, x.splitInfo); err != nil {
			x.refusal = err
		}
	}
}

func (x *exchange) decodeFrames(d *decoder, from, to int) {
	f := frameReader{decoder: d, ops: x.call.Ops[from:to], answers: x.reply.Answers[from:to]}
	f.read()
	x.acted = x.acted || f.acted
	x.refusal = cmp.Or(f.refusal, x.refusal)
	if f.stopsMerging {
		x.node.stoppedMerging.Store(true)
	}
}

func (x *exchange) decodeRun(d *decoder, from, to int) {
	var loadErr error
	if x.mode == evalAfterLoad {
		_, loadErr = d.Text()
	}
	err := d.answers(x.reply.Answers[from:to], x.call.Ops[from:to])
	next, again := x.mode.next(loadErr, err)
	switch {
	case again:
		x.nextMode = next
		for i := from; i < to; i++ {
			x.skipped = append(x.skipped, i)
		}
	case err != nil:
		x.refusal = err
		x.acted = x.acted || rediserr.MayHaveRun(err)
	default:
		x.acted = true
		x.node.noteEvalMode(x.mode)
	}
}

func (x *exchange) answered(p *pipe) {
	switch {
	case x.refusal != nil:
		x.fail(x.refusal)
	case len(x.skipped) > 0:
		// The same connection is the same process, so the later trailer speaks for both parts.
		x.keepAnswers()
		p.sendAfterPending(x.retryRequest)
	default:
		if x.node.replIDs.isReused(p.conn.runID, x.reply.Life) {
			x.reply.Life = ""
		}
		if s := x.node.sentinels; s != nil {
			s.annotateTrailer(p.conn.address, &x.reply.Trailer)
		}
		x.done(&x.reply, nil)
	}
}

// keepAnswers copies the answers, whose memory the decoder needs for its next reply.
func (x *exchange) keepAnswers() { x.reply.Answers = slices.Clone(x.reply.Answers) }

func (x *exchange) fail(err error) {
	failure := callError(err)
	mayBeWrongMode := failure.Mode != "" || failure.Denied
	if known := x.node.wrongMode.Load(); known != nil && mayBeWrongMode {
		failure = callError(known)
	}
	failure.Sent = failure.Sent || x.acted
	x.done(nil, failure)
}

// retryRequest returns a request for the operations that were skipped. The requests in flight have
// overtaken them, so a release of what they store is sent once more behind them.
func (x *exchange) retryRequest(inFlight []pendingRequest) request {
	again := *x.call
	again.Ops = nil
	for _, i := range x.skipped {
		again.Ops = append(again.Ops, x.call.Ops[i])
	}
	for _, i := range x.skipped {
		op := &x.call.Ops[i]
		if !op.Kind.Stores() && op.Kind != protocol.Enter {
			continue
		}
		for j := i + 1; j < len(x.call.Ops); j++ {
			if ran := x.reply.Answers[j].Code != 0; ran {
				again.Ops = appendReleases(again.Ops, op, x.call.Ops[j:j+1])
			}
		}
		for _, o := range inFlight {
			if later, ok := o.request.(*exchange); ok {
				again.Ops = appendReleases(again.Ops, op, later.call.Ops)
			}
		}
	}
	return &exchange{node: x.node, call: &again, keys: x.keys, scripted: x.scripted, splitInfo: x.splitInfo, mode: x.nextMode, done: func(r *protocol.Reply, err error) {
		if err != nil {
			x.fail(err)
			return
		}
		for at, i := range x.skipped {
			x.reply.Answers[i] = r.Answers[at]
		}
		if again.Trailed() {
			x.reply.Trailer = r.Trailer
		}
		x.reply.NamedAgo = r.NamedAgo
		x.reply.Term = r.Term
		x.done(&x.reply, nil)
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
