package redlock

import (
	"context"
	"errors"
	"time"

	"example.com/redlock/internal/shared/oneline"
	"example.com/redlock/internal/shared/wait"
)

// Do acquires the named lock, runs body, and releases the lock, even if body panics. The context
// passed to body is derived from ctx, and is also cancelled when the lease ends, with the reason as
// its [context.Cause].
//
// If body has run, Do returns its error, joined with [ErrLost] or [ErrMaxHold] if the lease ended
// before body returned. Any other error from Redlock means that body was not called. A release that the
// store does not confirm is therefore reported only to the Logger and the Observer. If it outlasts
// the deadline of ctx, it continues in the background.
//
// Even if nothing fails, the lease ends after [AcquireOptions.MaxHold], which is 24 hours by
// default. Set MaxHold to a negative duration for work that may run longer, such as a leader.
func (lk *Locker) Do(ctx context.Context, name string, o *AcquireOptions,
	body func(ctx context.Context, l *Lease) error) error {
	l, err := lk.Acquire(ctx, name, o)
	if err != nil {
		return err
	}
	return lk.runBody(ctx, l, body)
}

// Do runs body and then releases the lease. It is like [Locker.Do] for a lease that you already
// hold, and [Locker.Close] waits for body in the same way. If the lease has already ended, Do
// returns the reason without running body. Call Do at most once for each lease.
func (l *Lease) Do(ctx context.Context, body func(ctx context.Context, l *Lease) error) error {
	if ended := context.Cause(l.ctx); ended != nil {
		_ = l.releaseOnTime(ctx) // nodes may still have the key, which expires anyway
		return ended
	}
	return l.locker.runBody(ctx, l, body)
}

// runBody runs body under l, and releases l.
func (lk *Locker) runBody(ctx context.Context, l *Lease, body func(context.Context, *Lease) error) (err error) {
	held := withHolding(ctx, holdingOf(l.ctx))
	if !lk.beginBody(l, holdingOf(held)) {
		return oneline.Join(ErrClosed, l.EndMinHold(ctx), l.releaseOnTime(ctx))
	}
	defer lk.bodies.Done()
	bodyCtx, cancel := context.WithCancelCause(held)
	defer cancel(nil)
	stop := l.cancelAtEnd(cancel)
	defer stop()
	defer func() {
		ended := context.Cause(l.ctx)
		if errors.Is(ended, ErrReleased) || errors.Is(ended, ErrClosed) {
			ended = nil // the body has released the lease, or the Locker is closing
		}
		lost := lk.releaseAfterBody(ctx, l)
		if errors.Is(ended, ErrLost) {
			lost = nil // ended already reports the loss
		}
		if errors.Is(err, ended) {
			ended = nil // the body has returned the cause of its context
		}
		if ended != nil || lost != nil {
			err = oneline.Join(err, ended, lost)
		}
	}()
	return body(bodyCtx, l)
}

// releaseAfterBody releases the lease of a body that has just returned. It returns an ErrLost if the
// lease has not lasted until now, and otherwise nil: the work is done, whatever becomes of the release.
func (lk *Locker) releaseAfterBody(ctx context.Context, l *Lease) error {
	lk.endBody(l)
	bodyKnows := errors.Is(context.Cause(l.ctx), ErrReleased) // it has called Release, and got the result
	l.stop(ctx)
	returned := time.Now()
	if deadline, ok := ctx.Deadline(); ok && deadline.Before(returned) {
		// The process may exit next, so even the release of a late body gets a moment.
		var cancel func()
		ctx, cancel = context.WithDeadline(context.WithoutCancel(ctx), returned)
		defer cancel()
	}
	lost, done := wait.OnTime(ctx, func() error {
		err := l.Release(ctx)
		if errors.Is(err, ErrLost) && !l.expiredSince(returned) {
			return err
		}
		if err != nil && !bodyKnows {
			lk.logger.Warn("redlock: a release was not confirmed, so the lock may stay held until its TTL ends", "name", l.name, "err", err)
		}
		return nil
	})
	if !done && !returned.Before(l.Deadline()) {
		return &QuorumError{Op: "hold", Name: l.name, Reasons: []error{ErrLost}, MayRemain: true}
	}
	return lost
}

// expiredSince reports whether the lease was still valid at t, and is no longer. A release that takes so
// long finds no lease, although none was lost.
func (l *Lease) expiredSince(t time.Time) bool {
	deadline := l.Deadline()
	return t.Before(deadline) && !time.Now().Before(deadline)
}

// beginBody records that a body of Do runs under l, and holds h. It returns false once Close has started.
func (lk *Locker) beginBody(l *Lease, h *holding) bool {
	lk.mu.Lock()
	defer lk.mu.Unlock()
	if lk.leases == nil {
		return false
	}
	lk.running[l] = h
	lk.bodies.Add(1)
	return true
}

// endBody records that the body under l has returned.
func (lk *Locker) endBody(l *Lease) {
	lk.mu.Lock()
	defer lk.mu.Unlock()
	delete(lk.running, l)
}
