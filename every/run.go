package every

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/shared/oneline"
)

// Run represents one period's run of a job. Run the job under Lease, call Succeeded if it succeeds,
// and then release Lease. If the job could not start, call Lease.EndMinHold so that another caller can
// run it.
type Run struct {
	Lease *redlock.Lease

	retryFailed bool
	keepUntil   time.Time
}

// Succeeded records the period as done. Call it once, before the lease is released. If it fails, another
// host may repeat the job. Without Options.RetryFailed it does nothing, because the period was recorded
// at the start. It works even if ctx is done, and in an outage takes up to the lease's TTL.
func (r *Run) Succeeded(ctx context.Context) error {
	if !r.retryFailed {
		return nil
	}
	if err := r.Lease.KeepUntil(context.WithoutCancel(ctx), r.keepUntil); err != nil {
		return fmt.Errorf("%w; the run was not recorded as a success, so it may be repeated", err)
	}
	return nil
}

type jobFunc = func(context.Context, *redlock.Lease) error

// do runs job, and releases the lease.
func (r *Run) do(ctx context.Context, job jobFunc) (ran bool, err error) {
	err = r.Lease.Do(ctx, func(ctx context.Context, l *redlock.Lease) error {
		ran = true
		if !r.retryFailed {
			return job(ctx, l)
		}
		return r.doAndRecord(ctx, job)
	})
	if !ran {
		err = r.freePeriod(ctx, err)
	}
	return ran, err
}

// doAndRecord runs job, and records the period as done if job succeeds. Recording requires the lease. If
// job releases the lease itself, the period is therefore recorded just before the release, and freed
// again if job then fails.
func (r *Run) doAndRecord(ctx context.Context, job jobFunc) (err error) {
	record := sync.OnceValue(func() error { return r.Succeeded(ctx) })
	r.Lease.BeforeRelease(func() { _ = record() }) // the call below returns the error
	succeeded := false
	defer func() {
		if !succeeded {
			err = r.freePeriod(ctx, err)
		}
	}()
	if err := job(ctx, r.Lease); err != nil {
		return err
	}
	succeeded = true
	err = record()
	if errors.Is(err, redlock.ErrNoQuorum) {
		return errors.New(err.Error()) // ErrNoQuorum would look like a job that never began
	}
	return err
}

// freePeriod ends the minimum hold of a run that failed with err, so that another caller can run the job
// in this period. It returns err, joined with any error from EndMinHold.
func (r *Run) freePeriod(ctx context.Context, err error) error {
	if endErr := r.Lease.EndMinHold(ctx); endErr != nil {
		return oneline.Join(err, endErr)
	}
	return err
}
