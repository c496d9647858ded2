package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/cmd/redlock/internal/ui"
)

// inspected is what the nodes say of a name.
type inspected struct {
	redlock.Status
	// mute is how many nodes cannot tell whether somebody has it: they do not answer, or
	// may have forgotten it.
	mute int
	// pinned tells that only a transaction on PostgreSQL keeps it.
	pinned bool
}

const pinnedText = "kept past its end by an open transaction"

// pins reports whether a lease that is over keeps its name: see postgres.Transact.
func pins(s *store.Kind, st redlock.Status) bool {
	return s == store.Postgres && st.Held && st.Broken && st.Remaining == 0
}

// inspect asks who holds a name. Nodes with another configuration are an error:
// they keep locks under other keys, and would call a lock free that is held.
func (a *app) inspect(ctx context.Context, lk *redlock.Locker, name string) (inspected, error) {
	if s := a.used.Store(); s != nil { // it answers for all its members
		st, err := lk.Inspect(ctx, name)
		return inspected{Status: st, pinned: pins(s, st)}, err
	}
	nodes := lk.Nodes(ctx)
	if err := mismatch(nodes); err != nil {
		return inspected{}, err
	}
	if err := tooOld(nodes); err != nil {
		return inspected{}, err
	}
	st, err := lk.Inspect(ctx, name)
	mute := 0
	for i, v := range st.Votes {
		if v.Outcome != backend.OutcomeRefused || !holds(v) && !votes(nodes[i]) {
			mute++
		}
	}
	return inspected{Status: st, mute: mute}, err
}

// unknown tells that those who have some nodes may hold the name with others that cannot
// tell.
func (st inspected) unknown(quorum int) bool {
	return !st.Held && st.mute > 0 && holding(st.Votes)+st.mute >= needed(len(st.Votes), quorum)
}

// notFree is nil if nobody holds the name. The rest has been printed.
func (st inspected) notFree(quorum int) error {
	switch {
	case st.Held:
		return exit.Error{Code: exit.CodeHeld}
	case st.unknown(quorum):
		return fmt.Errorf("%w: %d of %d nodes cannot tell whether %s is free", redlock.ErrNoQuorum, st.mute, len(st.Votes), ui.Printable(st.Name))
	}
	return nil
}

// holding is how many nodes the one has who has most of them.
func holding(votes []redlock.Vote) int {
	most, at := 0, make(map[string]int)
	for _, v := range votes {
		if holds(v) {
			at[v.Holder]++
			most = max(most, at[v.Holder])
		}
	}
	return most
}

// holds tells that somebody has the name at a node.
func holds(v redlock.Vote) bool { return v.Holder != "" || errors.Is(v.Err, redlock.ErrForeignKey) }

// allAnswered reports whether every node has granted or refused.
func allAnswered(votes []redlock.Vote) bool {
	return !slices.ContainsFunc(votes, func(v redlock.Vote) bool {
		return v.Outcome != backend.OutcomeGranted && v.Outcome != backend.OutcomeRefused
	})
}
