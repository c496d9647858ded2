package every

import (
	"context"
	"errors"
	"fmt"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/shared/oneline"
)

// Run is the right to run the job of one period. The caller runs the job under Lease, calls Succeeded
// if all went well, and releases Lease. If the job never started, Lease.EndMinHold frees the period.
type Run struct {
	Lease *redlock.Lease

	locker      *redlock.Locker
	retryFailed bool
	keepUntil   time.Time
}

// Succeeded records the period as done. Call it once, before the lease is released. If it fails, another
// host may repeat the job. Without Options.RetryFailed it does nothing, because the period was recorded
// at the start.
func (r *Run) Succeeded(ctx context.Context) error {
	if !r.retryFailed {
		return nil
	}
	if err := r.record(context.WithoutCancel(ctx)); err != nil {
		return fmt.Errorf("%w; the run was not recorded as a success, so it may be repeated", err)
	}
	return nil
}

func (r *Run) record(ctx context.Context) error {
	keep := func(ctx context.Context, l *redlock.Lease) error { return l.KeepUntil(ctx, r.keepUntil) }
	err := keep(ctx, r.Lease)
	if !errors.Is(err, redlock.ErrReleased) {
		return err
	}
	// The job has released its lease itself, and only a holder can keep a name.
	return r.locker.Do(ctx, r.Lease.Name(), &redlock.AcquireOptions{Owner: r.Lease.Owner(), Wait: redlock.NoWait}, keep)
}

type jobFunc = func(context.Context, *redlock.Lease) error

// do runs job, and releases the lease.
func (r *Run) do(ctx context.Context, job jobFunc) (ran bool, err error) {
	err = r.Lease.Do(ctx, func(ctx context.Context, l *redlock.Lease) error {
		ran = true
		if err := job(ctx, l); err != nil {
			return err
		}
		return r.Succeeded(ctx)
	})
	if !ran {
		err = r.freePeriod(ctx, err)
	}
	return ran, err
}

// freePeriod lets another caller have the period of a job that did not start because of err. It returns
// err, joined with the reason if the name is still kept.
func (r *Run) freePeriod(ctx context.Context, err error) error {
	if stillKept := r.Lease.EndMinHold(context.WithoutCancel(ctx)); stillKept != nil {
		return oneline.Join(err, stillKept)
	}
	return err
}
