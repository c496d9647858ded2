package gocronlock

import (
	"cmp"
	"context"
	"errors"
	"log/slog"

	"example.com/redlock"
	"example.com/redlock/elect"
)

// ErrNotLeader is returned by [Elector.IsLeader] when this instance is not the leader.
var ErrNotLeader = errors.New("redlock: this instance is not the leader")

// Elector is a gocron.Elector. It can be the leader only while [Elector.Run] is running. It is safe for
// concurrent use.
//
// Ticks that occur without a leader are lost. That can include the first run of a job with
// gocron.WithStartImmediately, which may come before the first election.
type Elector struct {
	candidate *elect.Candidate
}

// NewElector returns an Elector that uses the named lock. It does not contact the store, and leaves it
// to Run to validate name and o, which may be nil. Outages, lost leases and logins that have stopped
// working are reported to o.OnError. By default, the first error since a leader was last known is logged
// to slog.Default().
func NewElector(lk *redlock.Locker, name string, o *elect.Options) *Elector {
	options := *cmp.Or(o, &elect.Options{})
	if options.OnError == nil {
		logFirstError(name, &options)
	}
	return &Elector{candidate: elect.New(lk, name, &options)}
}

// logFirstError sets callbacks that log one line for each outage, although every retry fails.
func logFirstError(name string, o *elect.Options) {
	logged := false // the callbacks all run in the goroutine of Run
	onLeader := o.OnLeader
	o.OnLeader = func(owner string) {
		logged = logged && owner == ""
		if onLeader != nil {
			onLeader(owner)
		}
	}
	o.OnError = func(err error) {
		if !logged {
			slog.Error("redlock: scheduler election failed; retrying", "name", name, "err", err)
		}
		logged = true
	}
}

// Run competes for leadership, retrying after lost leases and outages. When ctx ends, it resigns and
// returns the context's error. Like [elect.Candidate.Run], it returns earlier only for an error that
// retrying cannot fix.
//
// Cancel ctx before you shut down the scheduler. A scheduler starts no jobs during Shutdown, so every
// tick would be lost while it remained the leader. If you cancel first, a waiting instance takes over
// within a few round trips, and only a tick within that time is lost.
func (e *Elector) Run(ctx context.Context) error {
	return e.candidate.Run(ctx, func(term context.Context, _ *redlock.Lease) error {
		<-term.Done()
		return nil
	})
}

// IsLeader implements gocron.Elector. It returns nil while this instance is the leader, and
// [ErrNotLeader] otherwise. It does not contact the store.
func (e *Elector) IsLeader(context.Context) error {
	if !e.candidate.IsLeader() {
		return ErrNotLeader
	}
	return nil
}
