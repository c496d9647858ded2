package quorum

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
)

var (
	errCutOff = &protocol.CallError{Err: errors.New("cut off")}
	errReset  = &protocol.CallError{Sent: true, Err: errors.New("connection reset")}
)

// opsOf returns the operations of a Send or Call request.
func opsOf(r memnode.Request) []protocol.Op { return r.Body.(*protocol.Call).Ops }

func carries(r memnode.Request, k protocol.Kind) bool {
	return slices.ContainsFunc(opsOf(r), func(op protocol.Op) bool { return op.Kind == k })
}

// refuse fails each request with err. The node does not get it.
func refuse(err error) memnode.Hook {
	return func(r memnode.Request) { r.Answer(nil, err) }
}

// loseReply lets the node execute the request, and then breaks the connection.
func loseReply(r memnode.Request) {
	r.Ask(func(any, error) { r.Answer(nil, errReset) })
}

// delayReply delays each reply.
func delayReply(by time.Duration) memnode.Hook {
	return func(r memnode.Request) {
		r.Ask(func(reply any, err error) { time.AfterFunc(by, func() { r.Answer(reply, err) }) })
	}
}

// delayRequest delays each request on its way to the node. It is not meant for a Send.
func delayRequest(by time.Duration) memnode.Hook {
	return func(r memnode.Request) {
		<-time.After(by)
		r.Pass()
	}
}

// once applies hook to the first request only.
func once(hook memnode.Hook) memnode.Hook {
	var met atomic.Bool
	return when(func(memnode.Request) bool { return !met.Swap(true) }, hook)
}

// alter passes each reply to change, which may modify it.
func alter[R any](change func(*R)) memnode.Hook {
	return func(r memnode.Request) {
		r.Ask(func(reply any, err error) {
			typed, _ := reply.(R)
			if err == nil {
				change(&typed)
			}
			r.Answer(typed, err)
		})
	}
}

// when applies hook to the requests that meet a condition, and passes the others through.
func when(meets func(memnode.Request) bool, hook memnode.Hook) memnode.Hook {
	return func(r memnode.Request) {
		if meets(r) {
			hook(r)
		} else {
			r.Pass()
		}
	}
}

// while applies hook to the requests that arrive while on is true.
func while(on *atomic.Bool, hook memnode.Hook) memnode.Hook {
	return when(func(memnode.Request) bool { return on.Load() }, hook)
}

// atFirst applies hook to the first call that contains an operation of kind k.
func atFirst(k protocol.Kind, hook memnode.Hook) memnode.Hook {
	var met atomic.Bool
	return when(func(r memnode.Request) bool { return carries(r, k) && !met.Swap(true) }, hook)
}

// interceptOps calls intercept for each operation before n gets it. If intercept returns an error, the call fails
// without reaching the node.
func interceptOps(n *memnode.Client, intercept func(protocol.Op) error) *memnode.Client {
	return n.On(memnode.Send, func(r memnode.Request) {
		for _, op := range opsOf(r) {
			if err := intercept(op); err != nil {
				r.Answer(nil, err)
				return
			}
		}
		r.Pass()
	})
}

// slowed returns n with a network latency, and a processing time of perOp for each operation. Calls keep their
// order.
func slowed(n *memnode.Client, latency, perOp time.Duration) *memnode.Client {
	var mu sync.Mutex // guards pending and busyUntil
	var pending []func()
	var busyUntil time.Time
	return n.On(memnode.Send, func(r memnode.Request) {
		mu.Lock()
		defer mu.Unlock()
		pending = append(pending, r.Pass)
		busyUntil = time.Now().Add(max(latency, time.Until(busyUntil)) + time.Duration(len(opsOf(r)))*perOp)
		time.AfterFunc(time.Until(busyUntil), func() {
			mu.Lock()
			defer mu.Unlock()
			pending[0]()
			pending = pending[1:]
		})
	})
}

// only applies wrap to the node with the given index, and leaves the others unchanged.
func only(node int, wrap func(int, *memnode.Client) Node) func(int, *memnode.Client) Node {
	return func(i int, c *memnode.Client) Node {
		if i != node {
			return c
		}
		return wrap(i, c)
	}
}

// taps count the requests of a process. They can also drop its wakes, or cut it off from the nodes.
type taps struct {
	mu        sync.Mutex // guards asked
	asked     map[protocol.Kind]int
	dropWakes atomic.Bool
	cutOff    atomic.Bool
	calls     atomic.Int64
	opened    atomic.Int64 // subscriptions
	listening atomic.Int64 // subscriptions that are still open
}

func (ts *taps) wrap(_ int, c *memnode.Client) Node {
	return c.On(memnode.Send, ts.send).
		On(memnode.Send|memnode.Hello|memnode.Listen, while(&ts.cutOff, refuse(errCutOff))).
		On(memnode.Listen, ts.listen)
}

func (ts *taps) send(r memnode.Request) {
	ts.calls.Add(1)
	ts.mu.Lock()
	for _, op := range opsOf(r) {
		ts.asked[op.Kind]++
	}
	ts.mu.Unlock()
	r.Pass()
}

func (ts *taps) listen(r memnode.Request) {
	ts.opened.Add(1)
	ts.listening.Add(1)
	defer ts.listening.Add(-1)
	s := r.Body.(memnode.Subscription)
	r.Body = memnode.Subscription{Ready: s.Ready, Got: func(w protocol.Wake) {
		if !ts.dropWakes.Load() {
			s.Got(w)
		}
	}}
	r.Pass()
}

// count returns how many operations of kind k were sent.
func (ts *taps) count(k protocol.Kind) int {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return ts.asked[k]
}

func newTaps() *taps { return &taps{asked: map[protocol.Kind]int{}} }

// unreachable returns taps that are cut off.
func unreachable() *taps {
	ts := newTaps()
	ts.cutOff.Store(true)
	return ts
}
