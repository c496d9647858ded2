// Package every runs a job once for each period, although many hosts start it.
//
// It is not a scheduler: all hosts start the job themselves, for example from cron. The first host
// takes the lock, and the store keeps its name after the job has ended. The others find the name held
// or kept, and skip. A run that still lasts in the next period is overdue: see OverdueError.
//
// With DoSchedule the periods follow the schedule. The name is kept until shortly before the next
// tick, so a late host runs the job only if the period has not run, and does not use up the next one.
//
// With Do a period has a fixed length, and counts from each run. The name is kept for half the period,
// but a week at most. So the job runs once if the hosts start it less than a third of the period apart,
// and a later start may repeat it and cost the next period. With a period below 6 s the store must also
// answer each host within a sixth of the period. With one above two weeks the hosts must start well
// within a week.
//
// docs/promises.md has the exact conditions under "Once for each period". On etcd, Locker.Close waits
// for a name that is kept for up to 1.3 s, because etcd cannot free a name so soon by itself.
//
// The store must be able to keep names, which excludes ZooKeeper, and Redis with plain keys.
package every

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
)

// MinPeriod is the shortest period.
const MinPeriod = time.Second

// Options says how a run is made. The zero value, or nil, means every default.
type Options struct {
	// RetryFailed makes a period count as done only when the job has returned nil while it still had
	// its lease. After an error or a panic the period is free at once, and after a crash once the lease
	// has expired. Without RetryFailed a period is used up as soon as its job starts.
	//
	// The job should not release its lease. If it does, the period counts as done until the job fails,
	// so waiters skip instead of taking over, and a crash does not free the period.
	RetryFailed bool
	// Wait is how long a caller that finds the job running waits for the outcome. It skips if the job
	// succeeds, and takes over if the job fails or its process dies. The wait also ends with the period
	// of a Schedule, or after a sixth of a fixed period. The error is then ErrStillRunning, or an
	// OverdueError. Wait needs RetryFailed. With the default, 0, the caller does not wait for the outcome.
	Wait time.Duration
	// TTL is how long a lease outlives its process. The default is the Locker's TTL, but at most TTLLimit.
	TTL time.Duration
	// Owner labels the lease for people.
	Owner string
	// MaxHold bounds a run. Default 24 h; a negative value is no bound.
	MaxHold time.Duration
	// OnWait is called while the caller waits for the nodes, for rivals or for an outcome. It must not block.
	OnWait func(redlock.Wait)
	// OnOverdue is called when Do skips because of an overdue run. The default logs a warning to
	// slog.Default(). All other functions return the error instead.
	OnOverdue func(*OverdueError)
}

// DoSchedule runs job under the lock name, unless another caller has the current period of s. It
// reports whether job was called, and returns when job does. A skip is no error, but an overdue run is
// an OverdueError. A nil job is ErrBadOption. The other errors are those of StartSchedule,
// Run.Succeeded and redlock.Locker.Do.
func DoSchedule(ctx context.Context, lk *redlock.Locker, name string, s Schedule, o *Options,
	job func(ctx context.Context, l *redlock.Lease) error) (ran bool, err error) {
	return do(ctx, name, job, func() (*Run, error) { return StartSchedule(ctx, lk, name, s, o) })
}

// Do is DoSchedule for a period of a fixed length. An overdue run is a skip here, and is passed to
// o.OnOverdue, unless the caller has asked for the outcome with o.Wait.
func Do(ctx context.Context, lk *redlock.Locker, name string, period time.Duration, o *Options,
	job func(ctx context.Context, l *redlock.Lease) error) (ran bool, err error) {
	o = cmp.Or(o, &Options{})
	ran, err = do(ctx, name, job, func() (*Run, error) { return Start(ctx, lk, name, period, o) })
	overdue, ok := errors.AsType[*OverdueError](err)
	switch {
	case ran || !ok || o.Wait > 0:
		return ran, err
	case o.OnOverdue != nil:
		o.OnOverdue(overdue)
	default:
		slog.WarnContext(ctx, "redlock: skipped a period because of an overdue run", "name", name, "err", overdue)
	}
	return false, nil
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

// StartSchedule takes the lock name for the current period of s, for a caller that cannot pass its
// job to DoSchedule. It fails with an ErrHeld if the name is taken: see IsSkip.
//
// It waits for a quarantine until the period ends, and otherwise has the errors of Start and PeriodAt.
func StartSchedule(ctx context.Context, lk *redlock.Locker, name string, s Schedule, o *Options) (*Run, error) {
	period, err := PeriodAt(s, time.Now())
	if err != nil {
		return nil, err
	}
	return start(ctx, lk, name, scheduled{s, period}, o)
}

// Start is StartSchedule for a period of a fixed length.
//
// While too few nodes vote it waits for a sixth of the period at most, or a second if that is more.
// Then it fails with ErrNoQuorum, or with ErrOverloaded if it has spent that time behind other calls of
// this Locker. With redlock.Options.FailFast it does not wait, and a quarantine is ErrQuarantined.
// It also has the errors of Check, and has sent nothing then.
func Start(ctx context.Context, lk *redlock.Locker, name string, period time.Duration, o *Options) (*Run, error) {
	return start(ctx, lk, name, fixed{period: period, began: time.Now(), maxKeep: lk.Limits().MaxKeep}, o)
}

// Acquire is Start without o.RetryFailed and o.Wait, so the period is used up at once. The caller
// releases the lease when its job ends, and the name stays kept. Lease.EndMinHold frees the period.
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

// Check lets a program fail at its start, and not when its job is first due. It sends nothing.
// A period below MinPeriod is ErrBadOption, and a store that keeps no names is ErrUnsupported.
func Check(lk *redlock.Locker, period time.Duration) error {
	switch {
	case period < MinPeriod:
		return backend.BadOption("period %v is below %v", period, MinPeriod)
	case lk.Limits().MaxKeep == 0:
		return fmt.Errorf("redlock: %w: once for each period: ZooKeeper, and Redis with plain keys, keep no names", redlock.ErrUnsupported)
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
