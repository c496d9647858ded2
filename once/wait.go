package once

import (
	"context"
	"errors"
	"slices"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/hidden"
)

// step makes one or more acquisitions, of which at most the last succeeds.
type step func(context.Context, hidden.AcquireFunc) (*redlock.Lease, error)

// waitInGroup follows other callers of this process, or goes to the store for them. It returns again if the call
// has neither a result nor an error, and has to join a group once more.
func (c *call) waitInGroup(ctx context.Context, l limits) (again bool, err error) {
	joined := time.Now()
	m, first := join(ctx, c.key, l)
	c.member = m
	defer m.resign()
	waitCtx, stop := m.limitWait(ctx)
	defer stop()
	if first {
		return c.lead(ctx, waitCtx)
	}
	if !m.await(waitCtx) {
		// Our backends send nothing for a context that has ended, but their error reports any outage that they know of.
		if m.lease, err = c.acquire(ctx, waitCtx, time.Since(joined), c.queue); err != nil {
			return false, err
		}
	}
	if m.lease != nil { // the events of its acquisition have this caller's context
		return false, c.workUnder(ctx, m.lease)
	}
	hidden.Followed(c.locker, ctx, c.name, time.Since(joined), m.failure)
	// Followers cannot give up until the group knows why it has to wait, so done must not delay the first try.
	leads := m.leads()
	if !leads || m.obstacle() != nil {
		if err := c.lookAgain(ctx); err != nil || c.found {
			return false, err
		}
	}
	if leads {
		return c.lead(ctx, waitCtx)
	}
	return m.failure == nil, m.failure
}

// lookAgain calls done while the caller is in a group. It ignores an error if ctx has ended, because the error of
// the next acquisition also says what the caller was waiting for.
func (c *call) lookAgain(ctx context.Context) error {
	// The value lets check refuse a call from inside done, which would wait for this caller.
	if err := c.look(context.WithValue(ctx, c.key, c.member)); ctx.Err() == nil {
		return err
	}
	return nil
}

// lead goes to the store on behalf of the group. waitCtx limits the acquisitions, and ctx everything else.
func (c *call) lead(ctx, waitCtx context.Context) (again bool, err error) {
	l, err := c.acquire(ctx, waitCtx, 0, c.tryOrShare)
	if err == nil && c.shares {
		_ = l.Do(ctx, func(ctx context.Context, _ *redlock.Lease) error { // nothing relies on this lease
			err = c.lookAgain(ctx)
			return nil
		})
		if err != nil || c.found {
			return false, err
		}
		// If every process tried again instead of queueing, their shared leases would keep refusing each other's tries.
		l, err = c.acquire(ctx, waitCtx, 0, c.queue)
	}
	if err != nil {
		return false, err
	}
	if c.member.passOn(l, c.relay) {
		return true, nil
	}
	return false, c.workUnder(ctx, l)
}

// workUnder uses and releases the leader's exclusive lease.
func (c *call) workUnder(ctx context.Context, l *redlock.Lease) error {
	// The group need not wait for a slow release, or for work that continues without its lease.
	context.AfterFunc(l.Context(), c.member.resign)
	return l.Do(ctx, c.workUnlessDone)
}

// tryOrShare returns the exclusive lease if the lock is free. Otherwise it waits for a shared lease.
func (c *call) tryOrShare(ctx context.Context, acquire hidden.AcquireFunc) (*redlock.Lease, error) {
	l, err := acquire(ctx, c.name, &redlock.AcquireOptions{TTL: c.ttl, Wait: redlock.NoWait, OnWait: func(w redlock.Wait) {
		if !errors.Is(w.Err, redlock.ErrHeld) { // a try that competes for a free lock may still win
			c.reportWait(w)
		}
	}})
	if !errors.Is(err, redlock.ErrHeld) || errors.Is(err, ctx.Err()) {
		return l, err
	}
	c.member.report(err)
	c.shares = true
	return acquire(ctx, c.name, &redlock.AcquireOptions{TTL: c.ttl, Mode: redlock.Shared, OnWait: c.reportWait})
}

// queue waits for the exclusive lease.
func (c *call) queue(ctx context.Context, acquire hidden.AcquireFunc) (*redlock.Lease, error) {
	return acquire(ctx, c.name, &redlock.AcquireOptions{TTL: c.ttl, OnWait: c.reportWait})
}

func (c *call) reportWait(w redlock.Wait) { c.member.report(w.Err) }

// acquire runs s, and tells the group of the outcome. It makes a composed call, so that the Observer does not see a refused
// try as a failure, and a long wait is logged although s sets OnWait. waited is the time that the caller has spent
// as a follower, unless that was reported separately.
func (c *call) acquire(ctx, waitCtx context.Context, waited time.Duration, s step) (*redlock.Lease, error) {
	began := time.Now()
	c.relay, c.shares = &relay{Context: waitCtx}, false
	l, err := hidden.ComposeAfter(c.locker, waited, c.name, nil, func(acquire hidden.AcquireFunc) (*redlock.Lease, error) {
		l, err := s(c.relay, acquire)
		if err == nil && !c.shares {
			c.member.chooseWorker(c.relay) // before the Observer sees the lease
		}
		if err != nil && waitCtx.Err() != nil {
			err = c.explain(waitCtx, err)
		}
		return l, err
	})
	if err == nil {
		c.member.report(c.ownLease())
		return l, nil
	}
	switch {
	case waitCtx.Err() != nil:
	case !errors.Is(err, redlock.ErrLost):
		c.member.dismiss(err, time.Since(began)/2)
	case c.usesFlights(): // ErrLost concerns only this place in the queue, so the callers start another flight
		c.member.dismiss(nil, 0)
	}
	c.member.resign()
	if ctx.Err() == nil {
		_ = c.look(ctx) // the result may have appeared during the wait; if done fails, err is still the better reason
	}
	return nil, err
}

// ownLease returns the reason why the group has to wait once its leader has a lease.
func (c *call) ownLease() error {
	if c.usesFlights() && !c.shares {
		return loadingError{}
	}
	return redlock.ErrHeld
}

var errLoading = errors.New("this process is still loading the value")

// loadingError is errLoading as an ErrHeld, with which a caller's Options.Wait ends.
type loadingError struct{}

func (loadingError) Error() string { return errLoading.Error() }

func (loadingError) Unwrap() []error { return []error{errLoading, redlock.ErrHeld} }

// explain returns the error that Acquire would return for a wait that waitCtx has ended. That error says what the caller
// was waiting for, and matches a context's error only if the caller's own context has ended.
func (c *call) explain(waitCtx context.Context, err error) error {
	failed := c.quorumError(err)
	var ofContext, others []error
	for _, reason := range failed.Reasons {
		if !isAny(reason, waitCtx.Err(), context.Cause(waitCtx)) {
			others = append(others, reason)
		} else if context.Cause(waitCtx) != errWaitOver {
			ofContext = append(ofContext, reason)
		}
	}
	failed.Reasons = others
	if isAny(failed, redlock.ErrHeld, redlock.ErrNoQuorum, redlock.ErrQuarantined, redlock.ErrClosed) {
		c.member.report(failed) // if every leader gives up early, the followers learn of an outage only here
	} else if obstacle := c.member.obstacle(); obstacle != nil {
		reasons := obstacle.Reasons
		if errors.Is(obstacle, errLoading) && context.Cause(waitCtx) != errWaitOver {
			reasons = []error{errLoading} // the caller has no rival
		}
		failed.Reasons = append(others, reasons...)
		failed.Votes, failed.Need = obstacle.Votes, obstacle.Need
	}
	failed.Reasons = append(ofContext, failed.Reasons...)
	return failed
}

// quorumError returns a copy of err if it is a QuorumError, and otherwise wraps err in one.
func (k key) quorumError(err error) *redlock.QuorumError {
	if failed, ok := err.(*redlock.QuorumError); ok {
		return new(*failed)
	}
	return &redlock.QuorumError{Op: "acquire", Name: k.name, Reasons: []error{err}}
}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}
