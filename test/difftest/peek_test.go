package difftest

import (
	"fmt"
	"reflect"
	"testing"

	"example.com/redlock/internal/redis/protocol"
)

// comparePeek compares what the node and the model tell of a semaphore whose entrance is ask.Name.
func (c *comparison) comparePeek(ask protocol.Queue) {
	for _, client := range []string{clientA, clientB} {
		ask.Peek = &protocol.Peek{Slots: names, Client: client}
		got, err := c.node.Queue(c.t.Context(), ask)
		if want := c.model.Queue(ask, c.now); err != nil || !reflect.DeepEqual(got, want) {
			c.fail("peek: server %+v, model %+v, %v", got.Peek, want.Peek, err)
		}
	}
}

func TestPeekCostsFewCommands(t *testing.T) {
	const minute = 60_000
	f := setUp(t)
	want := protocol.PeekReply{Taken: make([]bool, 4)}
	costs := func(commands string) {
		t.Helper()
		ask := protocol.Queue{Keys: f.keys, Name: "x", Most: 2, Peek: &protocol.Peek{Slots: []string{"0", "1", "2", "3"}, Client: clientA}}
		for range 2 { // the first run may load the script
			f.beginCount()
			if got, err := f.node.Queue(t.Context(), ask); err != nil || !reflect.DeepEqual(got.Peek, &want) {
				t.Fatalf("got %+v, %v, want %+v", got.Peek, err, want)
			}
		}
		f.wantStats(commands)
	}
	take := func(slot int) {
		f.want(protocol.Granted, protocol.Op{Kind: protocol.Acquire, Name: fmt.Sprint(slot), ID: idA, TTL: minute})
		want.Taken[slot] = true
	}
	costs("evalsha=1 exists=2 get=1 zrange=1")
	take(2)
	costs("evalsha=1 exists=2 get=1 mget=1 zrange=1")

	f.do("ACL", "SETUSER", "default", "-mget")
	f.hello()
	costs("evalsha=1 exists=5 get=1 zrange=1")
	f.do("ACL", "SETUSER", "default", "+mget")
	f.hello()

	// A minimum hold outlasts its lease.
	f.want(protocol.Done, protocol.Op{Kind: protocol.Keep, Name: "2", ID: idA, Token: 1, TTL: minute})
	f.want(protocol.Done, protocol.Op{Kind: protocol.Release, Name: "2", ID: idA})
	costs("evalsha=1 exists=3 get=1 mget=1 zrange=1")

	f.do("DEL", f.keys.Kept("2"))
	for slot := range want.Taken {
		take(slot)
	}
	costs("evalsha=1 exists=1 get=1 zrange=1")

	// The holder still has its place, and the last place is beyond Most.
	want.Holder, want.Queued, want.Own = idA[:protocol.WaiterDigits], 3, []int{0, 1}
	f.want(protocol.Granted, acquire(idA, minute))
	for ticket, waiter := range []string{waiterA, want.Holder, waiterB} {
		f.do("ZADD", f.keys.Queue("x"), fmt.Sprint(ticket), protocol.Place{Waiter: waiter, Client: clientA}.String())
	}
	costs("evalsha=1 exists=1 get=1 zcard=1 zrange=1")

	f.keys.Plain = true
	f.do("DEL", f.keys.Queue("x"))
	want = protocol.PeekReply{Taken: make([]bool, 4)}
	take(1)
	costs("evalsha=1 exists=3 get=1 zrange=1")
}
