// Package every runs a job once per period, even though many hosts start it.
//
// It is not a scheduler: each host starts the job itself, for example from cron. A [Schedule] defines periods
// that are the same on all hosts. The first host to start in a period runs the job, however late it is, and
// reserves the lock with a minimum hold until the period ends. The other hosts skip the job if that run has
// succeeded or is still alive, and get an error otherwise.
//
// Give each schedule its own lock name, of at most 500 bytes. If two jobs must not overlap, acquire a second,
// common lock inside both. A run also holds the lock NAME#unfinished, which stays reserved unless the run succeeds.
//
// The store must support minimum holds, which excludes ZooKeeper, and Redis with plain keys. On etcd,
// Locker.Close waits for holds of up to 1.3 s, because etcd cannot expire them so soon by
// itself. See "Once for each period" in docs/promises.md for the exact guarantees.
package every

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/periodic"
)

// Options configures a run. The zero value or nil selects the defaults.
type Options struct {
	// RetryFailed says that the job is safe to repeat. A period then counts as done only when the job has
	// returned nil while it still had its lease. After an error or a panic the period is free at once, and after
	// a crash once the lease has expired. Without RetryFailed a period is used up as soon as its job starts.
	RetryFailed bool
	// Wait is how long to wait for the outcome if another caller is running the job. The waiter skips the
	// job if that run succeeds, and takes over if it fails or its process dies. A wait that lasts for this long,
	// or until the period ends, returns ErrStillRunning or an OverdueError. Wait requires RetryFailed.
	Wait time.Duration
	// TTL is how long the lease lasts without renewal. The default is the Locker's TTL, but at most
	// TTLLimit.
	TTL time.Duration
	// Owner is a label that identifies the holder in status output and errors.
	Owner string
	// MaxHold limits how long a run holds its lease. The default is no limit.
	MaxHold time.Duration
	// OnWait is called while the caller waits for the store or for another caller's run. It must not block.
	OnWait func(redlock.Wait)
	// OnUnfinished, if not nil, makes a call that leaves a running job to another caller keep watching that run in
	// the background, until the run or the call's context ends, or the Locker is closed. It receives
	// ErrUnfinished if the run does not succeed, or the error of an outage that hides the outcome.
	OnUnfinished func(error)
}

// DoSchedule runs job under the named lock, unless another caller has started it in the current period
// of s. It waits for job to return, and reports whether job was called.
//
// A result of false and nil means that this period's job has succeeded or is running. A crashed run keeps
// its lease for a while, so DoSchedule waits to see that lease renewed, which takes up to a third of its TTL.
//
// The errors are those of [StartSchedule] and redlock.Lease.Do. If the job has finished under its lease, an error
// of [Run.Succeeded] is only logged.
func DoSchedule(ctx context.Context, lk *redlock.Locker, name string, s Schedule, o *Options,
	job func(ctx context.Context, l *redlock.Lease) error) (ran bool, err error) {
	if job == nil {
		return false, lockerr.BadOption("the job for %q is nil", name)
	}
	run, err := StartSchedule(ctx, lk, name, s, o)
	if err == nil {
		return run.do(ctx, job)
	}
	if _, skipped := errors.AsType[*SkipError](err); skipped {
		return false, nil
	}
	return false, err
}

// Do is DoSchedule for a job that is started at an [Interval], for example by a time.Ticker.
func Do(ctx context.Context, lk *redlock.Locker, name string, interval time.Duration, o *Options,
	job func(ctx context.Context, l *redlock.Lease) error) (ran bool, err error) {
	return DoSchedule(ctx, lk, name, Interval(interval), o, job)
}

// StartSchedule acquires the named lock for the current period of s. Use it if you cannot pass your
// job to DoSchedule as a function.
//
// An ordinary skip is a [*SkipError]. The job is also not started after an [*OverdueError], [ErrUnfinished],
// [ErrStillRunning], [ErrDataLost] or an error of [Check] or redlock.Locker.TryAcquire. StartSchedule waits
// for nodes in quarantine until the period ends, unless redlock.Options.FailFast is set.
func StartSchedule(ctx context.Context, lk *redlock.Locker, name string, s Schedule, o *Options) (*Run, error) {
	o = cmp.Or(o, &Options{})
	began := time.Now()
	period, err := PeriodAt(s, began)
	if err := cmp.Or(err, Check(lk, name, s, o)); err != nil {
		return nil, err
	}
	st := starter{job: job{lk, name, period}, options: o, began: began, timeout: max(period.End.Sub(began), minTimeout)}
	lease, err := st.acquire(ctx)
	if err != nil {
		return nil, err
	}
	run := &Run{Lease: lease, job: st.job, ttl: st.ttl(), retryFailed: o.RetryFailed}
	if err := run.begin(ctx, s); err != nil {
		return nil, err
	}
	return run, nil
}

// job identifies one period of a job.
type job struct {
	locker *redlock.Locker
	name   string
	period Period
}

// Check validates a job without contacting the store, so that a program can fail at startup rather than when
// the job is first due. It returns ErrUnsupported if the store does not support minimum holds, and
// ErrBadOption for an invalid name or options, or wherever [PeriodAt] does.
func Check(lk *redlock.Locker, name string, s Schedule, o *Options) error {
	o = cmp.Or(o, &Options{})
	switch _, err := PeriodAt(s, time.Now()); {
	case err != nil:
		return err
	case lk.Limits().MaxKeep == 0:
		return fmt.Errorf("redlock: %w: scheduled jobs need minimum holds, which are unavailable on ZooKeeper and with plain keys",
			redlock.ErrUnsupported)
	case name == "" || len(name) > periodic.MaxName:
		return lockerr.BadOption("the name of a scheduled job must have 1 to %d bytes, but has %d", periodic.MaxName, len(name))
	case o.Wait < 0 && o.Wait != redlock.NoWait:
		return lockerr.BadOption("wait %v is negative", o.Wait)
	case o.Wait > 0 && !o.RetryFailed:
		return lockerr.BadOption("Wait needs RetryFailed: without it no caller can take over a period")
	}
	return nil
}

// TTLLimit returns the longest default TTL for a period and an Options.Wait. It is half the period, so
// that a crash does not cost the following periods. With a wait it shrinks toward an eighth, but not
// below 2 s, so that a dead run's lease expires while others still wait.
func TTLLimit(period, wait time.Duration) time.Duration {
	limit := period / 2
	if wait > 0 {
		limit = min(limit, max(period/8, 2*time.Second))
	}
	return limit.Truncate(time.Millisecond)
}
