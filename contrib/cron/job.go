// Package cronlock runs each tick of a robfig/cron v3 job on only one of the instances that schedule
// it. It provides a cron.Job rather than a JobWrapper, because each job needs its own lock name.
package cronlock

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/robfig/cron/v3"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/every"
)

// Options configures a job. A nil or zero Options selects the defaults. The TTL and the owner label
// come from the redlock.Locker, but the TTL is limited to half the period.
type Options struct {
	// MaxHold is the time after which a run's context is cancelled. The default is 24 h, and a negative
	// value means no limit.
	MaxHold time.Duration
	// Logger receives an Error for an outage, an overdue run, a lost lease or an error from the job's
	// function, and an Info when another instance has taken the tick. The default is cron.DefaultLogger,
	// which prints only errors, to standard output.
	//
	// It also receives an Error, about once an hour, while the job is due more often than its period
	// allows, or an earlier schedule's minimum hold blocks it.
	Logger cron.Logger
}

// NewJob returns a job that calls work while holding the named lock. Ticks must be at least period
// apart. The lock has a minimum hold of half the period, so that an instance with a late clock does not
// repeat a short job. With "@every 1h", each instance has different ticks, so runs start 30 to 60
// minutes apart; write "0 * * * *" instead.
//
// The job never waits for a holder. It skips the tick if another instance has taken it, or if an
// earlier run is still in progress. During an outage it retries for ConnectWait (10 s by default, less
// with a short period) and then reports an error and misses the tick. A tick is not repeated if work
// fails or the process is killed.
//
// The context passed to work is cancelled when the lease is lost or ctx ends, so ctx must last as long
// as the scheduler. Stopping the scheduler does not interrupt a run: to do that, cancel ctx or close
// lk. The lease is released when work returns or panics, even if ctx has ended. A panic then
// propagates, for example to cron.Recover.
//
// NewJob does not contact the store. It returns redlock.ErrBadOption if name is empty or work is nil,
// and otherwise any error from [every.Check].
func NewJob(ctx context.Context, lk *redlock.Locker, name string, period time.Duration, o *Options,
	work func(ctx context.Context, l *redlock.Lease) error) (cron.Job, error) {
	if name == "" || work == nil {
		return nil, backend.BadOption("a job needs a name and a function")
	}
	if err := every.Check(lk, period); err != nil {
		return nil, err
	}
	o = cmp.Or(o, &Options{})
	logger := cmp.Or(o.Logger, cron.DefaultLogger)
	logOverdue := func(err *every.OverdueError) { logger.Error(err, "job overdue", "job", name) }
	options := &every.Options{MaxHold: o.MaxHold, OnOverdue: logOverdue}
	return cron.FuncJob(func() {
		ran, err := every.Do(ctx, lk, name, period, options, work)
		switch overdue, ok := errors.AsType[*every.OverdueError](err); {
		case ok && !ran:
			if overdue.KeptUntil.IsZero() { // OnOverdue reports a reservation, but not at every tick
				logOverdue(overdue)
			}
		case err != nil:
			logger.Error(err, "job failed", "job", name, "ran", ran)
		case !ran:
			logger.Info("skip", "job", name)
		}
	}), nil
}
