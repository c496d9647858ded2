package memnode

import (
	"context"
	"sync/atomic"

	"example.com/redlock/internal/redis/protocol"
)

// Kind is the method of Client by which a request was made. Kinds can be joined with |.
type Kind uint

// The kinds of requests.
const (
	Hello Kind = 1 << iota
	Send
	Call
	Watch
	Tokens
	Configure
	Scan
	Line
	Examine
	Listen

	// Any is all kinds together.
	Any Kind = 1<<iota - 1
)

// Hook decides what becomes of a request. It calls Pass, Ask, Answer or Fail, at once or later.
// A request that gets no answer is held until its caller gives up or the Client is closed.
//
// A hook runs in the goroutine of the caller, so several may run at once. It must not block
// a Send. Sends and their answers keep their order only if the hook keeps it.
type Hook func(Request)

// Request is a request on its way from a Client to the node.
type Request struct {
	Kind Kind
	// Body is the argument of the method, and a Subscription for Listen. A hook may put another
	// of the same type in its place. The types belong to the protocol, and change with it.
	Body any

	hooks  []Hook        // that have yet to see it
	arrive func(Request) // gives it to the node
	answer func(reply any, err error)
}

// Subscription is the Body of a Listen. That request is answered when the subscription ends.
type Subscription struct {
	Ready func()
	Got   func(protocol.Wake)
}

// On returns the same connection with a hook for requests of the given kinds. The hook sees a
// request before the hooks that c has. c is not changed.
func (c *Client) On(kinds Kind, hook Hook) *Client {
	hooked := *c
	hooked.hooks = append([]Hook{func(r Request) {
		if r.Kind&kinds == 0 {
			r.Pass()
			return
		}
		hook(r)
	}}, c.hooks...)
	return &hooked
}

// Pass lets the request go on to the node, and the answer to the caller. It waits for the node,
// unless the request is a Send.
func (r Request) Pass() {
	next := r.arrive
	if len(r.hooks) > 0 {
		next = r.hooks[0]
		r.hooks = r.hooks[1:]
	}
	next(r)
}

// Ask is Pass, but the answer goes to got. The caller waits on for Answer or Fail.
func (r Request) Ask(got func(reply any, err error)) {
	r.answer = got
	r.Pass()
}

// Answer gives the caller the results of its method. Only the first answer counts.
func (r Request) Answer(reply any, err error) { r.answer(reply, err) }

// Fail answers as a connection that fails. sent says whether the node may have carried
// the request out.
func (r Request) Fail(err error, sent bool) {
	r.Answer(nil, &protocol.CallError{Sent: sent, Err: err})
}

// start takes r through the hooks. done is called once: with the answer, or when ctx ends.
func start[R any](ctx context.Context, r Request, done func(R, error)) {
	var answered atomic.Bool
	r.answer = func(reply any, err error) {
		var typed R
		if reply != nil {
			typed = reply.(R)
		}
		if !answered.Swap(true) {
			done(typed, err)
		}
	}
	stop := context.AfterFunc(ctx, func() {
		if r.Kind == Send {
			r.Fail(ErrClosed, true)
			return
		}
		r.Fail(ctx.Err(), true)
	})
	r.Ask(func(reply any, err error) {
		stop()
		r.Answer(reply, err)
	})
}
