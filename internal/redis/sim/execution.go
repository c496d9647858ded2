package sim

import (
	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/nodemodel"
	"example.com/redlock/internal/redis/protocol"
)

// execution is a call that a node executes step by step. Other calls and faults may come between two steps.
type execution struct {
	call  *protocol.Call
	reply protocol.Reply
	// set is the answer to the SET of a half-executed frame, or zero.
	set  protocol.Answer
	done bool
	// promises holds, for each answer, the time until which the server is certain to keep the lease.
	promises []monotime.Instant
}

// steps returns the number of steps in the call: two per frame, one per other operation, and the trailer.
func (r *execution) steps() int {
	n := len(r.call.Ops) + 1
	for _, op := range r.call.Ops {
		if nodemodel.Plain(op) {
			n++
		}
	}
	return n
}

// step executes the next step while the node's clock shows micros. If that completes an operation, it
// returns the operation and its answer.
func (r *execution) step(n *nodemodel.Node, micros int64) (op *protocol.Op, a protocol.Answer) {
	i := len(r.reply.Answers)
	r.done = i == len(r.call.Ops)
	if r.done {
		r.reply.Trailer = n.Trailer(r.call, micros)
		return nil, a
	}
	op = &r.call.Ops[i]
	switch {
	case !nodemodel.Plain(*op):
		a = n.Do(r.call, *op, micros)
	case r.set.Code == 0:
		r.set = n.FrameSet(r.call, *op, micros)
		return nil, a
	default:
		a, r.set = n.FrameCount(r.call, *op, r.set, micros), a
	}
	r.reply.Answers = append(r.reply.Answers, a)
	return op, a
}
