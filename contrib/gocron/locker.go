// Package gocronlock lets several instances of a program share the jobs of a go-co-op/gocron v2
// scheduler. With a [Locker], the first instance to reach a tick runs it. With an [Elector], one leader
// runs all jobs. Use only one of them, because a scheduler with an Elector ignores its Lockers.
//
// gocron consults them only before a run, so neither can cancel a job whose lock is lost, or give the
// job a fencing token. If you need that, call [every.Do] in the task instead of using a Locker. Instead
// of using an Elector, you can run the scheduler in the function that package elect calls for the
// leader:
//
//	s.Start()
//	<-ctx.Done()
//	return s.StopJobs()
//
// This cancels the jobs' contexts when leadership ends, but no instance runs a tick while StopJobs
// waits for them.
package gocronlock

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/go-co-op/gocron/v2"

	"example.com/redlock"
	"example.com/redlock/every"
)

// Options configures a Locker. A nil or zero Options selects the defaults. The TTL and the owner label
// come from the redlock.Locker, but the TTL is limited to half the period.
type Options struct {
	// MaxHold limits how long a run's lease is renewed, but does not stop the job. The default is 24 h, and
	// a negative value means no limit.
	MaxHold time.Duration
	// OnError is called when a job's lock cannot be acquired or released, and after a run that outlasted
	// its lease. For example, it receives an *every.OverdueError when a tick is skipped because an earlier
	// run is still in progress. It may be called concurrently. The default logs to slog.Default().
	//
	// It also receives an *every.OverdueError, about once an hour, while a job is due more often than the
	// Locker's period allows, or an earlier schedule's minimum hold blocks it.
	//
	// OnError is not called when another instance has taken the tick. gocron's AfterLockError listener
	// receives such skips as redlock.ErrHeld.
	OnError func(job string, err error)
}

// Locker is a gocron.Locker that runs each tick of a job once. It is safe for concurrent use.
//
// The lock is named after the job. Without gocron.WithName, the job is named after its function, so if
// two jobs share a function and a schedule, only one of them runs.
type Locker struct {
	locker  *redlock.Locker
	period  time.Duration
	options Options
}

// NewLocker returns a Locker for jobs whose ticks are at least period apart. Give a job with a
// different period its own Locker, using gocron.WithDistributedJobLocker.
//
// Each lock has a minimum hold of half the period, so that an instance with a late clock does not
// repeat a short job. RunNow is also skipped during that time, and from the third such skip the job is
// reported as due too often.
//
// A DurationJob counts from the start of each process, so an hourly job would run every 30 to 60
// minutes. This option aligns the instances:
//
//	gocron.WithStartAt(gocron.WithStartDateTimePast(time.Now().Truncate(time.Hour)))
//
// If your gocron lacks WithStartDateTimePast, pass the next full hour to WithStartDateTime.
//
// NewLocker does not contact the store. It returns any error from [every.Check].
func NewLocker(lk *redlock.Locker, period time.Duration, o *Options) (*Locker, error) {
	if err := every.Check(lk, period); err != nil {
		return nil, err
	}
	l := &Locker{locker: lk, period: period, options: *cmp.Or(o, &Options{})}
	if l.options.OnError == nil {
		l.options.OnError = func(job string, err error) {
			slog.Error("redlock: the lock of a scheduled job failed", "job", job, "err", err)
		}
	}
	return l, nil
}

// Lock implements gocron.Locker. It never waits for a holder, because the tick would then run twice.
// During an outage it retries for ConnectWait (10 s by default, less with a short period) before it
// fails and gocron misses the tick.
//
// Errors come from [every.Acquire], so [every.IsSkip] reports whether another instance has taken the
// tick.
func (l *Locker) Lock(ctx context.Context, job string) (gocron.Lock, error) {
	lease, err := every.Acquire(ctx, l.locker, job, l.period, &every.Options{
		MaxHold:   l.options.MaxHold,
		OnOverdue: func(err *every.OverdueError) { l.options.OnError(job, err) },
	})
	if err != nil {
		overdue, ok := errors.AsType[*every.OverdueError](err)
		reserved := ok && !overdue.KeptUntil.IsZero() // OnOverdue reports this, but not at every tick
		// gocron cancels ctx when the scheduler stops or the job is removed.
		expected := every.IsSkip(err) || errors.Is(ctx.Err(), context.Canceled)
		if !expected && !reserved {
			l.options.OnError(job, err)
		}
		return nil, err
	}
	return &lock{lease: lease, onError: l.options.OnError}, nil
}

// lock is the lease of one run.
type lock struct {
	lease   *redlock.Lease
	onError func(job string, err error)
}

// Unlock releases the lease but leaves the minimum hold in place. It also passes its error to onError,
// because gocron discards it.
func (l *lock) Unlock(ctx context.Context) error {
	endedEarly := context.Cause(l.lease.Context())
	released := l.lease.Release(ctx)
	err := cmp.Or(endedEarly, released)
	if err != nil {
		l.onError(l.lease.Name(), err)
	}
	return err
}
