// Package cronlock makes a job of robfig/cron v3 run once for each tick, although many instances of
// a program schedule it.
package cronlock

import (
	"cmp"
	"context"
	"time"

	"github.com/robfig/cron/v3"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/every"
)

// Options configures a job. The zero value, or nil, means every default.
// The TTL and the owner label are those of the redlock.Locker, but the TTL is at most half the period.
type Options struct {
	// MaxHold bounds a run. Default 24 h; a negative value is no bound.
	MaxHold time.Duration
	// Logger gets an Error for an outage, an overdue run, a lost lease, and an error of the work. It gets an Info
	// if another instance has the tick. The default is cron.DefaultLogger, which prints only errors.
	Logger cron.Logger
}

// NewJob returns a job that calls work under the lock name, unless another instance has the tick.
// Its ticks must be at least period apart. The store keeps the name for half the period, so quick
// work is not repeated by an instance whose clock is late. The job never waits for a holder.
//
// The context of work ends with the lease, and with ctx. So ctx must last as long as the scheduler.
// The lease is released when work returns or panics, also after ctx has ended.
//
// NewJob sends nothing. An empty name or a nil work is ErrBadOption, and the other errors are those
// of every.Check.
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
	options := &every.Options{
		MaxHold:   o.MaxHold,
		OnOverdue: func(err *every.OverdueError) { logger.Error(err, "job overdue", "job", name) },
	}
	return cron.FuncJob(func() {
		ran, err := every.Do(ctx, lk, name, period, options, work)
		switch {
		case err != nil:
			logger.Error(err, "job failed", "job", name, "ran", ran)
		case !ran:
			logger.Info("skip", "job", name)
		}
	}), nil
}
