package nodemodel

import (
	"testing"

	"example.com/redlock/internal/protocol"
)

const (
	waiterA, waiterB = "0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a", "0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b"
	clientA, clientB = "a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1", "b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1b1"
)

// line is a node on which C holds x, and what is done to it.
type line struct {
	t    *testing.T
	node *Node
	now  int64
}

func newLine(t *testing.T) *line {
	n := New("r1")
	n.Set(keys.Guard(), Value{Text: guard})
	n.Listen(clientA, true)
	l := &line{t, n, now}
	l.want(protocol.Granted, protocol.Op{Kind: protocol.Acquire, ID: idC, TTL: 800})
	return l
}

func (l *line) want(code protocol.Code, op protocol.Op) protocol.Answer {
	l.t.Helper()
	c := call(op)
	c.Assign, c.Life = 200, 500
	a := l.node.Apply(c, l.now).Answers[0]
	if a.Code != code {
		l.t.Fatalf("%+v: got %+v, want %v", op, a, code)
	}
	return a
}

func waits(waiter, client, id string, mode protocol.Mode, beat uint64) protocol.Op {
	return protocol.Op{Kind: protocol.Wait, ID: id, TTL: 800, Mode: mode, Place: protocol.Place{Waiter: waiter, Client: client, Beat: beat}}
}

func release(id string) protocol.Op { return protocol.Op{Kind: protocol.Release, ID: id} }

func shared(id string) protocol.Op {
	return protocol.Op{Kind: protocol.Acquire, ID: id, TTL: 800, Mode: protocol.Shared}
}

func (l *line) wantPushed(ids ...string) {
	l.t.Helper()
	pushes := l.node.TakePushes()
	for i, p := range pushes {
		if i >= len(ids) || p.ID != ids[i] {
			l.t.Fatalf("pushed %+v, want %v", pushes, ids)
		}
	}
	if len(pushes) != len(ids) {
		l.t.Fatalf("pushed %+v, want %v", pushes, ids)
	}
}

// Who does not stand in line takes no name that others wait for, and one that they
// wait for no longer.
func TestAcquireDoesNotPassTheLine(t *testing.T) {
	l := newLine(t)
	l.want(protocol.Held, waits(waiterA, clientA, idA, protocol.Exclusive, 1))
	l.node.Delete(leaseKey) // by somebody else, who hands nothing over
	if a := l.want(protocol.Held, protocol.Op{Kind: protocol.Acquire, ID: idB, TTL: 800}); a.Holder != idA || a.HolderTicket == 0 {
		t.Errorf("%+v", a)
	}
	l.wantPushed(idA)

	l = newLine(t)
	l.want(protocol.Held, waits(waiterA, clientA, idA, protocol.Exclusive, 1))
	l.now += 501_000
	l.node.Delete(leaseKey)
	l.want(protocol.Granted, protocol.Op{Kind: protocol.Acquire, ID: idB, TTL: 800})
	l.wantPushed()
}

func TestReadersDoNotPassAWriter(t *testing.T) {
	l := newLine(t)
	l.want(protocol.Done, release(idC))
	l.want(protocol.Granted, shared(idC))
	l.want(protocol.Granted, shared(idB))
	if a := l.want(protocol.Held, waits(waiterA, clientA, idA, protocol.Exclusive, 1)); a.Readers != 2 || a.Holder != protocol.SharedHolder {
		t.Errorf("%+v", a)
	}
	l.want(protocol.Waiting, shared("dddddddddddddddddddddddddddddddd"))
	l.want(protocol.Done, release(idC))
	l.wantPushed()
	l.want(protocol.Done, release(idB))
	l.wantPushed(idA)
}

// A reader that has the name, and stands in line with the same attempt, is not handed it:
// its lease would be cut short. It may have joined, or given back what it was handed for an
// attempt before.
func TestAReaderInLineKeepsWhatItHas(t *testing.T) {
	for what, also := range map[string]protocol.Op{
		"joined":    {Kind: protocol.Join, ID: idA, Mode: protocol.Shared, TTL: 800, Token: 7},
		"gave back": {Kind: protocol.Release, ID: idB, NewID: idA, Mode: protocol.Shared, Place: protocol.Place{Waiter: waiterA, Client: clientA, Beat: 2}},
	} {
		l := newLine(t)
		l.want(protocol.Held, waits(waiterA, clientA, idA, protocol.Shared, 1))
		l.node.Delete(leaseKey)
		if also.Kind == protocol.Release {
			l.want(protocol.Granted, waits(waiterA, clientA, idA, protocol.Shared, 1))
			l.want(protocol.Held, also)
		} else {
			l.want(protocol.Done, also)
		}
		end := l.node.Scores(keys.Readers("x"))[idA]
		l.want(protocol.Granted, waits(waiterB, clientA, idC, protocol.Shared, 1))
		l.wantPushed()
		if now := l.node.Scores(keys.Readers("x"))[idA]; now != end {
			t.Errorf("%s: the lease ends %d ms sooner", what, end-now)
		}
		if l.node.Score(keys.Line("x"), waiterA) != 0 {
			t.Errorf("%s: it stands in line for what it has", what)
		}
	}
}

// Who gives back what came for a dead attempt keeps its turn, unless it yields that.
func TestWhoGivesBackKeepsItsTurn(t *testing.T) {
	for _, yields := range []bool{false, true} {
		l := newLine(t)
		l.want(protocol.Held, waits(waiterA, clientA, idA, protocol.Exclusive, 1))
		l.want(protocol.Held, waits(waiterB, clientA, idB, protocol.Exclusive, 1))
		l.want(protocol.Done, release(idC))
		l.wantPushed(idA)
		back := release(idA)
		back.NewID, back.Yield, back.Place = idC, yields, protocol.Place{Waiter: waiterA, Client: clientA, Ticket: 1, Beat: 2}
		l.want(protocol.Done, back)
		l.wantPushed(map[bool]string{false: idC, true: idB}[yields])
	}
}

// A name that rests is for nobody who waits; who stands in line alone gets it then.
func TestRest(t *testing.T) {
	l := newLine(t)
	back := release(idC)
	back.NewID, back.Rest, back.Place = idA, 100, protocol.Place{Waiter: waiterA, Client: clientA, Beat: 1}
	l.want(protocol.Done, back)
	l.want(protocol.Waiting, waits(waiterB, clientA, idB, protocol.Exclusive, 1))
	l.want(protocol.Waiting, protocol.Op{Kind: protocol.Acquire, ID: idC, TTL: 800})
	l.wantPushed()
	l.now += 101_000
	l.want(protocol.Held, waits(waiterB, clientA, idB, protocol.Exclusive, 2))
	l.wantPushed(idA)
}

// A clock that went back does not let a name rest for as long as it jumped.
func TestRestWhenTheClockGoesBack(t *testing.T) {
	l := newLine(t)
	back := release(idC)
	back.NewID, back.Rest, back.Place = idA, 100, protocol.Place{Waiter: waiterA, Client: clientA, Beat: 1}
	l.want(protocol.Done, back)
	l.now -= 3600_000_000
	l.want(protocol.Held, waits(waiterB, clientA, idB, protocol.Exclusive, 1))
	l.wantPushed(idA)
}

// What a node cannot number it hands to nobody, and nobody loses a place.
func TestCountersUsedUpInLine(t *testing.T) {
	l := newLine(t)
	l.want(protocol.Held, waits(waiterA, clientA, idA, protocol.Exclusive, 1))
	l.node.SetField(keys.Tokens(), shard, format(protocol.MaxExact-1))
	l.want(protocol.Done, release(idC))
	l.wantPushed()
	l.node.SetField(keys.Tokens(), shard, "5")
	if a := l.want(protocol.Granted, waits(waiterA, clientA, idA, protocol.Exclusive, 2)); a.Ticket == 0 {
		t.Errorf("%+v", a)
	}
}

func TestNumbersOfALine(t *testing.T) {
	l := newLine(t)
	op := waits(waiterA, clientA, idA, protocol.Exclusive, protocol.MaxExact)
	l.want(protocol.Failed, op)
	op.Place.Beat, op.Place.Ticket = 1, protocol.MaxExact
	l.want(protocol.Failed, op)
	back := release(idC)
	back.NewID, back.Rest, back.Place = idA, -1, protocol.Place{Waiter: waiterA, Client: clientA, Beat: 1}
	l.want(protocol.Failed, back)
	l.want(protocol.Held, protocol.Op{Kind: protocol.Inspect})
	// No ticket is too large to come behind.
	op.Place.Ticket = protocol.MaxExact - 1
	l.want(protocol.Held, op)
	if a := l.want(protocol.Held, waits(waiterB, clientA, idB, protocol.Exclusive, 1)); a.Ticket != protocol.MaxExact-1 {
		t.Errorf("%+v", a)
	}
}

func TestLineOfAnotherType(t *testing.T) {
	l := newLine(t)
	l.node.Set(keys.Waiters("x"), Value{Text: "no hash"})
	for _, op := range []protocol.Op{release(idC), waits(waiterA, clientA, idA, protocol.Exclusive, 1), {Kind: protocol.Acquire, ID: idA, TTL: 800}} {
		l.want(protocol.WrongType, op)
	}
	l.want(protocol.Done, protocol.Op{Kind: protocol.Extend, ID: idC, TTL: 900})
	l.want(protocol.WrongType, protocol.Op{Kind: protocol.Extend, ID: idA, TTL: 900}) // who held, waited with which ticket?
	l.node.Delete(keys.Waiters("x"))
	l.want(protocol.Done, release(idC))
	l.want(protocol.Granted, shared(idA))
	l.node.Set(keys.Readers("x"), Value{Text: "no zset"})
	l.want(protocol.WrongType, release(idA))
	l.want(protocol.WrongType, protocol.Op{Kind: protocol.Inspect})
}
