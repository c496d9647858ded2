package memnode

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

func errorOf[R any](_ R, err error) error { return err }

// askAll makes one request of each kind, and returns the errors.
func askAll(ctx context.Context, c *Client) map[Kind]error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return map[Kind]error{
		Hello:     errorOf(c.Hello(ctx, protocol.Hello{Keys: keys, Conf: conf})),
		Send:      <-sent(c),
		Call:      errorOf(c.Call(ctx, inspect)),
		Watch:     errorOf(c.Watch(ctx, protocol.Watch{})),
		Tokens:    errorOf(c.Tokens(ctx, protocol.Tokens{})),
		Configure: errorOf(c.Configure(ctx, protocol.Configure{})),
		Scan:      errorOf(c.Scan(ctx, protocol.Scan{})),
		Queue:     errorOf(c.Queue(ctx, protocol.Queue{})),
		Examine:   errorOf(c.Examine(ctx, protocol.Exam{})),
		Listen:    c.Listen(ctx, keys, client, cancel, nil),
	}
}

func TestAHookGetsItsKindsOnly(t *testing.T) {
	n, _ := started(t)
	c := n.Client()
	for _, kinds := range []Kind{Any, Hello, Send, Call, Watch, Tokens, Configure, Scan, Queue, Examine, Listen, Send | Scan} {
		for kind, err := range askAll(t.Context(), c.On(kinds, func(r Request) { r.Fail(ErrDown, false) })) {
			switch {
			case kinds == Any || kind&kinds != 0:
				wantError(t, err, ErrDown, false)
			case kind == Listen:
				wantError(t, err, context.Canceled, true)
			case err != nil:
				t.Errorf("a hook for %b fails %b: %v", kinds, kind, err)
			}
		}
	}
}

func TestHooksAlterRequestsAndReplies(t *testing.T) {
	n, _ := started(t)
	var seen []int
	double := func(r Request) {
		call := *r.Body.(*protocol.Call)
		call.Ops = slices.Repeat(call.Ops, 2)
		r.Body = &call
		r.Pass()
	}
	own := &protocol.Reply{}
	replace := func(r Request) {
		r.Ask(func(reply any, err error) {
			seen = []int{len(r.Body.(*protocol.Call).Ops), len(reply.(*protocol.Reply).Answers)}
			r.Answer(own, err)
		})
	}
	reply, err := n.Client().On(Call, replace).On(Call, double).Call(t.Context(), inspect)
	if err != nil || reply != own || !slices.Equal(seen, []int{2, 2}) {
		t.Errorf("Call returned %v, %v, and the hook saw %v operations and answers, want the hook's own reply and [2 2]", reply, err, seen)
	}
}

func TestAHookDelays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, _ := started(t)
		c := n.Client().On(Any, func(r Request) { time.AfterFunc(time.Second, r.Pass) })
		began := time.Now()
		errs := askAll(t.Context(), c)
		if took := time.Since(began); took != time.Duration(len(errs))*time.Second || errs[Send] != nil || errs[Call] != nil {
			t.Errorf("the requests took %v and returned %v, want 1s each, and no error from Send or Call", took, errs)
		}
	})
}

func TestAHeldRequestEndsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, _ := started(t)
		var held []Request
		c := n.Client().On(Any, func(r Request) { held = append(held, r) })
		ended := sent(c)
		within(t, time.Second, func(ctx context.Context) {
			wantError(t, errorOf(c.Call(ctx, inspect)), context.DeadlineExceeded, true)
		})
		c.Close()
		wantError(t, <-ended, ErrClosed, true)
		wantError(t, <-sent(c), ErrClosed, false)
		for _, r := range held {
			r.Pass()
		}
		if synctest.Wait(); len(ended) > 0 {
			t.Error("done was called twice")
		}
	})
}

// The caller of Send uses its call again once it has the reply.
func TestAHookMayKeepARequest(t *testing.T) {
	n, _ := started(t)
	var kept Request
	c := n.Client().On(Send, func(r Request) {
		kept = r
		r.Answer(&protocol.Reply{}, nil)
	})
	call := protocol.Call{Keys: keys, Ops: slices.Clone(inspect.Ops)}
	c.Send(&call, func(*protocol.Reply, error) { clear(call.Ops) })
	if got := kept.Body.(*protocol.Call).Ops; !slices.Equal(got, inspect.Ops) {
		t.Errorf("the hook has %+v", got)
	}
}
