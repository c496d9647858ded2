// Package gocronlock lets many instances of a program share the jobs of a go-co-op/gocron v2
// scheduler. With a Locker the first instance to reach a tick runs it. With an Elector one instance
// runs all jobs.
//
// Neither can tell a running job that its lock is lost, or give it a fencing token.
// README.md says what to do if a job needs them.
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

// Options configures a Locker. The zero value, or nil, means every default.
// The TTL and the owner label are those of the redlock.Locker, but the TTL is at most half the period.
type Options struct {
	// MaxHold bounds the lease of a run, but does not stop the job. Default 24 h; a negative value
	// is no bound.
	MaxHold time.Duration
	// OnError is called if the lock of a job cannot be taken, as in an outage or behind an overdue run,
	// or cannot be released. It is also called after a run that has outlasted its lease. It is not called if
	// another instance has the tick. Jobs call it concurrently. The default logs to slog.Default().
	OnError func(job string, err error)
}

// Locker is a gocron.Locker that runs a job once for each tick. The name of the lock is that of
// the job. It is safe for concurrent use.
type Locker struct {
	locker  *redlock.Locker
	period  time.Duration
	options Options
}

// NewLocker returns a Locker for jobs whose ticks are at least period apart. The store keeps a
// job's name for half the period, so a quick job is not repeated by an instance whose clock is
// late. NewLocker sends nothing, and its errors are those of every.Check.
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

// Lock implements gocron.Locker. It never waits for a holder: that would run the tick once more.
// Its errors are those of every.Acquire, so every.IsSkip tells whether another instance has the tick.
func (l *Locker) Lock(ctx context.Context, job string) (gocron.Lock, error) {
	lease, err := every.Acquire(ctx, l.locker, job, l.period, &every.Options{MaxHold: l.options.MaxHold})
	if err != nil {
		// gocron cancels ctx when the scheduler stops or the job is removed.
		expected := every.IsSkip(err) || errors.Is(ctx.Err(), context.Canceled)
		if !expected {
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

// Unlock releases the lease, and the name stays kept. It also passes its error to onError, because
// gocron drops it.
func (l *lock) Unlock(ctx context.Context) error {
	endedEarly := context.Cause(l.lease.Context())
	released := l.lease.Release(ctx)
	err := cmp.Or(endedEarly, released)
	if err != nil {
		l.onError(l.lease.Name(), err)
	}
	return err
}
