package every

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/internal/shared/oneline"
	"example.com/redlock/internal/shared/periodic"
	"example.com/redlock/internal/shared/wait"
)

// Run represents one period's run of a job. Run the job under Lease, call Succeeded if it succeeds,
// and then release Lease. If the job could not start, call Lease.EndMinHold so that another caller can
// run it.
type Run struct {
	Lease *redlock.Lease

	job
	ttl         time.Duration
	retryFailed bool
	// mark is nil unless the period was reserved before the job had succeeded: see package periodic.
	mark *redlock.Lease
	// detachMark keeps the end of Lease from releasing mark.
	detachMark func() bool
}

// begin reserves the period, unless a failure is to be retried. After an error, the lease is released.
func (r *Run) begin(ctx context.Context, s Schedule) (err error) {
	if now := time.Now(); !now.Before(r.period.End) { // other hosts see only when the lock was acquired
		r.period, err = PeriodAt(s, now)
	}
	switch {
	case err != nil, r.retryFailed:
	case hidden.LastLoss(r.Lease).After(r.period.Begin):
		err = fmt.Errorf("redlock: %q was not started: %w; to run it before the next period, start it once with RetryFailed", r.name, ErrDataLost)
	default:
		err = r.reserve(ctx)
	}
	if err != nil {
		return oneline.Join(r.freePeriod(ctx, err), release(ctx, r.mark), release(ctx, r.Lease))
	}
	r.detachMark = context.AfterFunc(r.Lease.Context(), func() { _ = release(context.WithoutCancel(ctx), r.mark) })
	return nil
}

// reserve reserves the period for a run that has not succeeded yet. The mark comes first, because a
// reservation without a mark stands for a success.
func (r *Run) reserve(ctx context.Context) (err error) {
	held, cancel := context.WithCancelCause(ctx) // only the holder of the lock may replace its mark
	defer cancel(nil)
	defer context.AfterFunc(r.Lease.Context(), func() { cancel(context.Cause(r.Lease.Context())) })()
	name, o := periodic.MarkName(r.name), &redlock.AcquireOptions{TTL: r.ttl, Owner: periodic.MarkOwner(r.Lease.Token())}
	r.mark, err = r.locker.TryAcquire(held, name, o)
	if errors.Is(err, redlock.ErrHeld) { // an earlier run has left it
		if err = r.locker.Break(held, name, &redlock.BreakOptions{Now: true}); err == nil {
			r.mark, err = r.locker.TryAcquire(held, name, o)
		}
	}
	if err == nil {
		err = r.mark.KeepUntil(held, r.period.Next.Round(0)) // it must outlast the reservation
	}
	if err != nil {
		return err
	}
	return r.Lease.KeepUntil(ctx, r.period.keepUntil())
}

// Succeeded records that the job has succeeded. Call it once, before the lease is released. If it fails, other
// callers take the run for a failure. It works even if ctx is done, and in an outage takes up to the lease's TTL.
func (r *Run) Succeeded(ctx context.Context) error {
	var err error
	switch ended := context.Cause(r.Lease.Context()); {
	case r.mark == nil:
		err = r.Lease.KeepUntil(context.WithoutCancel(ctx), r.period.keepUntil())
	case ended != nil && !errors.Is(ended, redlock.ErrReleased): // the job was told to stop, and may have given up
		err = ended
	default:
		err = r.unmark(context.WithoutCancel(ctx))
	}
	switch {
	case err == nil:
		return nil
	case r.retryFailed:
		return fmt.Errorf("%w; the run was not recorded as a success, so it may be repeated", err)
	}
	return fmt.Errorf("%w; the run was not recorded as a success, so later starts may report it as unfinished", err)
}

// unmark removes the mark. It outlasts a brief outage, such as a restart of the server.
func (r *Run) unmark(ctx context.Context) error {
	const pause = 100 * time.Millisecond
	limited, cancel := context.WithTimeout(r.mark.Context(), r.ttl)
	defer cancel()
	err := r.mark.EndMinHold(ctx)
	for errors.Is(err, redlock.ErrNoQuorum) && wait.Sleep(limited, pause) {
		err = r.mark.EndMinHold(ctx)
	}
	if err == nil {
		_ = r.mark.Release(ctx) // otherwise other callers wait until it expires
	}
	return err
}

// do runs work, and releases the lease.
func (r *Run) do(ctx context.Context, work func(context.Context, *redlock.Lease) error) (ran bool, err error) {
	r.detachMark() // work may release the lease and continue
	defer func() { _ = release(ctx, r.mark) }()
	var unrecorded error
	finished := false
	err = r.Lease.Do(ctx, func(ctx context.Context, l *redlock.Lease) (err error) {
		ran = true
		job := func() error {
			err := work(ctx, l)
			ended := context.Cause(l.Context())
			finished = err == nil && (ended == nil || errors.Is(ended, redlock.ErrReleased))
			return err
		}
		if r.retryFailed {
			unrecorded, err = r.doAndReserve(ctx, job)
		} else if err = job(); err == nil {
			unrecorded = r.Succeeded(ctx)
		}
		if r.retryFailed && !finished { // the job was told to stop, and will be repeated
			err, unrecorded = cmp.Or(err, unrecorded), nil
		}
		return err
	})
	if !ran {
		return false, r.freePeriod(ctx, err)
	}
	if unrecorded != nil {
		hidden.Log(r.locker).Warn("redlock: a scheduled job has ended, but its success was not recorded", "name", r.name, "err", unrecorded)
	}
	if finished { // even if the lease was lost while the success was being recorded
		return true, nil
	}
	return true, err
}

// doAndReserve runs work with RetryFailed, and reserves the period if it succeeds. That requires the lease. If work
// releases the lease itself, the period is therefore reserved just before the release, and freed if work then fails.
// unrecorded says why a success could not reserve the period.
func (r *Run) doAndReserve(ctx context.Context, work func() error) (unrecorded, err error) {
	var reserveErr error
	var returned atomic.Bool
	r.Lease.BeforeRelease(func() {
		if !returned.Load() {
			reserveErr = r.reserve(context.WithoutCancel(ctx))
		}
	})
	succeeded := false
	defer func() {
		returned.Store(true)
		if !succeeded {
			err = r.freePeriod(ctx, err)
		}
	}()
	if err := work(); err != nil {
		return nil, err
	}
	succeeded = true
	return cmp.Or(reserveErr, r.Succeeded(ctx)), nil
}

// freePeriod ends the reservation of a run that failed with err, so that another caller can run the job
// in this period. It returns err, joined with any error from EndMinHold.
func (r *Run) freePeriod(ctx context.Context, err error) error {
	if endErr := r.Lease.EndMinHold(ctx); endErr != nil {
		return oneline.Join(err, endErr)
	}
	return err
}

// release releases l, which may be nil, without outlasting the deadline of ctx.
func release(ctx context.Context, l *redlock.Lease) error {
	if l == nil {
		return nil
	}
	return wait.WriteOnTime(ctx, "release", l.Name(), func() error { return l.Release(ctx) })
}
