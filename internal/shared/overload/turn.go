package overload

import (
	"context"
	"errors"
	"slices"
	"time"

	"example.com/redlock/backend"
)

const (
	// maxTurn is how long a holder keeps the turn. Only a caller in the store's queue notices an outage,
	// or a lock that was broken, so the parked callers must not be without one for long.
	maxTurn = time.Second
	// onWaitInterval is how often a parked caller calls Request.OnWait.
	onWaitInterval = time.Second
	// shortestWait is the Request.Wait of a caller whose turn comes just as its wait ends.
	shortestWait = time.Millisecond
)

// Join reports whether callers of the lock take turns. If so, the caller must acquire the lock with
// [Caller.Acquire], and call [Caller.Leave] when that has failed or its lease has ended.
func (c *Caller) Join() bool {
	if c == nil {
		return false
	}
	c.rule.mu.Lock()
	defer c.rule.mu.Unlock()
	if l := c.rule.locks[c.name]; l != nil && l.limited {
		l.join(c)
	}
	return c.lock != nil
}

// Leave passes the turn on, or gives up the wait for it. It may be repeated.
func (c *Caller) Leave() {
	if c == nil || c.lock == nil {
		return
	}
	c.rule.mu.Lock()
	defer c.rule.mu.Unlock()
	c.lock.leave(c)
}

// Acquire waits for the caller's turn, and then acquires the lease from b. To the caller, the first
// wait looks like a wait in the store's queue.
func (c *Caller) Acquire(ctx context.Context, b backend.Backend, r backend.Request) (backend.Lease, error) {
	if c.unparked != nil {
		if inTime := c.park(ctx, r); !inTime {
			return nil, c.refusal(backend.QuorumError{})
		}
		if r.Wait > 0 {
			r.Wait = max(r.Wait-time.Since(c.began), shortestWait)
		}
	}
	onWait := r.OnWait
	r.OnWait = func(w backend.Wait) {
		c.shareObstacle(w)
		if onWait != nil {
			onWait(w)
		}
	}
	// If ctx has ended, b sends nothing, and its error says whether it knows of an outage.
	lease, err := b.Acquire(ctx, r)
	if err != nil {
		return nil, c.explain(ctx, err)
	}
	c.shareObstacle(backend.Wait{Position: -1, Owner: r.Owner})
	time.AfterFunc(maxTurn, c.Leave)
	return lease, nil
}

// park waits until the caller may ask the store, or ctx ends. It returns false if r.Wait runs out first.
func (c *Caller) park(ctx context.Context, r backend.Request) (inTime bool) {
	var waitOver, reportDue <-chan time.Time
	if c.waitEnd.Before(c.deadline) {
		waitOver = time.After(time.Until(c.waitEnd))
	}
	for {
		if r.OnWait != nil {
			r.OnWait(c.describeWait())
			reportDue = time.After(onWaitInterval)
		}
		select {
		case <-reportDue:
		case <-c.unparked:
			return true
		case <-ctx.Done():
			return true
		case <-waitOver:
			return false
		}
	}
}

// shareObstacle tells the parked callers what the caller with the turn has learnt from the store.
func (c *Caller) shareObstacle(w backend.Wait) {
	c.rule.mu.Lock()
	defer c.rule.mu.Unlock()
	switch {
	case c.lock.turn != c:
	case isOutage(w.Err):
		c.rule.recordOutage(c)
	default:
		c.lock.obstacle = w
	}
}

// describeWait returns the argument of OnWait for a parked caller. Its position is not settled, so all
// other parked callers count as ahead of it.
func (c *Caller) describeWait() backend.Wait {
	c.rule.mu.Lock()
	w := c.lock.obstacle
	w.Position += max(len(c.lock.parked), 1)
	c.rule.mu.Unlock()
	w.Attempts = 1
	w.Err = c.refusal(backend.QuorumError{})
	return w
}

// explain adds the holder to the error of a caller whose context ended while it was parked, or before
// the store had answered it.
func (c *Caller) explain(ctx context.Context, err error) error {
	explained := errors.Is(err, backend.ErrHeld) || errors.Is(err, backend.ErrClosed) || isOutage(err)
	if c.unparked == nil || ctx.Err() == nil || explained {
		return err
	}
	if failure, ok := err.(*backend.QuorumError); ok {
		return c.refusal(*failure)
	}
	return c.refusal(backend.QuorumError{Reasons: []error{err}})
}

// refusal completes e to an ErrHeld, with the store's last answer to a caller with the turn. There are
// no votes while that caller holds the lock itself.
func (c *Caller) refusal(e backend.QuorumError) error {
	c.rule.mu.Lock()
	last, _ := c.lock.obstacle.Err.(*backend.QuorumError)
	c.rule.mu.Unlock()
	e.Op = "acquire"
	e.Name = c.name
	if last == nil || !errors.Is(last, backend.ErrHeld) {
		e.Reasons = append(slices.Clip(e.Reasons), backend.ErrHeld)
		return &e
	}
	e.Need = last.Need
	e.Store = last.Store
	e.Votes = slices.Clone(last.Votes)
	e.Reasons = slices.Concat(e.Reasons, last.Reasons)
	return &e
}
