package overload

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

const (
	// notParked is the index of a Caller that is in no heap.
	notParked = -1
	// shortestHangUp is how long a caller must have waited for its cancellation to be blamed on the wait.
	shortestHangUp = 50 * time.Millisecond
	// cancelledWithin is how soon after Acquire a context is cancelled if it limited only the wait.
	cancelledWithin = time.Millisecond
)

// Caller is one call that waits for an exclusive lease and has a deadline, from its beginning until
// the end of its lease. A nil Caller stands for any other call, which the rule ignores.
type Caller struct {
	rule  *Rule
	key   Key
	ctx   context.Context
	began time.Time
	// deadline is when ctx expires. waitEnd is the same, or earlier because of Request.Wait.
	deadline, waitEnd time.Time
	// window is set by Join, if that returns true. unparked is also set if the caller has to wait inside
	// the process, and is closed when it may ask the store.
	window   *window
	unparked chan struct{}

	// mayHangUp is set if a cancellation during the work would be the fault of the wait.
	mayHangUp atomic.Bool

	// Rule.mu guards the fields below.

	// index is the caller's place in window.parked, or notParked.
	index int
	// arrival orders the parked callers of a window.
	arrival int
	// admitted is set while the caller counts toward the limit. exempt is set if it has gone to the store
	// without being admitted: see review.
	admitted, exempt bool
	// informed is set while the caller counts in window.informed.
	informed bool
	// queued is when the caller went to the store, or zero if it has only been parked.
	queued time.Time
	// acquired is when the caller got its lease.
	acquired time.Time
	// released is set once the end of the lease has been recorded.
	released bool
}

// Begin returns the Caller for a call of Acquire that begins now, or nil if the rule does not apply to
// it.
func (r *Rule) Begin(ctx context.Context, key Key, req contract.Request) *Caller {
	deadline, ok := ctx.Deadline()
	if !ok || req.Mode == backend.Shared || req.NoWait || req.MaxAttempts > 0 || ctx.Err() != nil {
		return nil
	}
	now := time.Now()
	c := &Caller{
		rule: r, key: key, ctx: ctx,
		began: now, queued: now, deadline: deadline, waitEnd: deadline, index: notParked,
	}
	if req.Wait > 0 && req.Wait < deadline.Sub(c.began) {
		c.waitEnd = c.began.Add(req.Wait)
	}
	return c
}

// timeout is the longest time that the caller waits.
func (c *Caller) timeout() time.Duration { return c.waitEnd.Sub(c.began) }

// WaitEnded records the result of the wait for the lease.
func (c *Caller) WaitEnded(err error) {
	if c == nil {
		return
	}
	now := time.Now()
	// A handler sees the timeout of its client as a cancellation.
	hungUp := now.Sub(c.began) >= shortestHangUp && errors.Is(err, context.Canceled) && c.ctx.Err() != nil
	ranOut := errors.Is(err, lockerr.ErrHeld) && (hungUp || c.waitEnd.Sub(now) <= slack(c.timeout()))
	// A store that grants no locks may still answer that other callers are ahead.
	outage := isOutage(err) || ranOut && c.rule.inOutage()
	c.rule.mu.Lock()
	defer c.rule.mu.Unlock()
	switch {
	case err == nil:
		c.acquired = now
		c.watchForHangUp()
	case outage:
		c.rule.recordOutage(c.key)
	case ranOut:
		c.rule.recordMiss(c)
	}
}

// WorkBegins marks the return of a call that makes more requests after WaitEnded, as AcquireAll does.
func (c *Caller) WorkBegins() {
	if c == nil {
		return
	}
	c.rule.mu.Lock()
	defer c.rule.mu.Unlock()
	c.watchForHangUp()
}

// watchForHangUp sets mayHangUp if the wait was long, and the context outlives the call. Rule.mu is held.
func (c *Caller) watchForHangUp() {
	c.mayHangUp.Store(false)
	if c.acquired.Sub(c.began) >= shortestHangUp {
		time.AfterFunc(cancelledWithin, func() { c.mayHangUp.Store(c.ctx.Err() == nil) })
	}
}

// Released records that the caller has begun to release its lease, with the context releaseCtx. Only the first
// call counts.
func (c *Caller) Released(releaseCtx context.Context) {
	if c == nil {
		return
	}
	ctxEnded, hungUp := c.ctx.Err() != nil, c.mayHangUp.Load() && errors.Is(releaseCtx.Err(), context.Canceled)
	c.rule.mu.Lock()
	defer c.rule.mu.Unlock()
	if c.released {
		return
	}
	c.released = true
	// The context of Acquire need not limit the work, and may be cancelled as soon as the wait is over. So its
	// end alone does not show that the work was cut short.
	cutShort := ctxEnded && (hungUp || c.isAtDeadline())
	// No order helps work that is too slow by itself.
	if cutShort && c.acquired.Sub(c.began) >= time.Since(c.began)/4 {
		c.rule.recordMiss(c)
	} else {
		c.rule.recordServed(c, ctxEnded)
	}
}

// isAtDeadline reports whether it is about the time of the caller's deadline. Work takes a moment to stop, and a
// remote client with the same deadline may cancel the context just before.
func (c *Caller) isAtDeadline() bool {
	return time.Until(c.deadline).Abs() <= slack(c.deadline.Sub(c.began))
}

func isOutage(err error) bool {
	return errors.Is(err, lockerr.ErrNoQuorum) || errors.Is(err, lockerr.ErrQuarantined)
}
