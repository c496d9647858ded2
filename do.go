package redlock

import (
	"context"
	"errors"

	"example.com/redlock/internal/shared/lockerr"
)

// Do acquires the named lock, runs body, and releases the lock, even if body panics. The context
// passed to body is derived from ctx, and is also cancelled when the lease ends, with the reason as
// its [context.Cause].
//
// If body has run, Do returns its error, joined with [ErrLost] or [ErrMaxHold] if the lease ended
// while body was running, so that body may have stopped halfway. Any other error from Redlock means that body
// was not called. A release that fails, or that finds the lease lost, is therefore reported only to the Logger
// and the Observer. If it outlasts the deadline of ctx, it continues in the background.
func (lk *Locker) Do(ctx context.Context, name string, o *AcquireOptions,
	body func(ctx context.Context, l *Lease) error) error {
	if body == nil {
		return errNilBody
	}
	l, err := lk.Acquire(ctx, name, o)
	if err != nil {
		return err
	}
	return lk.runBody(ctx, l, func(ctx context.Context) error { return body(ctx, l) })
}

var errNilBody = lockerr.BadOption("the function to run under the lock is nil")

// TryDo is like [Locker.Do], but skips body if the lock is held, even by the caller itself. ran says
// whether body was called.
//
// TryDo returns false and nil only for a held lock. An outage is an error, and so is an [ErrHeld] that body
// itself returns. The lock is acquired as by [Locker.TryAcquire], which may wait for the servers. With a
// positive o.Wait, TryDo waits that long for the holder before it skips body.
func (lk *Locker) TryDo(ctx context.Context, name string, o *AcquireOptions,
	body func(ctx context.Context, l *Lease) error) (ran bool, err error) {
	if body == nil {
		return false, errNilBody
	}
	l, err := lk.TryAcquire(ctx, name, o)
	if isOnlyHeld(err) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	err = lk.runBody(ctx, l, func(ctx context.Context) error {
		ran = true
		return body(ctx, l)
	})
	return ran, err
}

// isOnlyHeld reports whether an acquisition has failed because the lock is held. A wait that was cut short
// also matches ErrHeld, but does not count, because the full wait might have succeeded.
func isOnlyHeld(err error) bool {
	for _, other := range []error{context.Canceled, context.DeadlineExceeded, ErrClosed, ErrNoQuorum} {
		if errors.Is(err, other) {
			return false
		}
	}
	return errors.Is(err, ErrHeld)
}

// DoAll is [Locker.Do] for a set of locks, which it acquires as [Locker.AcquireAll] does. The context passed
// to body is cancelled when ctx is, and as soon as any of the leases ends.
//
// The rules of Do for errors and panics apply.
func (lk *Locker) DoAll(ctx context.Context, names []string, o *AcquireOptions,
	body func(ctx context.Context, s *Leases) error) error {
	if body == nil {
		return errNilBody
	}
	s, err := lk.AcquireAll(ctx, names, o)
	if err != nil {
		return err
	}
	return lk.runBody(ctx, s, func(ctx context.Context) error { return body(ctx, s) })
}

// Do runs body and then releases the lease. It is like [Locker.Do] for a lease that you already
// hold. If the lease has already ended, Do returns the reason without running body. If body is nil, Do
// releases the lease and returns [ErrBadOption].
func (l *Lease) Do(ctx context.Context, body func(ctx context.Context, l *Lease) error) error {
	if l == nil {
		return errNilLease
	}
	refusal := context.Cause(l.ctx)
	if body == nil {
		refusal = errNilBody
	}
	if refusal != nil {
		_ = l.releaseOnTime(ctx) // nodes may still have the key, which expires anyway
		return refusal
	}
	return l.locker.runBody(ctx, l, func(ctx context.Context) error { return body(ctx, l) })
}
