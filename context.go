package redlock

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/shared/report"
)

// leaseContext is the context of a lease or a set. Err and Done check the deadline themselves, because in a busy
// process the goroutine that would cancel the context may not run for many seconds.
//
// They take no mutex except those of package context, because an engine that holds its own may call them.
type leaseContext struct {
	context.Context
	cancel context.CancelCauseFunc
	// cancelBody cancels the contexts of the bodies of Do, which have other parents. It is nil without a body.
	cancelBody atomic.Pointer[context.CancelCauseFunc]

	// holding is the value that marks c and its children.
	holding holding

	clock report.Clock
	// leases is set before checkAt, and does not change afterwards.
	leases []*Lease
	// checkAt is the monotime.Instant from which the leases have to be asked again. It is zero until they are held.
	checkAt atomic.Int64
}

// recheckAfter is how long the answer of the leases is reused, because a set may have thousands. It is short, because a
// deadline also moves closer when a node loses the lease.
const recheckAfter = time.Millisecond

// watch makes c end at the earliest deadline of the leases.
func (c *leaseContext) watch(leases []*Lease) {
	c.leases = leases
	c.checkAt.Store(1)
}

func (c *leaseContext) Done() <-chan struct{} {
	c.check()
	return c.Context.Done()
}

func (c *leaseContext) Err() error {
	c.check()
	return c.Context.Err()
}

func (c *leaseContext) String() string { return fmt.Sprint(c.Context) }

// check ends c if one of its leases is no longer valid.
func (c *leaseContext) check() {
	at := monotime.Instant(c.checkAt.Load())
	if at == 0 {
		return
	}
	now := c.clock.Peek()
	if !at.Reached(now) {
		return
	}
	if c.Context.Err() != nil {
		c.end(nil) // the goroutine that began this may be waiting for a processor
		return
	}
	next := now.Add(recheckAfter)
	for _, l := range c.leases {
		until, loss := l.held.Validity(now)
		if loss != nil {
			c.end(loss)
			go l.held.StopRenewal() // the engine may be accepting a renewal that arrived at the last moment
			return
		}
		next = min(next, until)
	}
	c.checkAt.Store(int64(next))
}

// end cancels c and the contexts of its bodies. Only the first cause counts.
func (c *leaseContext) end(cause error) {
	c.cancel(cause)
	if cancel := c.cancelBody.Load(); cancel != nil {
		(*cancel)(context.Cause(c.Context))
	}
}

// withBody returns the context for a body of Do: a child of parent that also ends with c.
func (c *leaseContext) withBody(parent context.Context) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(withHolding(parent, &c.holding))
	c.addBody(cancel)
	if c.Context.Err() != nil {
		c.end(nil)
	}
	return watchLeases(ctx), cancel
}

// addBody adds to cancelBody, because a body may call Do on its own lease.
func (c *leaseContext) addBody(cancel context.CancelCauseFunc) {
	for {
		all, earlier := cancel, c.cancelBody.Load()
		if earlier != nil {
			all = func(cause error) {
				(*earlier)(cause)
				cancel(cause)
			}
		}
		if c.cancelBody.CompareAndSwap(earlier, &all) {
			return
		}
	}
}

// workContext is a context for work under leases, whose Err and Done check those leases first.
type workContext struct {
	context.Context
	leases []*leaseContext
}

// watchLeases wraps a context that was derived from those of leases, so that it notices their deadlines as they do.
func watchLeases(ctx context.Context) context.Context {
	c := &workContext{Context: ctx}
	for h := holdingOf(ctx); h != nil; h = h.outer() {
		c.leases = append(c.leases, h.ctx)
	}
	return c
}

func (c *workContext) Done() <-chan struct{} {
	c.check()
	return c.Context.Done()
}

func (c *workContext) Err() error {
	c.check()
	return c.Context.Err()
}

func (c *workContext) String() string { return fmt.Sprint(c.Context) }

func (c *workContext) check() {
	for _, l := range c.leases {
		l.check()
	}
}
