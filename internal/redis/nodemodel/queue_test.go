package nodemodel

import (
	"fmt"
	"slices"
	"testing"

	"example.com/redlock/internal/redis/protocol"
)

// placeOf is the place of the lease id, whose client has the same name.
func placeOf(id string, mode protocol.Mode) string {
	return protocol.Place{Waiter: id[:protocol.WaiterDigits], Client: id, Mode: mode}.String()
}

var (
	writerA, readerA = placeOf(idA, protocol.Exclusive), placeOf(idA, protocol.Shared)
	writerB, readerB = placeOf(idB, protocol.Exclusive), placeOf(idB, protocol.Shared)
	writerC, readerC = placeOf(idC, protocol.Exclusive), placeOf(idC, protocol.Shared)
)

// line is a node with a clock, to which the clients A, B and C listen.
type line struct {
	*Node
	t   *testing.T
	now int64
}

func newLine(t *testing.T) *line {
	t.Helper()
	l := &line{introduced(t), t, now}
	for _, client := range []string{idA, idB, idC} {
		l.Listen(client, true)
	}
	return l
}

// want carries out op, which must be answered with code and wake exactly those places.
func (l *line) want(code protocol.Code, op protocol.Op, woken ...string) protocol.Answer {
	l.t.Helper()
	a := l.Apply(call(op), l.now).Answers[0]
	var got []string
	for _, w := range l.TakeWakes() {
		got = append(got, w.Place)
	}
	if a.Code != code || !slices.Equal(got, woken) || op.Kind == protocol.Release && a.Queued != (len(got) > 0) {
		l.t.Fatalf("answered %+v and woke %q, want %v and %q", a, got, code, woken)
	}
	return a
}

func exclusive(id string) protocol.Op {
	return protocol.Op{Kind: protocol.Acquire, ID: id, Expires: nowMS + 300, Token: 50}
}

func shared(id string) protocol.Op {
	op := exclusive(id)
	op.Mode, op.Place = protocol.Shared, placeOf(id, protocol.Shared)
	return op
}

func enter(place string, ticket uint64) protocol.Op {
	return protocol.Op{Kind: protocol.Enter, Place: place, Ticket: ticket}
}

func release(id, place string) protocol.Op {
	return protocol.Op{Kind: protocol.Release, ID: id, Place: place}
}

func TestWritersAreWokenByTicket(t *testing.T) {
	l := newLine(t)
	if a := l.want(protocol.Turn, enter(writerA, 1)); !a.Lapsed {
		t.Errorf("a new client: %+v", a)
	}
	l.want(protocol.Waiting, enter(writerB, 3), writerA)
	if a := l.want(protocol.Granted, exclusive(idA)); !a.Queued {
		t.Errorf("the frame shows no line: %+v", a)
	}
	l.want(protocol.Held, enter(writerC, 2))
	if a := l.want(protocol.Held, enter(writerB, 3)); a.Ahead != 1 || a.Lapsed || a.Counter != 50 {
		t.Errorf("behind the holder and one waiter: %+v", a)
	}
	l.want(protocol.Done, release(idA, ""), writerA) // an undo keeps its turn
	l.want(protocol.Absent, release(idA, ""))
	l.want(protocol.Absent, release("", writerA), writerC)
	l.want(protocol.Granted, exclusive(idC))
	l.want(protocol.Held, release("", writerC))
	l.want(protocol.Done, protocol.Op{Kind: protocol.Break, ID: idC, Now: true}, writerB)
}

func TestReadersDoNotPassAWriter(t *testing.T) {
	l := newLine(t)
	l.want(protocol.Turn, enter(writerB, 2))
	if a := l.want(protocol.Refused, shared(idA), writerB); !a.Queued {
		t.Errorf("%+v", a)
	}
	l.want(protocol.Turn, enter(readerA, 1))
	l.want(protocol.Granted, shared(idA))
	l.want(protocol.Held, enter(readerC, 3))
	l.want(protocol.Refused, shared(idC))
	l.want(protocol.Held, release("", writerB), readerA, readerC)
	l.want(protocol.Granted, shared(idC))
	l.want(protocol.Held, enter(writerB, 4))
	l.want(protocol.Done, release(idA, readerA))
	l.want(protocol.Done, release(idC, readerC), writerB)
}

func TestAClientThatDoesNotListenIsDropped(t *testing.T) {
	l := newLine(t)
	l.want(protocol.Granted, exclusive(idA))
	l.want(protocol.Held, enter(writerB, 1))
	l.want(protocol.Held, enter(writerC, 2))
	l.want(protocol.Held, enter(readerB, 3))
	l.SetScore(keys.Queue("x"), "no place", 0)
	l.Listen(idB, false)
	l.want(protocol.Done, release(idA, ""), writerC)
	if r := l.Line(protocol.Line{Keys: keys, Name: "x", Most: 5}, now); r.Waiting != 1 || len(r.First) != 1 || r.First[0].Ticket != 2 {
		t.Errorf("%+v", r)
	}
	if a := l.want(protocol.Turn, enter(writerB, 1)); !a.Lapsed {
		t.Errorf("%+v", a)
	}
}

func TestAClientLapses(t *testing.T) {
	for _, step := range []int64{protocol.QueueTTL, -protocol.ClockSlack} {
		l := newLine(t)
		l.want(protocol.Turn, enter(writerA, 1))
		l.now += step * 1000
		l.want(protocol.Waiting, enter(writerB, 2), writerA)
		l.now += step * 10
		l.want(protocol.Turn, enter(writerB, 2))
		l.now += (protocol.QueueTTL + 1) * 1000
		frame := exclusive(idC)
		frame.Expires = l.now/1000 + 1000
		if a := l.want(protocol.Granted, frame); a.Queued {
			t.Error("the line has not expired")
		}
	}
}

func TestAKeptNameWakesNobody(t *testing.T) {
	l := newLine(t)
	l.Set(keys.Kept("x"), Value{Text: "k", Expires: nowMS + 9000})
	if a := l.want(protocol.Held, enter(writerB, 1)); a.Holder != protocol.KeptHolder || a.Remaining != 9000 {
		t.Errorf("%+v", a)
	}
	if a := l.want(protocol.Granted, exclusive(idA)); !a.Kept {
		t.Errorf("%+v", a)
	}
	l.want(protocol.Done, release(idA, ""))
}

func TestLineOfAnotherType(t *testing.T) {
	l := newLine(t)
	l.Set(keys.Queue("x"), Value{Text: "else"})
	l.want(protocol.Granted, exclusive(idA))
	l.want(protocol.Done, release(idA, writerA))
	l.want(protocol.WrongType, enter(writerA, 1))
}

func TestALongLineKeepsItsOrder(t *testing.T) {
	const waiters = 5000
	place := func(i uint64) string {
		return protocol.Place{Waiter: fmt.Sprintf("%024x", waiters-i), Client: idB}.String()
	}
	l := newLine(t)
	l.want(protocol.Granted, exclusive(idA))
	for i := range uint64(2 * waiters) {
		ticket := i * 7 % waiters
		l.want(protocol.Held, enter(place(ticket), ticket))
	}
	l.want(protocol.Done, release(idA, ""), place(0))
	for i := range uint64(waiters - 1) {
		l.want(protocol.Absent, release("", place(i)), place(i+1))
	}
}

func TestASharedNameEndsWithItsLastReader(t *testing.T) {
	l := newLine(t)
	wantReaders := func(readers int, remaining int64) {
		t.Helper()
		if a := l.want(protocol.Held, release("", "")); a.Readers != readers || a.Remaining != remaining {
			t.Fatalf("%+v, want %d readers for %d ms", a, readers, remaining)
		}
	}
	l.want(protocol.Granted, shared(idA))
	l.want(protocol.Granted, shared(idB))
	l.want(protocol.Done, protocol.Op{Kind: protocol.Extend, ID: idB, TTL: 900})
	l.want(protocol.Granted, protocol.Op{Kind: protocol.Replace, ID: idB, NewID: idC, Expires: nowMS + 100})
	wantReaders(2, 900)
	l.now += 400_000
	wantReaders(1, 500)
	l.want(protocol.Held, protocol.Op{Kind: protocol.Extend, ID: idA, TTL: 900})
	l.now -= 60e6
	wantReaders(2, maxTTL)
	l.want(protocol.Done, release(idA, ""))
	l.want(protocol.Done, release(idC, ""))
	l.want(protocol.Absent, release("", ""))
}

func TestReadersOfProtocol1(t *testing.T) {
	l := newLine(t)
	l.Set(leaseKey, Value{Text: protocol.FormerShared, Expires: nowMS + 300})
	l.SetScore(keys.FormerReaders("x"), idA, uint64(nowMS+300))
	l.want(protocol.Held, protocol.Op{Kind: protocol.Extend, ID: idA, TTL: 900})
	l.want(protocol.Held, enter(readerB, 1))
	l.want(protocol.Done, protocol.Op{Kind: protocol.Break, ID: protocol.FormerShared})
	l.want(protocol.Done, release(idA, ""), readerB)
}
