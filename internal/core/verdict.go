package core

import (
	"slices"
	"time"

	"example.com/redlock/internal/protocol"
)

// Said is what a node said, in a word.
type Said uint8

// What nodes say.
const (
	// Nothing: it was not asked, or has a Fault.
	Nothing Said = iota
	// Open: it was asked, and has not answered yet.
	Open
	// Free: it was not asked for its vote, and nobody has the name there.
	Free
	// Yes: it did what it was asked.
	Yes
	// No: it did not.
	No
	// Behind: others wait for the name, and come first.
	Behind
)

// Ballot is what one node answered last.
type Ballot struct {
	// Holder says who has the name there, if that is known.
	Holder *protocol.Answer
	Fault  *Fault
	Took   time.Duration
	Said   Said
}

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
	if b.Said == Nothing && b.Fault == nil && (l.key != absent || l.placed) || a.phase != holding && l.unexplained() {
		b.Said = Open
	}
	return b
}

// unexplained reports whether the node has refused a frame, and its undo has yet to say for whom.
func (l *lane) unexplained() bool {
	return l.part == owing && l.key == refused && l.Said == No && l.Holder == nil
}

// inquire notes whether a node has more to say of a lost round. The undo tells who has the
// name. A node that got no frame is asked. So is one in quarantine, if the caller does not wait
// for holders: it keeps up the leases that it has.
func (a *Attempt) inquire(node int) {
	l := &a.lanes[node]
	takeover := a.req.Former != ""
	switch {
	case l.keptForUnknown():
		a.look(node, protocol.Recall)
	case l.Fault.Out() && a.req.NoWait && !takeover, l.Fault == nil && l.Said == Nothing && l.raised == 0:
		a.look(node, protocol.Inspect)
	case l.Fault != nil, l.part == yes:
	case l.Said == Nothing, l.key != absent && !takeover:
		l.part = owing
	}
}

// look asks a node, once for a lost round, who has the name.
func (a *Attempt) look(node int, k protocol.Kind) {
	l := &a.lanes[node]
	if l.part = owing; !l.inspected {
		l.inspected = true
		a.ask(node, k)
	}
}

// keptForUnknown reports whether the node keeps the name, and has yet to say for whom and how long.
func (l *lane) keptForUnknown() bool { return l.Holder != nil && *l.Holder == keeper }

// explained takes in what an undo or a look says of a lost round.
func (a *Attempt) explained(now Instant, l *lane, ev *Event) {
	if ev.Ask.Turn != a.turn || a.until != 0 || ev.Ask.ID != a.id || a.phase == voting {
		return
	}
	switch {
	case l.keptForUnknown() && ev.Ask.Kind != protocol.Recall:
		return // the undo has only found our own key
	case ev.Kind == Failed:
		if l.Said == Nothing && l.Fault == nil {
			l.note(now, ev)
		}
	case l.Fault != nil:
		if code := ev.Answer.Code; l.Fault.Out() && (code == protocol.Held || code == protocol.Broken) {
			l.Holder = new(*ev.Answer)
		}
	case l.Said == Nothing && (!ev.Answer.Code.Taken() || a.req.Former != ""):
		l.Said = Free
	case ev.Ask.Kind == protocol.Recall:
		l.note(now, ev)
	case l.held:
	case ev.Answer.Code.Taken():
		l.Said, l.Holder = No, new(*ev.Answer)
	case ev.Answer.Line:
		l.Said = Behind
	}
	if a.phase == judging && l.part == owing {
		l.part = no
		a.judge(now)
	}
}

// Verdict is what the nodes' last answers say of a name that was not won.
type Verdict struct {
	// Answered: a quorum said yes, no, or that it sits out some time, and was not Late.
	Answered bool
	// Held: a quorum named one holder or said that others wait, or has the caller in line.
	Held bool
	// WasHeld: it is not Held only because the holder had released when the undo came. It may
	// have been a rival that lost, too. So a caller that would give up for that is not told so.
	WasHeld bool
	// Owner is the holder's label. Readers is how many share the name, as far as any node knows.
	Owner   string
	Readers int
	// Kept: the holder has ended, and the name is kept.
	Kept bool
	// Quarantined: the nodes that sit out some time would have made it a quorum.
	Quarantined bool
	// Remaining is how long it takes, if nobody renews, until the holder's last key is gone, or
	// until enough nodes vote again.
	Remaining time.Duration
	// Late: the quorum was there, but too little of the TTL was left.
	Late bool
	// Refused: so many nodes said no that no quorum can say yes.
	Refused bool
	// Fatal is why no other round can do better. So is Foreign: too many nodes have a key that
	// is not ours, and will never expire.
	Fatal   *Fault
	Foreign bool
}

// futile reports whether no other round can do better.
func (a *Attempt) futile() bool { return a.fatal() != nil || a.foreign() }

func (a *Attempt) foreign() bool { return a.count((*lane).blockedForEver) > a.cfg.spare() }

// Verdict reads the nodes' last answers.
func (a *Attempt) Verdict() Verdict {
	v := Verdict{
		Late: a.late, Fatal: a.fatal(), Answered: !a.late && a.count((*lane).answered) >= a.cfg.Quorum,
		Foreign: a.foreign(),
		Refused: a.count(func(l *lane) bool { return l.Said == No }) > a.cfg.spare(),
	}
	holder, against := a.opposition()
	v.Held = against >= a.cfg.Quorum || a.standing()
	if against >= a.cfg.Quorum {
		a.describe(&v, holder)
	}
	if !v.Held {
		freed := a.count(func(l *lane) bool { return l.Said == No && l.Holder == nil })
		v.WasHeld = against+freed >= a.cfg.Quorum && a.req.Former == "" && (!a.req.NoWait || a.req.MaxAttempts > 0)
		v.Remaining, v.Quarantined = a.sitOut()
	}
	return v
}

// describe says what the nodes know of the holder. A node that has missed a break has an older record.
func (a *Attempt) describe(v *Verdict, holder string) {
	var newest uint64
	for i := range a.lanes {
		h := a.lanes[i].Holder
		if h == nil || h.Holder != holder || *h == keeper || h.Token < newest {
			continue
		}
		if v.Kept = holder == protocol.KeptHolder; v.Kept && h.Token > newest {
			newest, v.Remaining = h.Token, 0
		}
		v.Owner, v.Readers, v.Remaining = h.Owner, max(v.Readers, Readers(h)), max(v.Remaining, Remaining(h))
	}
}

// answered reports whether the node is no part of an outage.
func (l *lane) answered() bool { return l.Said != Nothing || l.Fault.Out() && l.Fault.Kind != Stuck }

func (l *lane) blockedForEver() bool {
	h := l.Holder
	return h != nil && (h.Code == protocol.WrongType || h.Code == protocol.Foreign && h.Remaining < 0)
}

// fatal returns a mismatch, or why a node is unfit if too many are.
func (a *Attempt) fatal() *Fault {
	var first *Fault
	unfit := 0
	for i := range a.lanes {
		switch f := a.lanes[i].Fault; {
		case f == nil:
		case f.Kind == Mismatch:
			return f
		case f.Kind == Unfit, f.Kind == Denied:
			if unfit++; first == nil {
				first = f
			}
		}
	}
	if unfit > a.cfg.spare() {
		return first
	}
	return nil
}

// opposition returns the holder that most nodes name, and how many name it or say that others wait.
func (a *Attempt) opposition() (holder string, nodes int) {
	for i := range a.lanes {
		h := a.lanes[i].Holder
		if h == nil || h.Holder == "" {
			continue
		}
		if n := a.count(func(l *lane) bool { return l.Holder != nil && l.Holder.Holder == h.Holder }); n > nodes {
			holder, nodes = h.Holder, n
		}
	}
	return holder, nodes + a.count(func(l *lane) bool { return l.Said == Behind })
}

// sitOut reports whether the nodes that sit out some time would make a quorum, and when.
func (a *Attempt) sitOut() (time.Duration, bool) {
	var left []time.Duration
	for i := range a.lanes {
		if f := a.lanes[i].Fault; f.Out() {
			left = append(left, f.Left)
		}
	}
	lacking := a.cfg.Quorum - a.count(func(l *lane) bool { return l.Fault == nil })
	if lacking <= 0 { // some have refused, and there is no telling for how long they will
		lacking = a.cfg.Quorum - a.count(func(l *lane) bool { return l.Fault == nil && l.Holder == nil })
	}
	if lacking <= 0 || lacking > len(left) {
		return 0, false
	}
	slices.Sort(left)
	return left[lacking-1], true
}

// heardEnough reports whether further answers would not change the verdict of a lost round.
func (a *Attempt) heardEnough() bool {
	open, quorum := a.parts(owing), a.cfg.Quorum
	_, against := a.opposition()
	unknown := a.count((*lane).keptForUnknown)
	answered, forEver := a.count((*lane).answered), a.count((*lane).blockedForEver)
	switch {
	case open == 0, a.open == 0, a.futile():
		return true
	case forEver > 0, unknown > 0 && against-unknown < quorum, against < quorum && a.count((*lane).unexplained) > 0:
		return false
	}
	return against >= quorum || answered+open < quorum || answered >= quorum && against+open < quorum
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
