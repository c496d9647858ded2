package overload

import (
	"context"
	"errors"
	"slices"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/report"
)

const (
	// checkInterval is how often a parked caller checks for an outage and a stuck holder, and calls Request.OnWait.
	checkInterval = time.Second
	// shortestWait is the Request.Wait of a caller that reaches the store just as its wait ends.
	shortestWait = time.Millisecond
)

// ErrParked is the reason that OnWait gets from a parked caller who knows of no holder.
var ErrParked = errors.New("the lock is overloaded, so the call waited inside this process")

// Join reports whether a limit applies to the caller. If so, the caller must acquire the lock with
// [Caller.Await], and call [Caller.Leave] when that has failed or its lease has ended.
func (c *Caller) Join() bool {
	if c == nil {
		return false
	}
	c.rule.mu.Lock()
	defer c.rule.mu.Unlock()
	if w := c.rule.windowOf(c); w != nil && w.limit.active() {
		w.join(c)
	}
	return c.window != nil
}

// Leave gives up the caller's place, or its wait for one. It may be repeated.
func (c *Caller) Leave() {
	if c == nil || c.window == nil {
		return
	}
	c.rule.mu.Lock()
	defer c.rule.mu.Unlock()
	c.window.leave(c)
}

// AcquireFunc is a function with the signature of a backend's Acquire.
type AcquireFunc func(context.Context, contract.Request) (contract.Lease, error)

// Await waits for the caller's turn, and then calls acquire. To the caller, the first wait looks like a wait in
// the store's queue.
func (c *Caller) Await(ctx context.Context, r contract.Request, acquire AcquireFunc) (contract.Lease, error) {
	if c.unparked != nil {
		if name := report.PartOf(ctx).LogName(r); name != "" {
			defer c.rule.reporter.WatchWait(name, 0, c.describeHolder).Stop()
		}
		if waitOver := c.park(ctx, r); waitOver {
			return nil, c.refusal(r.Name, nil)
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
	// If ctx has ended, acquire sends nothing, and its error says whether it knows of an outage.
	lease, err := acquire(ctx, r)
	if err != nil {
		return lease, c.explain(ctx, r.Name, err)
	}
	c.shareLease(r.Owner)
	return lease, nil
}

// park waits until the caller may ask the store, or ctx ends. It returns true if r.Wait runs out first.
func (c *Caller) park(ctx context.Context, r contract.Request) (waitOver bool) {
	for !c.endIfOutage() {
		sleep, parked := c.review()
		if !parked {
			break
		}
		if sleep <= 0 {
			return true
		}
		if r.OnWait != nil {
			r.OnWait(c.describeWait(r.Name))
		}
		select {
		case <-time.After(sleep):
		case <-c.unparked:
			return false
		case <-ctx.Done():
			return false
		}
	}
	return false
}

// endIfOutage reports whether the store is known to be unavailable, and ends the overload if so.
func (c *Caller) endIfOutage() bool {
	if !c.rule.inOutage() {
		return false
	}
	c.rule.mu.Lock()
	defer c.rule.mu.Unlock()
	c.rule.recordOutage(c.key)
	return true
}

// review reports whether the caller has to stay parked, and how long it may sleep before the next review. That time
// is not positive once Request.Wait has run out.
func (c *Caller) review() (sleep time.Duration, parked bool) {
	c.rule.mu.Lock()
	defer c.rule.mu.Unlock()
	c.window.dropOverdueHolder()
	left := c.window.longestPark() - time.Since(c.began)
	sleep = min(left, checkInterval)
	if c.waitEnd.Before(c.deadline) {
		sleep = min(sleep, time.Until(c.waitEnd))
	}
	// Only the store can say why a caller gets no lock if no holder is known.
	mustAsk := sleep <= 0 && !c.window.knewHolderSince(c.began)
	if (left <= 0 || mustAsk) && c.index != notParked {
		c.exempt = true
		c.window.unpark(c)
	}
	return sleep, c.index != notParked
}

// shareObstacle tells the parked callers what an admitted caller has learnt from the store.
func (c *Caller) shareObstacle(w backend.Wait) {
	c.rule.mu.Lock()
	defer c.rule.mu.Unlock()
	switch {
	case !c.admitted:
	case isOutage(w.Err):
		c.rule.recordOutage(c.key)
	case errors.Is(w.Err, lockerr.ErrHeld):
		c.window.inform(c, &w)
	}
}

// shareLease tells the parked callers that an admitted caller holds the lock.
func (c *Caller) shareLease(owner string) {
	c.rule.mu.Lock()
	defer c.rule.mu.Unlock()
	if c.admitted {
		c.window.setHolder(c)
		c.window.inform(c, &backend.Wait{Position: -1, Owner: owner})
	}
}

// obstacle returns what a parked caller waits for. Its position is not settled, so all other parked
// callers count as ahead of it.
func (c *Caller) obstacle() backend.Wait {
	c.rule.mu.Lock()
	defer c.rule.mu.Unlock()
	w := backend.Wait{Position: -1}
	if c.window.knewHolderSince(c.began) {
		w = *c.window.obstacle
	}
	w.Position += max(len(c.window.parked), 1)
	return w
}

// describeWait returns the argument of OnWait.
func (c *Caller) describeWait(name string) backend.Wait {
	w := c.obstacle()
	w.Attempts = 1
	w.Err = &backend.QuorumError{Op: "acquire", Name: name, Reasons: []error{ErrParked}}
	if c.knowsHolder() {
		w.Err = c.refusal(name, nil)
	}
	return w
}

// describeHolder returns what is logged about a long wait.
func (c *Caller) describeHolder() report.Obstacle {
	if c.key.Composed { // the holder of a part does not hold the whole
		return report.Obstacle{}
	}
	w := c.obstacle()
	return report.Obstacle{Holder: backend.Status{Owner: w.Owner, Readers: w.Readers}}
}

// explain adds the holder to the error of a caller whose context ended while it was parked, or before
// the store had answered it. If no holder is known either, the lock may be free and the store silent.
func (c *Caller) explain(ctx context.Context, name string, err error) error {
	explained := errors.Is(err, lockerr.ErrHeld) || errors.Is(err, lockerr.ErrClosed) || isOutage(err)
	if c.unparked == nil || ctx.Err() == nil || explained || !c.knowsHolder() {
		return err
	}
	reasons := []error{err}
	if failure, ok := err.(*backend.QuorumError); ok {
		reasons = failure.Reasons
	}
	refusal := c.refusal(name, reasons)
	refusal.MayRemain = contract.MayBeHeld(err)
	return refusal
}

func (c *Caller) knowsHolder() bool {
	c.rule.mu.Lock()
	defer c.rule.mu.Unlock()
	return c.window.knewHolderSince(c.began)
}

// refusal returns an ErrHeld that also has these reasons. Its votes are the store's last answer to an admitted
// caller. If that caller holds the lock, the Locker itself is the voter.
func (c *Caller) refusal(name string, reasons []error) *backend.QuorumError {
	w := c.obstacle()
	last, ok := w.Err.(*backend.QuorumError)
	if !ok {
		vote := backend.Vote{Node: "this Locker", Outcome: backend.OutcomeRefused, Owner: w.Owner, Err: ErrParked}
		last = &backend.QuorumError{Need: 1, Votes: []backend.Vote{vote}, Reasons: []error{lockerr.ErrHeld}}
	}
	return &backend.QuorumError{
		Op: "acquire", Name: name, Need: last.Need, Store: last.Store,
		Votes: slices.Clone(last.Votes), Reasons: slices.Concat(reasons, last.Reasons),
	}
}
