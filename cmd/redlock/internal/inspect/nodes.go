package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/cmd/redlock/internal/ui"
)

// fitQuorum is an error if a lock could not be taken, as the nodes stand. For people its
// text leaves out the nodes' own, which are printed, but they count for its code.
func fitQuorum(nodes []redlock.NodeState, need int) error {
	need = needed(len(nodes), need)
	var reasons []error
	for _, n := range nodes {
		switch {
		case n.Err != nil:
			reasons = append(reasons, n.Err)
		case n.Standing == "new": // the first client to use it puts it in quarantine
			reasons = append(reasons, redlock.ErrQuarantined)
		}
	}
	fit := len(nodes) - len(reasons)
	if fit >= need {
		return nil
	}
	err := fmt.Errorf("%w: %d of %d nodes vote, %d are needed", redlock.ErrNoQuorum, fit, len(nodes), need)
	if !slices.ContainsFunc(nodes, func(n redlock.NodeState) bool { return !empty(n) }) {
		reasons = append(reasons, redlock.ErrUndeclared)
	}
	return ui.WithShortText(err.Error(), errors.Join(append([]error{err}, reasons...)...))
}

// needed is how many of n nodes a lock takes. quorum is what the configuration says.
func needed(n, quorum int) int { return cmp.Or(quorum, n/2+1) }

// Mismatch is an error if a node has another configuration than we.
func Mismatch(nodes []redlock.NodeState) error {
	_, err := refusals(nodes, func(err error) bool { return errors.Is(err, redlock.ErrMismatch) })
	return err
}

// tooOld is an error if so many servers are too old that nobody can hold a lock on them.
func tooOld(nodes []redlock.NodeState) error {
	old, err := refusals(nodes, func(err error) bool {
		unfit, ok := errors.AsType[*redlock.UnfitError](err)
		return ok && unfit.Reason == backend.UnfitVersion
	})
	if len(nodes)-old >= needed(len(nodes), 0) {
		return nil
	}
	return err
}

// refusals counts the nodes with an error that is one of those, and joins these errors.
func refusals(nodes []redlock.NodeState, is func(error) bool) (int, error) {
	var errs []error
	for _, n := range nodes {
		if is(n.Err) {
			errs = append(errs, fmt.Errorf("%s: %w", n.Node, n.Err))
		}
	}
	if len(errs) == 0 {
		return 0, nil
	}
	return len(errs), ui.WithShortText(ui.NodeFaults(nodes, is), errors.Join(errs...))
}

// votes tells that the node has forgotten nothing, as far as it is known.
func votes(n redlock.NodeState) bool { return n.Err == nil && n.Standing != "new" }

// empty tells that the node answers, and is new or has lost its data.
func empty(n redlock.NodeState) bool {
	return !n.HasRecords && (n.Standing == "new" || n.Standing == "quarantined")
}

// usable is an error if no lock could be taken. Only the store knows how many of its members it
// needs, so it is asked about a name.
func usable(s store.Kind, ctx context.Context, lk *redlock.Locker, members []redlock.NodeState) error {
	if n, err := refusals(members, func(err error) bool { return err != nil }); n == len(members) {
		return ui.Reword("no lock can be taken on "+s.String(), err)
	}
	_, err := lk.Inspect(ctx, "status")
	return err
}
