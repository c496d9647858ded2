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

// fixture is a node with a clock, to which the clients A, B and C listen.
type fixture struct {
	*Node
	t   *testing.T
	now int64
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	f := &fixture{introduced(t), t, now}
	for _, client := range []string{idA, idB, idC} {
		f.Listen(client, true)
	}
	return f
}

// want carries out op, which must be answered with code and wake exactly those places.
func (f *fixture) want(code protocol.Code, op protocol.Op, woken ...string) protocol.Answer {
	f.t.Helper()
	a := f.Apply(call(op), f.now).Answers[0]
	var got []string
	for _, w := range f.TakeWakes() {
		got = append(got, w.Place)
	}
	if a.Code != code || !slices.Equal(got, woken) || op.Kind == protocol.Release && a.Queued != (len(got) > 0) {
		f.t.Fatalf("answered %+v and woke %q, want %v and %q", a, got, code, woken)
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
	f := newFixture(t)
	if a := f.want(protocol.Turn, enter(writerA, 1)); !a.Lapsed {
		t.Errorf("a new client: %+v", a)
	}
	f.want(protocol.Waiting, enter(writerB, 3), writerA)
	if a := f.want(protocol.Granted, exclusive(idA)); !a.Queued {
		t.Errorf("the frame shows no queue: %+v", a)
	}
	f.want(protocol.Held, enter(writerC, 2))
	if a := f.want(protocol.Held, enter(writerB, 3)); a.Ahead != 1 || a.Lapsed || a.Counter != 50 {
		t.Errorf("behind the holder and one waiter: %+v", a)
	}
	f.want(protocol.Done, release(idA, ""), writerA) // an undo keeps its turn
	f.want(protocol.Absent, release(idA, ""))
	f.want(protocol.Absent, release("", writerA), writerC)
	f.want(protocol.Granted, exclusive(idC))
	f.want(protocol.Held, release("", writerC))
	f.want(protocol.Done, protocol.Op{Kind: protocol.Break, ID: idC, Now: true}, writerB)
}

func TestReadersDoNotPassAWriter(t *testing.T) {
	f := newFixture(t)
	f.want(protocol.Turn, enter(writerB, 2))
	if a := f.want(protocol.Refused, shared(idA), writerB); !a.Queued {
		t.Errorf("the reader got %+v, want Queued", a)
	}
	f.want(protocol.Turn, enter(readerA, 1))
	f.want(protocol.Granted, shared(idA))
	f.want(protocol.Held, enter(readerC, 3))
	f.want(protocol.Refused, shared(idC))
	f.want(protocol.Held, release("", writerB), readerA, readerC)
	f.want(protocol.Granted, shared(idC))
	f.want(protocol.Held, enter(writerB, 4))
	f.want(protocol.Done, release(idA, readerA))
	f.want(protocol.Done, release(idC, readerC), writerB)
}

func TestAClientThatDoesNotListenIsDropped(t *testing.T) {
	f := newFixture(t)
	f.want(protocol.Granted, exclusive(idA))
	f.want(protocol.Held, enter(writerB, 1))
	f.want(protocol.Held, enter(writerC, 2))
	f.want(protocol.Held, enter(readerB, 3))
	f.SetScore(keys.Queue("x"), "no place", 0)
	f.Listen(idB, false)
	f.want(protocol.Done, release(idA, ""), writerC)
	if r := f.Queue(protocol.Queue{Keys: keys, Name: "x", Most: 5}, now); r.Waiting != 1 || len(r.First) != 1 || r.First[0].Ticket != 2 {
		t.Errorf("Queue returned %+v, want only the waiter with ticket 2", r)
	}
	if a := f.want(protocol.Turn, enter(writerB, 1)); !a.Lapsed {
		t.Errorf("the writer that entered again got %+v, want Lapsed", a)
	}
}

func TestAClientLapses(t *testing.T) {
	for _, step := range []int64{protocol.QueueTTL, -protocol.ClockSlack} {
		f := newFixture(t)
		f.want(protocol.Turn, enter(writerA, 1))
		f.now += step * 1000
		f.want(protocol.Waiting, enter(writerB, 2), writerA)
		f.now += step * 10
		f.want(protocol.Turn, enter(writerB, 2))
		f.now += (protocol.QueueTTL + 1) * 1000
		frame := exclusive(idC)
		frame.Expires = f.now/1000 + 1000
		if a := f.want(protocol.Granted, frame); a.Queued {
			t.Error("the queue has not expired")
		}
	}
}

func TestAKeptNameWakesNobody(t *testing.T) {
	f := newFixture(t)
	f.Set(keys.Kept("x"), Value{Text: "k", Expires: nowMS + 9000})
	if a := f.want(protocol.Held, enter(writerB, 1)); a.Holder != protocol.KeptHolder || a.Remaining != 9000 {
		t.Errorf("the waiter got %+v, want KeptHolder and Remaining 9000", a)
	}
	if a := f.want(protocol.Granted, exclusive(idA)); !a.Kept {
		t.Errorf("the acquire got %+v, want Kept", a)
	}
	f.want(protocol.Done, release(idA, ""))
}

func TestQueueOfAnotherType(t *testing.T) {
	f := newFixture(t)
	f.Set(keys.Queue("x"), Value{Text: "else"})
	f.want(protocol.Granted, exclusive(idA))
	f.want(protocol.Done, release(idA, writerA))
	f.want(protocol.WrongType, enter(writerA, 1))
}

func TestALongQueueKeepsItsOrder(t *testing.T) {
	const waiters = 5000
	place := func(i uint64) string {
		return protocol.Place{Waiter: fmt.Sprintf("%024x", waiters-i), Client: idB}.String()
	}
	f := newFixture(t)
	f.want(protocol.Granted, exclusive(idA))
	for i := range uint64(2 * waiters) {
		ticket := i * 7 % waiters
		f.want(protocol.Held, enter(place(ticket), ticket))
	}
	f.want(protocol.Done, release(idA, ""), place(0))
	for i := range uint64(waiters - 1) {
		f.want(protocol.Absent, release("", place(i)), place(i+1))
	}
}

func TestASharedNameEndsWithItsLastReader(t *testing.T) {
	f := newFixture(t)
	wantReaders := func(readers int, remaining int64) {
		t.Helper()
		if a := f.want(protocol.Held, release("", "")); a.Readers != readers || a.Remaining != remaining {
			t.Fatalf("%+v, want %d readers for %d ms", a, readers, remaining)
		}
	}
	f.want(protocol.Granted, shared(idA))
	f.want(protocol.Granted, shared(idB))
	f.want(protocol.Done, protocol.Op{Kind: protocol.Extend, ID: idB, TTL: 900})
	f.want(protocol.Granted, protocol.Op{Kind: protocol.Replace, ID: idB, NewID: idC, Expires: nowMS + 100})
	wantReaders(2, 900)
	f.now += 400_000
	wantReaders(1, 500)
	f.want(protocol.Held, protocol.Op{Kind: protocol.Extend, ID: idA, TTL: 900})
	f.now -= 60e6
	wantReaders(2, maxTTL)
	f.want(protocol.Done, release(idA, ""))
	f.want(protocol.Done, release(idC, ""))
	f.want(protocol.Absent, release("", ""))
}

func TestReadersOfProtocol1(t *testing.T) {
	f := newFixture(t)
	f.Set(leaseKey, Value{Text: protocol.SharedHolderV1, Expires: nowMS + 300})
	f.SetScore(keys.ReadersV1("x"), idA, uint64(nowMS+300))
	f.want(protocol.Held, protocol.Op{Kind: protocol.Extend, ID: idA, TTL: 900})
	f.want(protocol.Held, enter(readerB, 1))
	f.want(protocol.Done, protocol.Op{Kind: protocol.Break, ID: protocol.SharedHolderV1})
	f.want(protocol.Done, release(idA, ""), readerB)
}
