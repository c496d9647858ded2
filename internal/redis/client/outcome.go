package client

import (
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// Response is a node's answer, reduced to what the verdict needs.
type Response uint8

// The responses.
const (
	// ResponseNone means that the node was not asked, or has a Fault.
	ResponseNone Response = iota
	// ResponsePending means that it was asked, and has not answered yet.
	ResponsePending
	// ResponseFree means that it was only probed, and would grant.
	ResponseFree
	// ResponseYes means that it did what it was asked.
	ResponseYes
	// ResponseNo means that it refused.
	ResponseNo
	// ResponseBehind means that others wait for the lock there, and come first.
	ResponseBehind
	// ResponseYielded means that it granted, but has waiters, so the caller does not use the grant.
	ResponseYielded
)

// Outcome is a node's last answer, or the reason why it gave none. It summarises a protocol.Answer for
// verdicts and error messages. Whether the answer counts in a round is a separate matter: see nodeStatus.
type Outcome struct {
	// Holder says who holds the lock on this node, if that is known.
	Holder   *protocol.Answer
	Fault    *Fault
	Took     time.Duration
	Response Response
}

// failing reports whether the node has no vote. A node without a subscription still has one.
func (o *Outcome) failing() bool { return o.Fault != nil && o.Fault.Kind != FaultNotSubscribed }

// unknownMinHold is the Holder of a lock under a minimum hold until a Recall has fetched the record.
var unknownMinHold = protocol.Answer{Code: protocol.Held, Holder: protocol.KeptHolder}

// record sets the outcome from ev, unless the message was dropped as unwanted.
func (o *Outcome) record(now Instant, ev *Event) {
	if ev.Kind == EventFailed && ev.Fault.Kind == FaultUnwanted {
		return
	}
	*o = Outcome{Fault: ev.Fault}
	if ev.Sent != 0 {
		o.Took = now.Sub(ev.Sent)
	}
	if ev.Kind == EventFailed {
		return
	}
	switch code := ev.Answer.Code; {
	case ev.Answer.Kept && (code == protocol.Granted || code == protocol.Done):
		o.Response = ResponseNo
		o.Holder = &unknownMinHold
	case code == protocol.Granted, code == protocol.Done, code == protocol.Turn:
		o.Response = ResponseYes
	case code == protocol.Waiting:
		o.Response = ResponseBehind
	case code.Taken():
		o.Response = ResponseNo
		o.Holder = new(*ev.Answer) // copied, because the reply's memory is reused
	default:
		o.Response = ResponseNo
	}
}

// Outcome returns what a node answered last, for verdicts and error messages. Its Response is
// ResponsePending wherever the stored answer would mislead, because a better one is on its way.
func (a *Attempt) Outcome(node int) Outcome {
	n := &a.nodes[node]
	o := n.Outcome
	sentKeyOrPlace := n.key != keyAbsent || n.mayHavePlace
	switch {
	case sentKeyOrPlace && o.Response == ResponseNone && o.Fault == nil:
		// The node is slow. It must not look as if it had never been asked.
		o.Response = ResponsePending
	case a.phase != phaseHolding && n.awaitsHolder():
		// The node has refused, and the answer to the undo will name the holder. This does not apply in
		// phaseHolding, where there is no undo and nodes are pending because of a renewal.
		o.Response = ResponsePending
	case a.phase == phaseHolding && n.status == statusPending && o.Response == ResponseYes:
		// That yes answered an earlier request, not the current renewal.
		o = Outcome{Response: ResponsePending}
	}
	return o
}

// Outcomes returns what each node answered last.
func (a *Attempt) Outcomes() []Outcome {
	outcomes := make([]Outcome, len(a.nodes))
	for i := range outcomes {
		outcomes[i] = a.Outcome(i)
	}
	return outcomes
}

// Readers returns how many readers share the lock according to one node's answer. It is at least one if
// the lock is shared.
func Readers(ans *protocol.Answer) int {
	if ans.Holder != protocol.SharedHolder {
		return 0
	}
	return max(ans.Readers, 1)
}

// Remaining returns how long a holder's lease lasts, or -1 if it never expires. The result is capped,
// because a foreign key may last longer than a Duration can hold.
func Remaining(ans *protocol.Answer) time.Duration {
	const longest = 100 * 365 * 24 * time.Hour
	if ans.Remaining < 0 {
		return -1
	}
	return time.Duration(min(ans.Remaining, longest.Milliseconds())) * time.Millisecond
}
