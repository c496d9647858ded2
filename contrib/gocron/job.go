// Package gocronlock lets several instances of a program share the jobs of a go-co-op/gocron v2
// scheduler. With [NewJob], the first instance to reach a tick runs it, in a context that ends with its lease.
// With an [Elector], one leader runs all jobs.
//
// gocron consults an Elector only before a run, so it cannot cancel a job when the leadership ends. If you need
// that, run the scheduler in the function that package elect calls for the leader:
//
//	s.Start()
//	<-ctx.Done()
//	return s.StopJobs()
//
// No instance then runs a tick while StopJobs waits for the jobs.
package gocronlock

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"time"

	"github.com/go-co-op/gocron/v2"

	"example.com/redlock"
	"example.com/redlock/every"
)

// ErrSkipped means that a start between two ticks, by RunNow or WithStartImmediately, did not run the job.
var ErrSkipped = errors.New("redlock: the job has already been run in this period")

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
	// OnError receives each error of [every.DoSchedule]. It is also called if a run of another instance does not
	// finish, and with ErrSkipped. It may be called concurrently. The default logs to slog.Default().
	OnError func(job string, err error)
}

// NewJob adds a job to s that calls work under the named lock, once for each tick of crontab on all instances
// together. crontab has five fields, or six with the seconds first. The location of s supplies the time zone,
// unless crontab begins with CRON_TZ. An interval such as "@every 1h" is an [every.Interval], so that all
// instances have the same ticks. Any jobOptions are passed to s.NewJob, but cannot change the name.
//
// The context passed to work is cancelled when the lease is lost, the job is removed or s stops. gocron's listeners
// and monitors count a skip as a success, because another instance's run has succeeded or is alive.
//
// During an outage, the job retries for ConnectWait (10 s by default), and then reports an error and misses the tick.
//
// NewJob does not contact the store. It returns any error from s.NewJob or [every.Check], or
// redlock.ErrBadOption if work is nil or s already has a job with this name.
func NewJob(s gocron.Scheduler, lk *redlock.Locker, name, crontab string, o *Options,
	work func(ctx context.Context, l *redlock.Lease) error, jobOptions ...gocron.JobOption) (gocron.Job, error) {
	switch {
	case work == nil || name == "":
		return nil, fmt.Errorf("redlock: %w: a job needs a name and a function", redlock.ErrBadOption)
	case slices.ContainsFunc(s.Jobs(), func(other gocron.Job) bool { return other.Name() == name }):
		return nil, fmt.Errorf("redlock: %w: two jobs have the name %q, so only one of them would run", redlock.ErrBadOption, name)
	}
	o = cmp.Or(o, &Options{})
	j := &job{locker: lk, name: name, work: work, onError: o.OnError}
	if j.onError == nil {
		j.onError = logError
	}
	j.options = every.Options{RetryFailed: o.RetryFailed, Wait: o.Wait, MaxHold: o.MaxHold, OnUnfinished: func(err error) { j.onError(name, err) }}
	if o.RetryFailed && o.Wait == 0 {
		j.options.Wait = wholePeriod
	}
	ours := []gocron.JobOption{gocron.WithName(name), gocron.WithCronImplementation(j)}
	return s.NewJob(gocron.CronJob(crontab, false), gocron.NewTask(j.run), slices.Concat(jobOptions, ours)...)
}

func logError(job string, err error) {
	if errors.Is(err, ErrSkipped) {
		slog.Warn("redlock: a job was skipped, because it has already been run in this period", "job", job)
	} else {
		slog.Error("redlock: a scheduled job failed", "job", job, "err", err)
	}
}

const wholePeriod time.Duration = math.MaxInt64

// job is the task of NewJob. It is also the task's gocron.Cron, so that the scheduler and the lock share one schedule.
type job struct {
	locker  *redlock.Locker
	name    string
	options every.Options
	work    func(context.Context, *redlock.Lease) error
	onError func(job string, err error)
	// IsValid sets schedule, before the job is first due.
	schedule every.Schedule
}

// IsValid implements gocron.Cron.
func (j *job) IsValid(crontab string, location *time.Location, _ time.Time) (err error) {
	if j.schedule, err = parse(crontab, location); err != nil {
		return fmt.Errorf("%w: %w", gocron.ErrCronJobParse, err)
	}
	return every.Check(j.locker, j.name, j.schedule, &j.options)
}

// Next implements gocron.Cron. gocron drops a tick that shows the same time of day as lastRun, to run a job only
// once when the clocks go back. An interval must keep that tick.
func (j *job) Next(lastRun time.Time) time.Time {
	next := j.schedule.Next(lastRun.Local()) // as in package every: a schedule in the local zone takes that of its argument
	if _, ok := j.schedule.(every.Interval); ok {
		return next.In(time.FixedZone(lastRun.Zone()))
	}
	return next.In(lastRun.Location())
}

func (j *job) run(ctx context.Context) error {
	period, _ := every.PeriodAt(j.schedule, time.Now())
	onTime := period.IsOnTime(time.Now())
	ran, err := every.DoSchedule(ctx, j.locker, j.name, j.schedule, &j.options, j.work)
	switch {
	case !ran && errors.Is(err, context.Canceled): // the scheduler has stopped
	case !ran && errors.Is(err, every.ErrStillRunning) && j.options.Wait == wholePeriod:
		return nil // OnUnfinished or the next tick reports any problem
	case err != nil:
		j.onError(j.name, err)
	case !ran && !onTime:
		j.onError(j.name, ErrSkipped)
	}
	return err
}
