package answer

import (
	"fmt"
	"testing"
	"time"

	"example.com/redlock/internal/core"
	"example.com/redlock/internal/protocol"
)

const ours, theirs = "ours", "theirs"

// codes are all answers there are.
var codes = []protocol.Code{
	protocol.Granted, protocol.Done, protocol.Held, protocol.Broken, protocol.Foreign, protocol.WrongType, protocol.Absent, protocol.Stale,
	protocol.NoGuard, protocol.WentBack, protocol.Failed,
}

func TestVote(t *testing.T) {
	want := map[protocol.Code]core.EventKind{
		protocol.Granted: core.Granted,
		protocol.NoGuard: core.Unsent, protocol.Stale: core.Unsent, protocol.Failed: core.Unsent,
	}
	for _, code := range codes {
		kind := want[code]
		if kind == 0 {
			kind = core.Refused
		}
		ev := Vote(protocol.Answer{Code: code, Token: 7}, 2, 5)
		if ev.Kind != kind || ev.Node != 2 {
			t.Errorf("%v is %+v", code, ev)
		}
		if code == protocol.Granted && (ev.Token != 7 || ev.Sent != 5) {
			t.Errorf("a grant of 7, asked for at 5, is %+v", ev)
		}
	}
	if sent, not := NoVote(2, true), NoVote(2, false); sent.Kind != core.Silent || not.Kind != core.Unsent {
		t.Errorf("no answer is %+v; %+v if nothing was sent", sent, not)
	}
}

func TestRaise(t *testing.T) {
	if done, not := Raise(2, true), Raise(2, false); done.Kind != core.Raised || not.Kind != core.RaiseFailed {
		t.Errorf("a raise is %+v; %+v if not done", done, not)
	}
}

func TestRenewal(t *testing.T) {
	extend := map[protocol.Code]core.RenewalEventKind{
		protocol.Done: core.Extended, protocol.Absent: core.Missing,
		protocol.Failed: core.Unanswered, protocol.NoGuard: core.Unanswered,
	}
	for _, code := range codes {
		kind := extend[code]
		if kind == 0 {
			kind = core.Taken
		}
		ans := protocol.Answer{Code: code, Holder: theirs}
		if ev := Renewal(protocol.Op{Kind: protocol.Extend, ID: ours}, ans, 2, 5); ev != (core.RenewalEvent{Kind: kind, Node: 2, Sent: 5}) {
			t.Errorf("%v to an extension is %+v", code, ev)
		}
		kind = core.NotJoined
		if code == protocol.Done {
			kind = core.Joined
		}
		if ev := Renewal(protocol.Op{Kind: protocol.Join, ID: ours}, ans, 2, 5); ev != (core.RenewalEvent{Kind: kind, Node: 2, Sent: 5}) {
			t.Errorf("%v to a join is %+v", code, ev)
		}
	}
	broken := protocol.Answer{Code: protocol.Broken, Holder: ours}
	if ev := Renewal(protocol.Op{Kind: protocol.Extend, ID: ours}, broken, 2, 5); ev.Kind != core.Refusing {
		t.Errorf("that our lease was broken is %+v", ev)
	}
	readers := protocol.Answer{Code: protocol.Broken, Holder: protocol.SharedHolder}
	for mode, kind := range map[protocol.Mode]core.RenewalEventKind{protocol.Shared: core.Refusing, protocol.Exclusive: core.Taken} {
		if ev := Renewal(protocol.Op{Kind: protocol.Extend, ID: ours, Mode: mode}, readers, 2, 5); ev.Kind != kind {
			t.Errorf("that the readers' lease was broken is %+v with mode %v", ev, mode)
		}
	}
	if ev := NoRenewal(protocol.Extend, 2); ev.Kind != core.Unanswered {
		t.Errorf("no answer to an extension is %+v", ev)
	}
	if ev := NoRenewal(protocol.Join, 2); ev.Kind != core.NotJoined {
		t.Errorf("no answer to a join is %+v", ev)
	}
}

// Of two waiters with the same ticket, each of which has the name on one node, one gives way.
func TestOneOfTwoWithTheSameTicketIsOlder(t *testing.T) {
	older := func(refused, holder protocol.Op) bool {
		ans := protocol.Answer{Code: protocol.Held, Holder: holder.ID, Ticket: 7, HolderTicket: 7}
		if holder.Mode == protocol.Shared {
			ans.Holder = protocol.SharedHolder
		}
		return Line(refused, ans, 0, 0, new(Place).Own).Older
	}
	for _, modes := range [][2]protocol.Mode{
		{protocol.Exclusive, protocol.Exclusive}, {protocol.Shared, protocol.Exclusive}, {protocol.Exclusive, protocol.Shared},
	} {
		one, other := protocol.Op{Kind: protocol.Wait, ID: "1", Mode: modes[0]}, protocol.Op{Kind: protocol.Wait, ID: "2", Mode: modes[1]}
		if older(one, other) == older(other, one) {
			t.Errorf("with the modes %v, each finds the other older: %v", modes, older(one, other))
		}
	}
}

// A step may give back for a dead attempt, and then begin another one: it is that which is to
// wait at the node, not one that is dead when the request arrives.
func TestThePresentAttemptGoesOn(t *testing.T) {
	times := core.DefaultLineTimes(0)
	w, _ := core.NewWaiter(core.RoundConfig{Nodes: 3, Quorum: 2, TTL: time.Second}, times, 1)
	at := core.Instant(1)
	vote := func(node int) []core.LineEffect {
		w.Step(at, core.LineEvent{Kind: core.Left, Node: node, Beat: 1, Sent: at})
		return w.Step(at, core.LineEvent{Kind: core.Pushed, Node: node, Attempt: w.Attempt(), Beat: 1, Token: 1, Lease: time.Second})
	}
	vote(0)
	at = at.Add(times.Patience)
	w.Tick(at)
	vote(1)
	at = at.Add(times.Patience)
	// Late, and just when the vote of node 1 has come to nothing.
	effects := w.Step(at, core.LineEvent{Kind: core.Answered, Node: 2, Beat: 1, Granted: true, Token: 1, Lease: time.Second})
	p := Place{Stem: "00ff00ff00ff00ff00ff00ff"}
	for _, e := range effects {
		if op := p.Op(w, e, 9); e.Kind == core.GiveBack && op.NewID != p.ID(2) {
			t.Errorf("node %d is to go on with %s, at attempt %d", e.Node, op.NewID, w.Attempt())
		}
	}
	if w.Attempt() != 2 || len(effects) < 2 {
		t.Errorf("at attempt %d: %+v", w.Attempt(), effects)
	}
}

func TestPlace(t *testing.T) {
	p := Place{Name: "n", Owner: "me", Mode: protocol.Shared, TTL: time.Second, Waiter: "w", Client: "c", Stem: "00ff00ff00ff00ff00ff00ff", Arrival: 7}
	if number, own := p.Own(p.ID(300)); number != 300 || !own {
		t.Errorf("%s is attempt %d, own: %v", p.ID(300), number, own)
	}
	for _, other := range []string{"", "w", p.Stem, "1" + p.ID(3)[1:], p.Stem + "0000000g"} {
		if _, own := p.Own(other); own {
			t.Errorf("%q is taken for an own attempt", other)
		}
	}
	if _, own := new(Place).Own(fmt.Sprintf("%032x", 3)); own {
		t.Error("a place without a stem has attempts")
	}
	w, effects := core.NewWaiter(core.RoundConfig{Nodes: 3, Quorum: 2, TTL: time.Second}, core.DefaultLineTimes(0), 1)
	place := protocol.Place{Waiter: "w", Client: "c", Beat: 1}
	for _, c := range []struct {
		effect core.LineEffect
		want   protocol.Op
	}{
		{effects[0], protocol.Op{Kind: protocol.Wait, Mode: protocol.Shared, Owner: "me", TTL: 1000, Proposal: 7, Place: place}},
		{core.LineEffect{Kind: core.GiveBack, Heir: 3, Beat: 1, Yield: true, Rest: time.Second}, protocol.Op{
			Kind: protocol.Release, NewID: p.ID(3), Mode: protocol.Shared, Owner: "me", Yield: true, Rest: 1000, Proposal: 9, Place: place,
		}},
		{core.LineEffect{Kind: core.LiftTo, Stored: 3, Token: 4}, protocol.Op{Kind: protocol.Raise, Stored: 3, Token: 4}},
		{core.LineEffect{Kind: core.Leave}, protocol.Op{Kind: protocol.Release, Proposal: 9, Place: protocol.Place{Waiter: "w"}}},
	} {
		c.want.Name, c.want.ID = "n", p.ID(0)
		if got := p.Op(w, c.effect, 9); got != c.want {
			t.Errorf("%+v is carried out by\n%+v, not\n%+v", c.effect, got, c.want)
		}
	}
}
