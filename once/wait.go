package once

import (
	"context"
	"errors"
	"slices"
	"time"

	"example.com/redlock"
)

// never is later than any deadline.
var never = time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)

// wait follows other callers of this process until the result exists, or until this caller has to go to the store.
func (c *call) wait(ctx context.Context) error {
	c.waitEnd = never
	if c.options.Wait > 0 {
		c.waitEnd = time.Now().Add(c.options.Wait)
	}
	limit := c.waitEnd
	if deadline, ok := ctx.Deadline(); ok && deadline.Before(limit) {
		limit = deadline
	}
	defer func() { c.member.leave() }()
	for {
		var first bool
		if c.member, first = join(c.lock, limit); first {
			return c.lead(ctx)
		}
		if err := c.member.await(ctx, c.waitEnd); err != nil {
			return err
		}
		if ctx.Err() == nil {
			// The value lets check refuse a call from inside done, which would wait for this caller.
			err := c.look(context.WithValue(ctx, c.lock, c.member))
			if c.found || err != nil && !errors.Is(err, ctx.Err()) {
				return err
			}
		}
		switch {
		case ctx.Err() != nil: // the Locker sends nothing, but reports an outage that it knows of
			_, err := c.acquire(ctx, c.queue)
			return err
		case c.member.leads():
			return c.lead(ctx)
		case c.member.failure != nil:
			return c.member.failure
		}
	}
}

// lead goes to the store on behalf of the group.
func (c *call) lead(ctx context.Context) error {
	l, err := c.acquire(ctx, c.tryOrShare)
	if err == nil && c.shares {
		if err := l.Do(ctx, func(ctx context.Context, _ *redlock.Lease) error { return c.look(ctx) }); err != nil || c.found {
			return err
		}
		// Another try would be refused because of the other processes' shared leases, and so would theirs.
		l, err = c.acquire(ctx, c.queue)
	}
	if err != nil {
		return err
	}
	// The group need not wait for a slow release, or for work that continues without its lease.
	context.AfterFunc(l.Context(), c.member.leave)
	return l.Do(ctx, c.workUnlessDone)
}

// tryOrShare returns the exclusive lease if the lock is free. Otherwise it waits for a shared lease.
func (c *call) tryOrShare(ctx context.Context, acquire redlock.AcquireFunc) (*redlock.Lease, error) {
	try := c.acquireOptions(redlock.Exclusive)
	limited := c.options.Wait > 0
	if limited {
		try.MaxAttempts = 1 // with NoWait, the try would outlast Options.Wait in an outage or a quarantine
	} else {
		try.Wait = redlock.NoWait
	}
	l, err := acquire(ctx, c.name, try)
	if err == nil || errors.Is(err, ctx.Err()) {
		return l, err
	}
	c.member.report(err)
	if !time.Now().Before(c.waitEnd) || !limited && !errors.Is(err, redlock.ErrHeld) {
		return nil, err
	}
	c.shares = true
	return acquire(ctx, c.name, c.acquireOptions(redlock.Shared))
}

// queue waits for the exclusive lease.
func (c *call) queue(ctx context.Context, acquire redlock.AcquireFunc) (*redlock.Lease, error) {
	return acquire(ctx, c.name, c.acquireOptions(redlock.Exclusive))
}

// acquireOptions returns options that limit a wait to the rest of Options.Wait, and tell the group why it waits.
func (c *call) acquireOptions(mode redlock.Mode) *redlock.AcquireOptions {
	o := &redlock.AcquireOptions{TTL: c.options.TTL, Mode: mode, OnWait: func(w redlock.Wait) { c.member.report(w.Err) }}
	if c.options.Wait > 0 {
		o.Wait = max(time.Until(c.waitEnd), time.Nanosecond) // 0 would mean no limit
	}
	return o
}

// acquire runs step, and tells the group of the outcome. It uses Compose, so that the Observer does not see a refused
// try as a failure, and a long wait is logged although the step sets OnWait.
func (c *call) acquire(ctx context.Context,
	step func(context.Context, redlock.AcquireFunc) (*redlock.Lease, error)) (*redlock.Lease, error) {
	l, err := c.locker.Compose(c.name, nil, func(acquire redlock.AcquireFunc) (*redlock.Lease, error) {
		l, err := step(ctx, acquire)
		if err != nil && ctx.Err() != nil {
			err = withObstacle(err, c.member.obstacle())
		}
		return l, err
	})
	switch {
	case err == nil:
		c.member.report(redlock.ErrHeld)
	case ctx.Err() == nil && time.Now().Before(c.waitEnd) && !isAny(err, redlock.ErrHeld, redlock.ErrLost, redlock.ErrBadOption):
		c.member.dismiss(err) // otherwise each follower in turn would wait for the store to fail
	}
	return l, err
}

// withObstacle adds what the group was waiting for to an error that names only the end of the caller's context.
func withObstacle(err error, obstacle *redlock.QuorumError) error {
	failed, ok := err.(*redlock.QuorumError)
	if !ok || obstacle == nil || isAny(err, redlock.ErrHeld, redlock.ErrNoQuorum, redlock.ErrQuarantined, redlock.ErrClosed) {
		return err
	}
	explained := *obstacle
	explained.Reasons, explained.MayRemain = slices.Concat(failed.Reasons, obstacle.Reasons), failed.MayRemain
	return &explained
}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}
