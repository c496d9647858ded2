// Package ping connects Locker.Ping to the backends, whose exported interfaces cannot gain a method for it.
//
// The modules of the stores import this package and may be older than it, so changes must stay compatible.
package ping

import (
	"context"
	"errors"
	"slices"

	"example.com/redlock/backend"
)

// Op is the QuorumError.Op of a failed ping.
const Op = "ping"

// Store is a driver.Store that has a cheaper check than Nodes.
type Store interface {
	// Ping returns nil if the store would accept a lock from this client, and changes nothing.
	Ping(context.Context) error
}

// call turns a backend's Nodes into a ping. It travels in the context, so that it also reaches a backend that
// the user has wrapped in another type.
type call struct {
	answered bool
	err      error
}

type callKey struct{}

// Ask returns nil if b could grant a lock now.
func Ask(ctx context.Context, b backend.Backend) error {
	var c call
	states := b.Nodes(context.WithValue(ctx, callKey{}, &c))
	if c.answered {
		return c.err
	}
	return needMajority(states)
}

// Answer is called by a backend's Nodes. If that call comes from Ask, Answer passes the result of check to Ask
// and returns true, and Nodes has nothing more to do.
func Answer(ctx context.Context, check func(context.Context) error) bool {
	c, ok := ctx.Value(callKey{}).(*call)
	if ok {
		*c = call{answered: true, err: check(ctx)}
	}
	return ok
}

// needMajority judges a backend of the user's own, whose quorum is unknown.
func needMajority(states []backend.NodeState) error {
	failure := &backend.QuorumError{Op: Op, Need: len(states)/2 + 1, Reasons: []error{backend.ErrNoQuorum}}
	voting := 0
	for _, s := range states {
		vote := backend.Vote{Node: s.Node, Outcome: backend.OutcomeFailed, Err: s.Err}
		if s.Err == nil {
			vote.Outcome = backend.OutcomeGranted
			voting++
		}
		failure.Votes = append(failure.Votes, vote)
	}
	if voting >= failure.Need {
		return nil
	}
	for _, reason := range []error{backend.ErrUnfit, backend.ErrNotPermitted, backend.ErrMismatch, backend.ErrQuarantined} {
		if slices.ContainsFunc(states, func(s backend.NodeState) bool { return errors.Is(s.Err, reason) }) {
			failure.Reasons = append(failure.Reasons, reason)
		}
	}
	return failure
}
