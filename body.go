package redlock

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"example.com/redlock/internal/shared/oneline"
	"example.com/redlock/internal/shared/wait"
)

// protection is the *Lease or *Leases that is held while a body runs. A body is the function passed to Do or DoAll.
type protection interface {
	// sharedContext returns the context that all the leases share.
	sharedContext() *leaseContext
	// releaseEach calls release for each of the leases, and combines the errors as Release does.
	releaseEach(release func(*Lease) error) error
}

func (l *Lease) sharedContext() *leaseContext  { return l.ctx }
func (s *Leases) sharedContext() *leaseContext { return s.ctx }

func (l *Lease) releaseEach(release func(*Lease) error) error { return release(l) }

func (s *Leases) releaseEach(release func(*Lease) error) error {
	return leasesError("release", each(s.members, release))
}

// runBody runs body under p, and releases p.
func (lk *Locker) runBody(ctx context.Context, p protection, body func(context.Context) error) (err error) {
	if !lk.beginBody() {
		return oneline.Join(ErrClosed, p.releaseEach(func(l *Lease) error {
			return oneline.Join(l.EndMinHold(ctx), l.releaseOnTime(ctx))
		}))
	}
	defer lk.bodies.Done()
	bodyCtx, cancel := p.sharedContext().withBody(ctx)
	defer cancel(nil)
	defer func() {
		lk.running.Add(-1)
		err = endWorkAndJoinLoss(err, p.sharedContext())
		releaseAfterBody(ctx, p)
	}()
	return body(bodyCtx)
}

// endWorkAndJoinLoss ends the work under c, and returns err joined with any ErrMaxHold or ErrLost that came before that end.
func endWorkAndJoinLoss(err error, c *leaseContext) error {
	var limit, loss error
	switch cause := context.Cause(c); {
	case errors.Is(cause, ErrLost):
		loss = cause
	case errors.Is(cause, ErrMaxHold):
		limit = cause
	}
	now := c.clock.Peek()
	for _, l := range c.leases { // Close or MaxHold may have cancelled the context before the loss
		loss = cmp.Or(loss, l.endWork(now))
	}
	for _, ended := range [...]error{limit, loss} {
		if ended != nil && !errors.Is(err, ended) { // the body may have returned the cause of its context
			err = oneline.Join(err, ended)
		}
	}
	return err
}

// releaseAfterBody releases the leases of a body that has just returned. The work is done, so a failure is only logged.
func releaseAfterBody(ctx context.Context, p protection) {
	c := p.sharedContext()
	bodyKnows := errors.Is(context.Cause(c.Context), ErrReleased) // it has called Release, and got the result
	for _, l := range c.leases {
		l.stop(ctx)
	}
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < 0 {
		// The process may exit next, so the release gets a moment even though the deadline has passed.
		var cancel func()
		ctx, cancel = context.WithDeadline(context.WithoutCancel(ctx), time.Now())
		defer cancel()
	}
	if len(c.leases) == 1 { // this usually saves the goroutine and the timer of OnTime
		l := c.leases[0]
		if done, err := l.releaseUntil(ctx.Done()); done {
			if l.isNews(err, bodyKnows) {
				l.warnOfRelease(err)
			}
			return
		}
	}
	releaseInBackgroundIfLate(ctx, p, bodyKnows)
}

// releaseInBackgroundIfLate waits for the releases of p until shortly after the deadline of ctx.
func releaseInBackgroundIfLate(ctx context.Context, p protection, bodyKnows bool) {
	var warning sync.Once // a set may have thousands of locks
	release := func(l *Lease) error {
		if err := l.Release(ctx); l.isNews(err, bodyKnows) {
			warning.Do(func() { l.warnOfRelease(err) })
		}
		return nil
	}
	_, _ = wait.OnTime(ctx, func() error { return p.releaseEach(release) })
}

// isNews reports whether err is a failure of the release that the caller of Do will not learn in another way.
func (l *Lease) isNews(err error, bodyKnows bool) bool {
	return err != nil && !bodyKnows && l.lossDuringWork() == nil // Do returns that loss
}

func (l *Lease) warnOfRelease(err error) {
	message := "redlock: a release was not confirmed, so the lock may stay held until its TTL ends"
	if errors.Is(err, ErrLost) {
		message = "redlock: the work has finished, but its release found that the lease was lost"
	}
	l.locker.logger.Warn(message, "name", l.name, "err", err)
}

// beginBody records that a body of Do runs. It returns false once Close has started.
func (lk *Locker) beginBody() bool {
	lk.mu.Lock()
	defer lk.mu.Unlock()
	if lk.isClosedLocked() {
		return false
	}
	lk.running.Add(1)
	lk.bodies.Add(1)
	return true
}
