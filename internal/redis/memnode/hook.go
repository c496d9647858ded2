package memnode

import (
	"context"
	"sync/atomic"

	"example.com/redlock/internal/redis/protocol"
)

// Kind identifies the [Client] method that made a request. Combine kinds with the | operator.
type Kind uint

// These are the kinds of request.
const (
	Hello Kind = 1 << iota
	Send
	Call
	Watch
	Tokens
	Configure
	Scan
	Queue
	Examine
	Listen

	// Any matches every kind of request.
	Any Kind = 1<<iota - 1
)

// Hook intercepts a request, and calls its Pass, Ask, Answer or Fail method, immediately or later.
// An unanswered request waits until its caller gives up or the [Client] is closed.
//
// A hook runs on the caller's goroutine, so several hooks may run concurrently. It must not block a
// Send. Sends and their answers stay in order only if the hook preserves the order.
type Hook func(Request)

// Request is a request on its way from a Client to the node.
type Request struct {
	Kind Kind
	// Body is the method's argument, or a Subscription for Listen. A hook may replace it with
	// another value of the same type. The types belong to the internal protocol, and change with
	// it.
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

// On returns the same connection with a hook for requests of the given kinds, and does not modify
// c. The new hook sees each request before c's existing hooks do.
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

// Pass forwards the request to the node and the answer to the caller. It waits for the node unless
// the request is a Send.
func (r Request) Pass() {
	next := r.arrive
	if len(r.hooks) > 0 {
		next = r.hooks[0]
		r.hooks = r.hooks[1:]
	}
	next(r)
}

// Ask is like [Request.Pass], but delivers the answer to got. The caller keeps waiting until the
// hook calls Answer or Fail.
func (r Request) Ask(got func(reply any, err error)) {
	r.answer = got
	r.Pass()
}

// Answer gives the caller the results of its method. Only the first answer counts.
func (r Request) Answer(reply any, err error) { r.answer(reply, err) }

// Fail answers with a connection failure. Set sent if the node may have executed the request.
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
