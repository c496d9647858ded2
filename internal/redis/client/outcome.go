package client

import (
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// Response is what a node said, in a word.
type Response uint8

// What nodes say.
const (
	// ResponseNone: it was not asked, or has a Fault.
	ResponseNone Response = iota
	// ResponsePending: it was asked, and has not answered yet.
	ResponsePending
	// ResponseFree: it was only probed, and would grant.
	ResponseFree
	// ResponseYes: it did what it was asked.
	ResponseYes
	// ResponseNo: it did not.
	ResponseNo
	// ResponseBehind: others wait for the name, and come first.
	ResponseBehind
	// ResponseYielded: it granted, but has a line, so a newcomer gives the name back.
	ResponseYielded
)

// Outcome is what one node answered last.
type Outcome struct {
	// Holder says who has the name there, if that is known.
	Holder   *protocol.Answer
	Fault    *Fault
	Took     time.Duration
	Response Response
}

// failing reports whether the node has no vote. One whose wakes are not heard still has.
func (b *Outcome) failing() bool { return b.Fault != nil && b.Fault.Kind != FaultNotSubscribed }

// keeper stands for whoever keeps a name.
var keeper = protocol.Answer{Code: protocol.Held, Holder: protocol.KeptHolder}

// note takes in an outcome.
func (b *Outcome) note(now Instant, ev *Event) {
	if ev.Kind == EventFailed && ev.Fault.Kind == FaultUnwanted {
		return
	}
	*b = Outcome{Fault: ev.Fault}
	if ev.Sent != 0 {
		b.Took = now.Sub(ev.Sent)
	}
	if ev.Kind == EventFailed {
		return
	}
	switch code := ev.Answer.Code; {
	case ev.Answer.Kept && code == protocol.Granted:
		b.Response, b.Holder = ResponseNo, &keeper
	case code == protocol.Granted, code == protocol.Done, code == protocol.Turn:
		b.Response = ResponseYes
	case code == protocol.Waiting:
		b.Response = ResponseBehind
	case code.Taken():
		b.Response, b.Holder = ResponseNo, new(*ev.Answer) // a copy, or a lease would keep the whole reply
	default:
		b.Response = ResponseNo
	}
}

// Outcome returns what a node answered last.
func (a *Attempt) Outcome(node int) Outcome {
	l := &a.nodes[node]
	b := l.Outcome
	switch {
	case b.Response == ResponseNone && b.Fault == nil && (l.key != keyAbsent || l.mayHavePlace), a.phase != phaseHolding && l.unexplained():
		b.Response = ResponsePending
	case a.phase == phaseHolding && l.status == statusPending && b.Response == ResponseYes: // to an earlier request
		b = Outcome{Response: ResponsePending}
	}
	return b
}

// Outcomes returns what each node answered last.
func (a *Attempt) Outcomes() []Outcome {
	ballots := make([]Outcome, len(a.nodes))
	for i := range ballots {
		ballots[i] = a.Outcome(i)
	}
	return ballots
}

// Readers is how many share a name by a node's answer: at least one where it is shared.
func Readers(ans *protocol.Answer) int {
	if ans.Holder != protocol.SharedHolder {
		return 0
	}
	return max(ans.Readers, 1)
}

// Remaining is how long a holder's lease lasts, -1 for ever. A foreign key may have longer than
// a Duration can hold.
func Remaining(ans *protocol.Answer) time.Duration {
	const longest = 100 * 365 * 24 * time.Hour
	if ans.Remaining < 0 {
		return -1
	}
	return time.Duration(min(ans.Remaining, longest.Milliseconds())) * time.Millisecond
}
