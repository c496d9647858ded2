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
	// ResponseBehind means that others wait for the name there, and come first.
	ResponseBehind
	// ResponseYielded means that it granted, but has a queue, so the caller gives the name back.
	ResponseYielded
)

// Outcome is what one node answered last, or why it did not. It sums up a protocol.Answer for
// verdicts and people. Whether the answer counts in a round is a separate matter: see nodeStatus.
type Outcome struct {
	// Holder says who has the name there, if that is known.
	Holder   *protocol.Answer
	Fault    *Fault
	Took     time.Duration
	Response Response
}

// failing reports whether the node has no vote. A node without a subscription still has one.
func (o *Outcome) failing() bool { return o.Fault != nil && o.Fault.Kind != FaultNotSubscribed }

// unknownMinHold is the Holder of a kept name until a Recall has fetched its record.
var unknownMinHold = protocol.Answer{Code: protocol.Held, Holder: protocol.KeptHolder}

// record replaces the outcome by that of ev. A message that was never needed changes nothing.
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
	case ev.Answer.Kept && code == protocol.Granted:
		o.Response = ResponseNo
		o.Holder = &unknownMinHold
	case code == protocol.Granted, code == protocol.Done, code == protocol.Turn:
		o.Response = ResponseYes
	case code == protocol.Waiting:
		o.Response = ResponseBehind
	case code.Taken():
		o.Response = ResponseNo
		o.Holder = new(*ev.Answer) // a copy, because the node uses the memory of its reply again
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
		// The node has refused, and the undo will say for whom. A holder undoes nothing: its
		// nodes are pending because of a renewal.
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

// Readers returns how many readers share a name, by one node's answer. It is at least one if the
// name is shared.
func Readers(ans *protocol.Answer) int {
	if ans.Holder != protocol.SharedHolder {
		return 0
	}
	return max(ans.Readers, 1)
}

// Remaining returns how long a holder's lease lasts, or -1 for ever. The result is capped, because
// a foreign key may last longer than a Duration can hold.
func Remaining(ans *protocol.Answer) time.Duration {
	const longest = 100 * 365 * 24 * time.Hour
	if ans.Remaining < 0 {
		return -1
	}
	return time.Duration(min(ans.Remaining, longest.Milliseconds())) * time.Millisecond
}
