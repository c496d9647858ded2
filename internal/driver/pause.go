package driver

import (
	"context"
	"errors"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/cmdline"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/nodetext"
	"example.com/redlock/internal/shared/oneline"
	"example.com/redlock/internal/shared/wait"
)

// pausePoll is how often a caller asks whether another client has ended a pause early.
const pausePoll = time.Second

// Pauser is a Store that grants no lock while leases that it does not know of may still be held. Try, Ping, Nodes
// and Doctor then fail with a [*PausedError], the last three if a lease of Config.TTL would be refused. Store.Init ignores
// the pause, because this package waits for it.
type Pauser interface {
	// EndPause ends the pause for all clients, if there is one. It serves InitOptions.Force, and may be retried.
	EndPause(ctx context.Context) error
}

// PausedError is the error of a [Pauser] during its pause. It matches lockerr.ErrQuarantined.
type PausedError struct {
	// Left is the rest of the pause.
	Left time.Duration
	// Why completes the sentence "locks are paused for 27 s, because".
	Why string
	// Advice says when and how to end the pause early.
	Advice *cmdline.Suggestion
}

// Summary returns how long the pause lasts, and why.
func (e *PausedError) Summary() string {
	return nodetext.For(1).LocksPaused(e.Left) + ", because " + e.Why
}

// Error returns the summary and the advice.
func (e *PausedError) Error() string { return e.Summary() + "; " + e.Advice.String() }

// Unwrap returns lockerr.ErrQuarantined and the advice.
func (e *PausedError) Unwrap() []error { return []error{lockerr.ErrQuarantined, e.Advice} }

// pollInterval returns how long to wait before asking again.
func (e *PausedError) pollInterval() time.Duration {
	return min(max(e.Left, time.Millisecond), pausePoll)
}

// pauseOf returns the pause that err reports, or nil.
func pauseOf(err error) *PausedError {
	pause, _ := errors.AsType[*PausedError](err)
	return pause
}

// forceInit is Store.Init, and then ends the store's pause.
func (b *Backend) forceInit(ctx context.Context) []backend.NodeState {
	states := b.store.Init(ctx)
	if p, ok := b.store.(Pauser); ok && states[0].Err == nil {
		if err := p.EndPause(ctx); err != nil {
			states[0].Standing, states[0].Err = "", err
		}
	}
	return states
}

// awaitPause returns initialised, the result of Store.Init, once the store grants locks. If the wait ends before that, it
// returns the latest states.
func (b *Backend) awaitPause(ctx context.Context, initialised []backend.NodeState) []backend.NodeState {
	if _, ok := b.store.(Pauser); !ok || initialised[0].Err != nil {
		return initialised
	}
	var paused []backend.NodeState
	countdown := wait.Countdown{Logger: b.cfg.Logger, Message: nodetext.LogInitWaits}
	for {
		states := b.awaitNodes(ctx, b.store.Nodes)
		pause := pauseOf(states[0].Err)
		switch {
		case states[0].Err == nil:
			return initialised
		case ctx.Err() != nil && paused != nil: // an interrupted request is no outage
			return interrupted(ctx, paused)
		case pause == nil, b.cfg.failFast:
			return states
		}
		countdown.Log(pause.Left, "advice", pause.Advice.After(pause.Why+"; "))
		paused = states
		if !wait.Sleep(ctx, pause.pollInterval()) {
			return interrupted(ctx, paused)
		}
	}
}

// interrupted adds the reason for the end of ctx to the error of a paused store.
func interrupted(ctx context.Context, paused []backend.NodeState) []backend.NodeState {
	paused[0].Err = oneline.Join(append(wait.Reasons(ctx), paused[0].Err)...)
	return paused
}
