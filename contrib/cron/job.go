// Package cronlock runs each tick of a robfig/cron v3 job on only one of the instances that schedule it.
package cronlock

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/robfig/cron/v3"

	"example.com/redlock"
	"example.com/redlock/every"
)

// Options configures a job. A nil or zero Options selects the defaults. The TTL and the owner label
// come from the redlock.Locker, but the TTL is limited to half the period.
type Options struct {
	// RetryFailed says that the job is safe to repeat. The other instances then wait for the outcome of a run,
	// and one of them takes over if it fails or is interrupted, for example by a deploy.
	RetryFailed bool
	// Wait limits that wait, and requires RetryFailed. The default is the rest of the period.
	Wait time.Duration
	// MaxHold is the time after which a run's context is cancelled. The default is no limit.
	MaxHold time.Duration
	// Logger receives an Error for each error of [every.DoSchedule], for a run of another instance that does not
	// finish, and for a run by hand that is skipped. It receives an Info when another instance has taken the
	// tick. The default is cron.DefaultLogger, which prints only errors, to standard output.
	Logger cron.Logger
}

// AddJob adds a job to c that calls work under the named lock, once for each tick of spec on all instances together.
// c parses spec, and supplies the time zone unless spec begins with CRON_TZ. An interval such as "@every 1h" is
// an [every.Interval], so that all instances have the same ticks.
//
// The context passed to work is cancelled when the lease is lost or ctx ends, so ctx must last as long
// as the scheduler. Stopping the scheduler interrupts neither a run nor a wait: to do that, cancel ctx or close
// lk. The lease is released when work returns or panics. A panic then propagates, for example to cron.Recover.
//
// During an outage, the job retries for ConnectWait (10 s by default), and then logs an error and misses the tick.
//
// AddJob does not contact the store. It returns the parser's error, any error from [every.Check], or
// redlock.ErrBadOption if work is nil or c already has a job with this name.
func AddJob(ctx context.Context, c *cron.Cron, lk *redlock.Locker, name, spec string, o *Options,
	work func(ctx context.Context, l *redlock.Lease) error) (cron.EntryID, error) {
	hasName := func(e cron.Entry) bool {
		other, ok := e.Job.(*job)
		return ok && other.locker == lk && other.name == name
	}
	switch {
	case work == nil:
		return 0, fmt.Errorf("redlock: %w: the function of the job %q is nil", redlock.ErrBadOption, name)
	case slices.ContainsFunc(c.Entries(), hasName):
		return 0, fmt.Errorf("redlock: %w: two jobs have the name %q, so only one of them would run", redlock.ErrBadOption, name)
	}
	schedule, err := parse(c, spec)
	if err != nil {
		return 0, err
	}
	o = cmp.Or(o, &Options{})
	j := &job{ctx: ctx, locker: lk, name: name, schedule: schedule, work: work, logger: cmp.Or(o.Logger, cron.DefaultLogger)}
	j.options = every.Options{RetryFailed: o.RetryFailed, Wait: o.Wait, MaxHold: o.MaxHold}
	j.options.OnUnfinished = func(err error) { j.logger.Error(err, "job failed on another instance", "job", name) }
	if o.RetryFailed && o.Wait == 0 {
		j.options.Wait = wholePeriod
	}
	if err := every.Check(lk, name, schedule, &j.options); err != nil {
		return 0, err
	}
	return c.Schedule(schedule, j), nil
}

const wholePeriod time.Duration = math.MaxInt64

// parse returns the schedule that c would give to a job with spec. A Cron exposes its parser only by adding a job.
func parse(c *cron.Cron, spec string) (every.Schedule, error) {
	id, err := c.AddFunc(spec, func() {})
	if err != nil {
		return nil, err
	}
	defer c.Remove(id)
	schedule := c.Entry(id).Schedule
	if interval, ok := schedule.(cron.ConstantDelaySchedule); ok {
		return every.Interval(interval.Delay), nil
	}
	return located{schedule, c.Location()}, nil
}

// located is a schedule as a Cron with this location uses it. Without CRON_TZ, a schedule has the zone of its argument.
type located struct {
	schedule cron.Schedule
	location *time.Location
}

func (l located) Next(t time.Time) time.Time { return l.schedule.Next(t.In(l.location)) }

// job is the cron.Job of AddJob.
type job struct {
	ctx      context.Context
	locker   *redlock.Locker
	name     string
	schedule every.Schedule
	options  every.Options
	work     func(context.Context, *redlock.Lease) error
	logger   cron.Logger
}

var errPeriodUsed = errors.New("redlock: the job has already been run in this period")

func (j *job) Run() {
	began := time.Now()
	ran, err := every.DoSchedule(j.ctx, j.locker, j.name, j.schedule, &j.options, j.work)
	period, _ := every.PeriodAt(j.schedule, began)
	stopped := errors.Is(err, context.Canceled) || errors.Is(err, redlock.ErrClosed)
	outlastsPeriod := errors.Is(err, every.ErrStillRunning) && j.options.Wait == wholePeriod // OnUnfinished or the next tick reports any problem
	switch {
	case ran && err == nil:
	case ran, err != nil && !stopped && !outlastsPeriod:
		j.logger.Error(err, "job failed", "job", j.name, "ran", ran)
	case err == nil && !period.IsOnTime(began):
		j.logger.Error(errPeriodUsed, "job skipped", "job", j.name)
	default:
		j.logger.Info("skip", "job", j.name)
	}
}
