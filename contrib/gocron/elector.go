package gocronlock

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"

	"example.com/redlock"
	"example.com/redlock/elect"
)

// ErrNotLeader is returned by [Elector.IsLeader] when this instance is not the leader.
var ErrNotLeader = errors.New("redlock: this instance is not the leader")

// Elector is a gocron.Elector. It can be the leader only while [Elector.Run] is running. It is safe for
// concurrent use.
//
// Jobs that are due at the start wait for the first election. Later ticks that occur without a leader are lost.
type Elector struct {
	candidate *elect.Candidate
	// decided is closed by decide, once a leader has been known or Run has returned.
	decided chan struct{}
	decide  func()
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
	e := &Elector{decided: make(chan struct{})}
	e.decide = sync.OnceFunc(func() { close(e.decided) })
	onWait := options.OnWait
	options.OnWait = func(w redlock.Wait) {
		if errors.Is(w.Err, redlock.ErrHeld) && w.Owner != "" {
			e.decide()
		}
		if onWait != nil {
			onWait(w)
		}
	}
	e.candidate = elect.New(lk, name, &options)
	return e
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
	defer e.decide()
	return e.candidate.Run(ctx, func(term context.Context, _ *redlock.Lease) error {
		e.decide()
		<-term.Done()
		return nil
	})
}

// IsLeader implements gocron.Elector. It returns nil while this instance is the leader, and
// [ErrNotLeader] otherwise. It does not contact the store, but waits for the result of the first election or the
// end of ctx, because gocron asks only once for each run.
func (e *Elector) IsLeader(ctx context.Context) error {
	select {
	case <-e.decided:
	case <-ctx.Done():
	}
	if !e.candidate.IsLeader() {
		return ErrNotLeader
	}
	return nil
}
