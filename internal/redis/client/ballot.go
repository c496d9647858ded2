package client

import (
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// Said is what a node said, in a word.
type Said uint8

// What nodes say.
const (
	// Nothing: it was not asked, or has a Fault.
	Nothing Said = iota
	// Open: it was asked, and has not answered yet.
	Open
	// Free: it was only probed, and would grant.
	Free
	// Yes: it did what it was asked.
	Yes
	// No: it did not.
	No
	// Behind: others wait for the name, and come first.
	Behind
	// Yielded: it granted, but has a line, so a newcomer gives the name back.
	Yielded
)

// Ballot is what one node answered last.
type Ballot struct {
	// Holder says who has the name there, if that is known.
	Holder *protocol.Answer
	Fault  *Fault
	Took   time.Duration
	Said   Said
}

// failing reports whether the node has no vote. One whose wakes are not heard still has.
func (b *Ballot) failing() bool { return b.Fault != nil && b.Fault.Kind != Deaf }

// keeper stands for whoever keeps a name.
var keeper = protocol.Answer{Code: protocol.Held, Holder: protocol.KeptHolder}

// note takes in an outcome.
func (b *Ballot) note(now Instant, ev *Event) {
	if ev.Kind == Failed && ev.Fault.Kind == Unwanted {
		return
	}
	*b = Ballot{Fault: ev.Fault}
	if ev.Sent != 0 {
		b.Took = now.Sub(ev.Sent)
	}
	if ev.Kind == Failed {
		return
	}
	switch code := ev.Answer.Code; {
	case ev.Answer.Kept && code == protocol.Granted:
		b.Said, b.Holder = No, &keeper
	case code == protocol.Granted, code == protocol.Done, code == protocol.Turn:
		b.Said = Yes
	case code == protocol.Waiting:
		b.Said = Behind
	case code.Taken():
		b.Said, b.Holder = No, new(*ev.Answer) // a copy, or a lease would keep the whole reply
	default:
		b.Said = No
	}
}

// Ballot returns what a node answered last.
func (a *Attempt) Ballot(node int) Ballot {
	l := &a.lanes[node]
	b := l.Ballot
	switch {
	case b.Said == Nothing && b.Fault == nil && (l.key != absent || l.placed), a.phase != holding && l.unexplained():
		b.Said = Open
	case a.phase == holding && l.part == owing && b.Said == Yes: // to an earlier request
		b = Ballot{Said: Open}
	}
	return b
}

// Ballots returns what each node answered last.
func (a *Attempt) Ballots() []Ballot {
	ballots := make([]Ballot, len(a.lanes))
	for i := range ballots {
		ballots[i] = a.Ballot(i)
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
