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
	"example.com/redlock/internal/testkit/await"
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

// subscription collects a client's wakes.
type subscription struct {
	wakes chan protocol.Wake
	stop  func()
}

// sentinel is published behind the wakes of a call: once it has arrived, they all have.
const sentinel = "0 0 sentinel"

func (c *comparison) subscribe(client string) {
	ctx, cancel := context.WithCancel(c.t.Context())
	sub := &subscription{wakes: make(chan protocol.Wake, 100)}
	ready := make(chan struct{})
	var listening sync.WaitGroup
	listening.Go(func() {
		c.node.Listen(ctx, c.keys, client, func() { close(ready) }, func(p protocol.Wake) { sub.wakes <- p })
	})
	sub.stop = func() {
		cancel()
		listening.Wait()
	}
	select {
	case <-ready:
	case <-time.After(patience):
		c.t.Fatal("no subscription")
	}
	c.subscriptions[client] = sub
	c.model.Listen(client, true)
}

// unsubscribe ends the connection over which the client listens.
func (c *comparison) unsubscribe(client string) {
	c.subscriptions[client].stop()
	delete(c.subscriptions, client)
	c.model.Listen(client, false)
	await.True(c.t, patience, "the server notices", func() bool {
		m := c.do("PUBSUB", "NUMSUB", c.keys.Channel(client))
		pair, err := m.ToArray()
		if err != nil || len(pair) != 2 {
			c.t.Fatalf("PUBSUB NUMSUB returned %v, %v; want a channel and its count", pair, err)
		}
		n, _ := pair[1].AsInt64()
		return n == 0
	})
}

// crowd begins, or ends, a time when all want the same name of a node in order.
func (c *comparison) crowd() {
	if c.crowded = !c.crowded; !c.crowded {
		return
	}
	c.delete(c.keys.Counters())
	c.delete(c.keys.Lease(names[0]))
	c.declare()
}

// toggleSubscription has a client listen, or more rarely listen no more.
func (c *comparison) toggleSubscription() {
	client := pick(c.rnd, clientA, clientB)
	if c.subscriptions[client] == nil {
		c.subscribe(client)
	} else if c.rnd.IntN(2) == 0 {
		c.unsubscribe(client)
	}
}

// unsubscribeAll ends all connections that listen.
func (c *comparison) unsubscribeAll() {
	for client, sub := range c.subscriptions {
		sub.stop()
		delete(c.subscriptions, client)
	}
}

// received returns what has been published, by client.
func (c *comparison) received() map[string][]protocol.Wake {
	got := map[string][]protocol.Wake{}
	for client, sub := range c.subscriptions {
		c.do("PUBLISH", c.keys.Channel(client), sentinel)
		for more := true; more; {
			select {
			case p := <-sub.wakes:
				if more = p.Name != "sentinel"; more {
					got[client] = append(got[client], p)
				}
			case <-time.After(patience):
				c.t.Fatalf("a wake was lost; received so far: %+v", got)
			}
		}
	}
	return got
}

// compareWakes compares what was published with what the model says.
func (c *comparison) compareWakes() {
	got, want := c.received(), map[string][]protocol.Wake{}
	for _, p := range c.model.TakeWakes() {
		want[p.Client] = append(want[p.Client], p)
	}
	c.note("wakes for two clients", len(want) == 2)
	if !maps.EqualFunc(got, want, slices.Equal) {
		c.fail("server published %#v\n model published %#v", got, want)
	}
}

// meddleWithQueue leaves in the other keys of a name what no operation does.
func (c *comparison) meddleWithQueue() {
	name := pick(c.rnd, names[0], pick(c.rnd, names...))
	set := pick(c.rnd, c.keys.Queue(name), c.keys.Readers(name), c.keys.ReadersV1(name), c.keys.Clients())
	someTime := uint64(c.now/1000 + pick[int64](c.rnd, -1, 200, 10_000))
	switch c.rnd.IntN(8) {
	case 0:
		c.set(set, "a string", 100)
	case 1:
		c.setHash(set, "x", "y")
	case 2:
		c.delete(set)
	case 3:
		c.setScore(c.keys.Queue(name), pick(c.rnd, "", "junk", waiterA+" "+clientA+" xs", " "+clientA+" x"), 5)
	case 4:
		c.setScore(c.keys.Clients(), pick(c.rnd, clientA, clientB), someTime)
	case 5:
		c.setScore(c.keys.Readers(name), pick(c.rnd, ids...), someTime)
	case 6:
		c.set(c.keys.Kept(name), "kept", 300)
	case 7:
		c.set(c.keys.Lease(name), protocol.SharedHolderV1, 500)
		c.setScore(c.keys.ReadersV1(name), pick(c.rnd, ids...), someTime)
		c.setScore(c.keys.ReadersV1(name), pick(c.rnd, ids...), uint64(c.now/1000+500))
	}
}

// compareQueue compares what the node and the model tell of a queue.
func (c *comparison) compareQueue(name string) {
	ask := protocol.Queue{Keys: c.keys, Name: name, Most: c.rnd.IntN(4)}
	got, err := c.node.Queue(c.t.Context(), ask)
	if err != nil && strings.Contains(err.Error(), "WRONGTYPE") {
		return // a key of another type
	}
	if want := c.model.Queue(ask, c.now); err != nil || !reflect.DeepEqual(got, want) {
		c.fail("told of the queue: server %+v, model %+v, %v", got, want, err)
	}
	c.note("several told of a queue", len(got.First) > 1)
	c.comparePeek(ask)
}
