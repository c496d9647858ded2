package gocronlock

import (
	"cmp"
	"context"
	"errors"
	"log/slog"

	"example.com/redlock"
	"example.com/redlock/elect"
)

// ErrNotLeader is the error of Elector.IsLeader.
var ErrNotLeader = errors.New("redlock: this instance is not the leader")

// Elector is a gocron.Elector. It can lead only while Run runs. It is safe for concurrent use.
type Elector struct {
	candidate *elect.Candidate
}

// NewElector returns an Elector for the lock name. It sends nothing: Run checks name and o, which
// may be nil. Without o.OnError, outages and lost leases are logged to slog.Default().
func NewElector(lk *redlock.Locker, name string, o *elect.Options) *Elector {
	options := *cmp.Or(o, &elect.Options{})
	if options.OnError == nil {
		options.OnError = func(err error) {
			slog.Error("redlock: the election of a scheduler failed, and goes on", "name", name, "err", err)
		}
	}
	return &Elector{candidate: elect.New(lk, name, &options)}
}

// Run campaigns until ctx ends, through losses and outages, and then lets the next instance lead.
// Its error is that of ctx. It returns earlier only with an error that no retry can cure, as
// elect.Candidate.Run does.
//
// End ctx before you shut the scheduler down. A scheduler that waits for its running jobs starts no
// new ones, so every tick would be lost for as long as it remained the leader.
func (e *Elector) Run(ctx context.Context) error {
	return e.candidate.Run(ctx, func(term context.Context, _ *redlock.Lease) error {
		<-term.Done()
		return nil
	})
}

// IsLeader implements gocron.Elector. It returns nil while this instance leads, and ErrNotLeader
// otherwise. It sends nothing.
func (e *Elector) IsLeader(context.Context) error {
	if !e.candidate.IsLeader() {
		return ErrNotLeader
	}
	return nil
}
