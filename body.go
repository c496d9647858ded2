package redlock

import (
	"context"
	"errors"
	"sync"
	"time"

	"example.com/redlock/internal/shared/oneline"
	"example.com/redlock/internal/shared/wait"
)

// protection is the *Lease or *Leases that is held while a body runs. A body is the function passed to Do or DoAll.
type protection interface {
	// Context returns the context that all the leases share.
	Context() context.Context
	leases() []*Lease
	// releaseEach calls release for each of the leases, and combines the errors as Release does.
	releaseEach(release func(*Lease) error) error
}

func (l *Lease) leases() []*Lease  { return []*Lease{l} }
func (s *Leases) leases() []*Lease { return s.members }

func (l *Lease) releaseEach(release func(*Lease) error) error { return release(l) }

func (s *Leases) releaseEach(release func(*Lease) error) error {
	return leasesError("release", each(s.members, release))
}

// runBody runs body under p, and releases p.
func (lk *Locker) runBody(ctx context.Context, p protection, body func(context.Context) error) (err error) {
	held := withHolding(ctx, holdingOf(p.Context()))
	if !lk.beginBody(p, holdingOf(held)) {
		return oneline.Join(ErrClosed, p.releaseEach(func(l *Lease) error {
			return oneline.Join(l.EndMinHold(ctx), l.releaseOnTime(ctx))
		}))
	}
	defer lk.bodies.Done()
	bodyCtx, cancel := context.WithCancelCause(held)
	defer cancel(nil)
	stop := cancelAtEnd(p, cancel)
	defer stop()
	defer func() {
		ended := context.Cause(p.Context())
		if errors.Is(ended, ErrReleased) || errors.Is(ended, ErrClosed) {
			ended = nil // the body has released the lease, or the Locker is closing
		}
		lost := lk.releaseAfterBody(ctx, p)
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
	return body(bodyCtx)
}

// cancelAtEnd cancels the context of a body when p ends. AfterFunc does so on another goroutine, so Lease.lost
// calls cancel too, because the context must already be cancelled when the body sees ErrLost.
func cancelAtEnd(p protection, cancel context.CancelCauseFunc) (stop func() bool) {
	for _, l := range p.leases() {
		l.mu.Lock()
		l.cancelBody = cancel
		l.mu.Unlock()
	}
	return context.AfterFunc(p.Context(), func() { cancel(context.Cause(p.Context())) })
}

// releaseAfterBody releases the leases of a body that has just returned. It returns an ErrLost if a
// lease did not last until now. Otherwise it returns nil, because the work is done even if the release fails.
func (lk *Locker) releaseAfterBody(ctx context.Context, p protection) error {
	lk.endBody(p)
	bodyKnows := errors.Is(context.Cause(p.Context()), ErrReleased) // it has called Release, and got the result
	for _, l := range p.leases() {
		l.stop(ctx)
	}
	returned := time.Now()
	if deadline, ok := ctx.Deadline(); ok && deadline.Before(returned) {
		// The process may exit next, so the release gets a moment even though the deadline has passed.
		var cancel func()
		ctx, cancel = context.WithDeadline(context.WithoutCancel(ctx), returned)
		defer cancel()
	}
	var warning sync.Once // a set may have thousands of locks
	release := func(l *Lease) error {
		err := l.Release(ctx)
		if errors.Is(err, ErrLost) && !l.expiredSince(returned) {
			return err
		}
		if err != nil && !bodyKnows {
			warning.Do(func() {
				lk.logger.Warn("redlock: a release was not confirmed, so the lock may stay held until its TTL ends", "name", l.name, "err", err)
			})
		}
		return nil
	}
	if lost, done := wait.OnTime(ctx, func() error { return p.releaseEach(release) }); done {
		return lost
	}
	return p.releaseEach(func(l *Lease) error {
		if returned.Before(l.Deadline()) {
			return nil
		}
		return &QuorumError{Op: "hold", Name: l.name, Reasons: []error{ErrLost}, MayRemain: true}
	})
}

// expiredSince reports whether the lease was still valid at t, but has expired since. A release that takes that
// long finds no lease in the store, although the lease lasted for the whole work.
func (l *Lease) expiredSince(t time.Time) bool {
	deadline := l.Deadline()
	return t.Before(deadline) && !time.Now().Before(deadline)
}

// beginBody records that a body of Do runs under p, and holds h. It returns false once Close has started.
func (lk *Locker) beginBody(p protection, h *holding) bool {
	lk.mu.Lock()
	defer lk.mu.Unlock()
	if lk.leases == nil {
		return false
	}
	lk.running[p] = h
	lk.bodies.Add(1)
	return true
}

// endBody records that the body under p has returned.
func (lk *Locker) endBody(p protection) {
	lk.mu.Lock()
	defer lk.mu.Unlock()
	delete(lk.running, p)
}
