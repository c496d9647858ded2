package difftest

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/testkit/await"
)

const (
	waiterA = "00000000000000000000000a"
	waiterB = "00000000000000000000000b"
	clientA = "0000000000000000000000000000aaaa"
	clientB = "0000000000000000000000000000bbbb"
)

// places belong to three clients, of which one never listens. Some are those of holders.
var places = []protocol.Place{
	{Waiter: ids[0][:protocol.WaiterDigits], Client: clientA},
	{Waiter: ids[1][:protocol.WaiterDigits], Client: clientB, Owner: owners[5]},
	{Waiter: ids[2][:protocol.WaiterDigits], Client: clientA, Mode: protocol.Shared, Owner: "x y"},
	{Waiter: waiterA, Client: clientB, Mode: protocol.Shared},
	{Waiter: waiterB, Client: clientA, Mode: protocol.Shared},
	{Waiter: waiterA, Client: idA},
	{Waiter: waiterB, Client: idA, Mode: protocol.Shared},
}

// ear is a client that listens.
type ear struct {
	wakes  chan protocol.Wake
	hangUp func()
}

// sentinel is published behind the wakes of a call: when it is heard, they all were.
const sentinel = "0 0 sentinel"

func (w *comparison) listen(client string) {
	ctx, cancel := context.WithCancel(w.t.Context())
	e := &ear{wakes: make(chan protocol.Wake, 100)}
	ready := make(chan struct{})
	var listening sync.WaitGroup
	listening.Go(func() {
		w.node.Listen(ctx, w.keys, client, func() { close(ready) }, func(p protocol.Wake) { e.wakes <- p })
	})
	e.hangUp = func() {
		cancel()
		listening.Wait()
	}
	select {
	case <-ready:
	case <-time.After(patience):
		w.t.Fatal("no subscription")
	}
	w.ears[client] = e
	w.model.Listen(client, true)
}

// deafen ends the connection over which the client listens.
func (w *comparison) deafen(client string) {
	w.ears[client].hangUp()
	delete(w.ears, client)
	w.model.Listen(client, false)
	await.True(w.t, patience, "the server notices", func() bool {
		m := w.do("PUBSUB", "NUMSUB", w.keys.Channel(client))
		pair, err := m.ToArray()
		if err != nil || len(pair) != 2 {
			w.t.Fatal(pair, err)
		}
		n, _ := pair[1].AsInt64()
		return n == 0
	})
}

// crowd begins, or ends, a time when all want the same name of a node in order.
func (w *comparison) crowd() {
	if w.crowded = !w.crowded; !w.crowded {
		return
	}
	w.delete(w.keys.Counters())
	w.delete(w.keys.Lease(names[0]))
	w.declare()
}

// toggleEar has a client listen, or more rarely listen no more.
func (w *comparison) toggleEar() {
	client := pick(w.rnd, clientA, clientB)
	if w.ears[client] == nil {
		w.listen(client)
	} else if w.rnd.IntN(2) == 0 {
		w.deafen(client)
	}
}

// deafenAll ends all connections that listen.
func (w *comparison) deafenAll() {
	for client, e := range w.ears {
		e.hangUp()
		delete(w.ears, client)
	}
}

// heard returns what has been published, by client.
func (w *comparison) heard() map[string][]protocol.Wake {
	got := map[string][]protocol.Wake{}
	for client, e := range w.ears {
		w.do("PUBLISH", w.keys.Channel(client), sentinel)
		for more := true; more; {
			select {
			case p := <-e.wakes:
				if more = p.Name != "sentinel"; more {
					got[client] = append(got[client], p)
				}
			case <-time.After(patience):
				w.t.Fatalf("a wake was lost; heard so far: %+v", got)
			}
		}
	}
	return got
}

// compareWakes compares what was published with what the model says.
func (w *comparison) compareWakes() {
	got, want := w.heard(), map[string][]protocol.Wake{}
	for _, p := range w.model.TakeWakes() {
		want[p.Client] = append(want[p.Client], p)
	}
	w.note("wakes for two clients", len(want) == 2)
	if !maps.EqualFunc(got, want, slices.Equal) {
		w.fail("server published %#v\n model published %#v", got, want)
	}
}

// meddleWithQueue leaves in the other keys of a name what no operation does.
func (w *comparison) meddleWithQueue() {
	name := pick(w.rnd, names[0], pick(w.rnd, names...))
	set := pick(w.rnd, w.keys.Queue(name), w.keys.Readers(name), w.keys.ReadersV1(name), w.keys.Clients())
	someTime := uint64(w.now/1000 + pick[int64](w.rnd, -1, 200, 10_000))
	switch w.rnd.IntN(8) {
	case 0:
		w.set(set, "a string", 100)
	case 1:
		w.setHash(set, "x", "y")
	case 2:
		w.delete(set)
	case 3:
		w.setScore(w.keys.Queue(name), pick(w.rnd, "", "junk", waiterA+" "+clientA+" xs", " "+clientA+" x"), 5)
	case 4:
		w.setScore(w.keys.Clients(), pick(w.rnd, clientA, clientB), someTime)
	case 5:
		w.setScore(w.keys.Readers(name), pick(w.rnd, ids...), someTime)
	case 6:
		w.set(w.keys.Kept(name), "kept", 300)
	case 7:
		w.set(w.keys.Lease(name), protocol.SharedHolderV1, 500)
		w.setScore(w.keys.ReadersV1(name), pick(w.rnd, ids...), someTime)
		w.setScore(w.keys.ReadersV1(name), pick(w.rnd, ids...), uint64(w.now/1000+500))
	}
}

// compareQueue compares what the node and the model tell of a queue.
func (w *comparison) compareQueue(name string) {
	ask := protocol.Line{Keys: w.keys, Name: name, Most: w.rnd.IntN(4)}
	got, err := w.node.Line(w.t.Context(), ask)
	if err != nil && strings.Contains(err.Error(), "WRONGTYPE") {
		return // a key of another type
	}
	if want := w.model.Line(ask, w.now); err != nil || !reflect.DeepEqual(got, want) {
		w.fail("told of the queue: server %+v, model %+v, %v", got, want, err)
	}
	w.note("several told of a queue", len(got.First) > 1)
}
