package overload

import (
	"context"
	"errors"
	"time"

	"example.com/redlock/backend"
)

// notParked is the index of a Caller that is in no heap.
const notParked = -1

// Caller is one call that waits for an exclusive lease and has a deadline, from its beginning until
// the end of its lease. A nil Caller stands for any other call, which the rule ignores.
type Caller struct {
	rule *Rule
	key  Key
	// name is the lock that the caller asks the store for. It differs from key.Name in a call of Compose.
	name  string
	ctx   context.Context
	began time.Time
	// deadline is when ctx expires. waitEnd is the same, or earlier because of Request.Wait.
	deadline, waitEnd time.Time
	// lock is set by Join, if that returns true. unparked is also set if the caller has to wait for
	// the turn, and is closed when it may ask the store.
	lock     *lock
	unparked chan struct{}

	// Rule.mu guards the fields below.

	// index is the caller's place in lock.parked, or notParked.
	index int
	// arrival orders the parked callers of a lock.
	arrival int
	// heldSince is when the caller acquired the lock in its turn, or zero.
	heldSince time.Time
	// dismissed is set if the order was restored while the caller was parked or had the turn. The
	// time that it lost before says nothing about that order.
	dismissed bool
	// waited is how long it took to acquire the lease.
	waited time.Duration
	// ctxEndedWithWait is set if ctx limited only the wait, as an inner context in a call of Compose does.
	ctxEndedWithWait bool
	// released is set once the end of the lease has been recorded.
	released bool
}

// Begin returns the Caller for a call of Acquire that begins now, or nil if the rule does not apply to
// it.
func (r *Rule) Begin(ctx context.Context, key Key, req backend.Request) *Caller {
	deadline, ok := ctx.Deadline()
	if !ok || req.Mode == backend.Shared || req.NoWait || req.MaxAttempts > 0 || ctx.Err() != nil {
		return nil
	}
	c := &Caller{
		rule: r, key: key, name: req.Name, ctx: ctx,
		began: time.Now(), deadline: deadline, waitEnd: deadline, index: notParked,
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
	ranOut := errors.Is(err, backend.ErrHeld) && c.waitEnd.Sub(now) <= c.slack(c.waitEnd)
	// A store that grants no locks may still answer that other callers are ahead.
	outage := isOutage(err) || ranOut && c.rule.inOutage()
	c.rule.mu.Lock()
	defer c.rule.mu.Unlock()
	switch {
	case err == nil:
		c.waited = now.Sub(c.began)
		c.ctxEndedWithWait = c.ctx.Err() != nil
	case outage:
		c.rule.recordOutage(c.key)
	case ranOut:
		c.rule.recordMiss(c)
	}
}

// Released records that the caller has begun to release its lease. Only the first call counts.
//
// The context of Acquire need not limit the work, so a lease that outlasts the deadline is not yet a
// miss. It must end at about that time, as cancelled work does. The wait must also have taken a quarter
// of the time, because no order helps work that is too slow by itself.
func (c *Caller) Released() {
	if c == nil {
		return
	}
	left, slack, ctxEnded := time.Until(c.deadline), c.slack(c.deadline), c.ctx.Err() != nil
	c.rule.mu.Lock()
	defer c.rule.mu.Unlock()
	if c.released {
		return
	}
	c.released = true
	switch {
	case !ctxEnded || left > slack, c.ctxEndedWithWait && left > 0:
		c.rule.recordServed(c.key)
	case -left <= slack && c.waited >= c.deadline.Sub(c.began)/4:
		c.rule.recordMiss(c)
	}
}

// slack is how far from end a call may stop, and still count as ended by it. Work takes a moment to stop,
// and a remote client with the same deadline may cancel the context just before.
func (c *Caller) slack(end time.Time) time.Duration { return end.Sub(c.began) / 10 }

func isOutage(err error) bool {
	return errors.Is(err, backend.ErrNoQuorum) || errors.Is(err, backend.ErrQuarantined)
}
