// Package every runs a job once per period, even though many hosts start it.
//
// It is not a scheduler: each host starts the job itself, for example from cron. The first host
// acquires the lock with a minimum hold, which keeps the lock unavailable after the job ends, so the
// other hosts skip the job. An outage is reported as an error rather than a skip. If a run continues
// into the next period, it is overdue: see [OverdueError].
//
// With [DoSchedule], periods follow a schedule and the hold lasts until shortly before the next tick.
// A late host runs the job only if it has not run in this period, and does not use up the next period.
// Give each schedule its own lock name. If two jobs must not overlap, acquire a second, common lock
// inside both.
//
// With [Do], a period has a fixed length and the hold lasts for half of it, up to a week. The job runs
// once if the hosts start less than a third of the period apart. A later start may repeat the job and
// cause the next period to be skipped. For periods below 6 s, the store must also answer each host
// within a sixth of the period. For periods above two weeks, the hosts must start well within a week
// of each other. A period that does not match the job's ticks is reported: see [Options.OnOverdue].
//
// The store must support minimum holds, which excludes ZooKeeper, and Redis with plain keys. On etcd,
// Locker.Close waits for holds of up to 1.3 s, because etcd cannot expire them so soon by
// itself. See "Once for each period" in docs/promises.md for the exact guarantees.
package every

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
)

// MinPeriod is the shortest period.
const MinPeriod = time.Second

// Options configures a run. The zero value or nil selects the defaults.
type Options struct {
	// RetryFailed makes a period count as done only when the job has returned nil while it still had
	// its lease. After an error or a panic the period is free at once, and after a crash once the lease
	// has expired. Without RetryFailed a period is used up as soon as its job starts.
	//
	// The job should not release its lease. If it does, the period counts as done until the job fails,
	// so waiters skip instead of taking over, and a crash does not free the period.
	RetryFailed bool
	// Wait is how long to wait for the outcome if another caller is running the job. The waiter skips the
	// job if that run succeeds, and takes over if it fails or its process dies. The wait also ends when a
	// Schedule's period ends, or after a sixth of a fixed period. A wait that times out returns
	// ErrStillRunning or an OverdueError. Wait requires RetryFailed. The default, 0, does not wait.
	Wait time.Duration
	// TTL is how long the lease lasts without renewal. The default is the Locker's TTL, but at most
	// TTLLimit.
	TTL time.Duration
	// Owner is a label that identifies the holder in status output and errors.
	Owner string
	// MaxHold limits how long a run holds its lease. The default is 24 h, and a negative value means no
	// limit.
	MaxHold time.Duration
	// OnWait is called while the caller waits for the store, competing callers or an outcome. It must not
	// block.
	OnWait func(redlock.Wait)
	// OnOverdue is called by Do, Start and Acquire if the period does not match the job. Either an earlier period's
	// minimum hold blocks the lock, or this period's hold has blocked three starts on this Locker that came
	// within about half a period of the previous one. Starts within half a second count as one, and with
	// RetryFailed, those in the first third of the period do not count. While the problem lasts, the
	// report is repeated once an hour, or after a minute for another minimum hold.
	//
	// The default logs a warning to slog.Default(), unless the function returns the error.
	OnOverdue func(*OverdueError)
}

// DoSchedule runs job under the named lock, unless another caller is running or has run it in the
// current period of s. It waits for job to return, and reports whether job was called.
//
// A skip returns false and nil. If a run from an earlier period still blocks the lock, the error is an
// *OverdueError. A nil job causes ErrBadOption. DoSchedule also returns errors from StartSchedule
// and redlock.Locker.Do, for example during an outage. With Options.RetryFailed it calls Run.Succeeded,
// whose error then does not match ErrNoQuorum, because the job has run.
func DoSchedule(ctx context.Context, lk *redlock.Locker, name string, s Schedule, o *Options,
	job func(ctx context.Context, l *redlock.Lease) error) (ran bool, err error) {
	return do(ctx, name, job, func() (*Run, error) { return StartSchedule(ctx, lk, name, s, o) })
}

// Do is like DoSchedule for a period of fixed length.
func Do(ctx context.Context, lk *redlock.Locker, name string, period time.Duration, o *Options,
	job func(ctx context.Context, l *redlock.Lease) error) (ran bool, err error) {
	return do(ctx, name, job, func() (*Run, error) { return Start(ctx, lk, name, period, o) })
}

func do(ctx context.Context, name string, job jobFunc, start func() (*Run, error)) (ran bool, err error) {
	if job == nil {
		return false, backend.BadOption("the job for %q is nil", name)
	}
	run, err := start()
	switch {
	case err == nil:
		return run.do(ctx, job)
	case IsSkip(err) && ctx.Err() == nil:
		return false, nil
	}
	return false, err
}

// StartSchedule acquires the named lock for the current period of s. Use it if you cannot pass your
// job to DoSchedule as a function. It returns ErrHeld if the lock is not free; use IsSkip to tell an
// ordinary skip, which is a [SkipError], from a problem.
//
// StartSchedule waits for nodes in quarantine until the period ends. Otherwise it returns the same
// errors as Start and PeriodAt.
func StartSchedule(ctx context.Context, lk *redlock.Locker, name string, s Schedule, o *Options) (*Run, error) {
	period, err := PeriodAt(s, time.Now())
	if err != nil {
		return nil, err
	}
	return start(ctx, lk, name, scheduled{s, period}, o)
}

// Start is like StartSchedule for a period of fixed length. It calls Check before contacting the
// store.
//
// If too few nodes vote, Start waits for up to a sixth of the period or one second, whichever is
// longer. It then returns ErrNoQuorum, or ErrOverloaded if it spent that time queued behind other
// calls on this Locker. With redlock.Options.FailFast it does not wait, and reports a quarantine as
// ErrQuarantined.
func Start(ctx context.Context, lk *redlock.Locker, name string, period time.Duration, o *Options) (*Run, error) {
	o = cmp.Or(o, &Options{})
	f := fixed{period: period, began: time.Now(), maxKeep: lk.Limits().MaxKeep}
	run, err := start(ctx, lk, name, f, o)
	switch report := historyOf(lk).record(name, f, o.RetryFailed, err); {
	case report == nil:
	case o.OnOverdue != nil:
		o.OnOverdue(report)
	case IsSkip(err):
		slog.WarnContext(ctx, "redlock: skipped a job whose schedule may have changed", "name", name, "err", report)
	}
	return run, err
}

// Acquire is like Start, but ignores o.RetryFailed and o.Wait, so the period is used up immediately.
// Release the lease when the job ends. The minimum hold remains unless you call Lease.EndMinHold.
func Acquire(ctx context.Context, lk *redlock.Locker, name string, period time.Duration, o *Options) (*redlock.Lease, error) {
	once := *cmp.Or(o, &Options{})
	once.RetryFailed = false
	once.Wait = 0
	run, err := Start(ctx, lk, name, period, &once)
	if err != nil {
		return nil, err
	}
	return run.Lease, nil
}

// Check validates the configuration without contacting the store, so that a program can fail at
// startup rather than when its job is first due. It returns ErrBadOption if period is below MinPeriod,
// and ErrUnsupported if the store does not support minimum holds.
func Check(lk *redlock.Locker, period time.Duration) error {
	switch {
	case period < MinPeriod:
		return backend.BadOption("period %v is below %v", period, MinPeriod)
	case lk.Limits().MaxKeep == 0:
		return fmt.Errorf("redlock: %w: scheduled jobs need minimum holds, which are unavailable on ZooKeeper and with plain keys",
			redlock.ErrUnsupported)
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

func (o *Options) check() error {
	switch {
	case o.Wait < 0 && o.Wait != redlock.NoWait:
		return backend.BadOption("wait %v is negative", o.Wait)
	case o.Wait > 0 && !o.RetryFailed:
		return backend.BadOption("Wait needs RetryFailed: without it no caller can take over a period")
	}
	return nil
}
