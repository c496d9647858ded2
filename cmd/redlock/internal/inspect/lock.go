package inspect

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

// Lock is what the nodes say of a name.
type Lock struct {
	redlock.Status
	// Unsure is how many nodes cannot tell whether somebody has it: they do not answer, or
	// may have forgotten it.
	Unsure int
	// Pinned tells that only a transaction on PostgreSQL keeps it.
	Pinned bool
}

// IsPinned reports whether a lease that is over keeps its name: see postgres.Transact.
func IsPinned(s store.Kind, st redlock.Status) bool {
	return s == store.Postgres && st.Held && st.Broken && st.Remaining == 0
}

// Lock asks who holds a name. Nodes with another configuration are an error:
// they keep locks under other keys, and would call a lock free that is held.
func (in Inspector) Lock(ctx context.Context, name string) (Lock, error) {
	if s := in.Store; s != store.Redis { // it answers for all its members
		st, err := in.Locker.Inspect(ctx, name)
		return Lock{Status: st, Pinned: IsPinned(s, st)}, err
	}
	nodes := in.Locker.Nodes(ctx)
	if err := Mismatch(nodes); err != nil {
		return Lock{}, err
	}
	if err := tooOld(nodes); err != nil {
		return Lock{}, err
	}
	st, err := in.Locker.Inspect(ctx, name)
	mute := 0
	for i, v := range st.Votes {
		if v.Outcome != backend.OutcomeRefused || !IsTaken(v) && !votes(nodes[i]) {
			mute++
		}
	}
	return Lock{Status: st, Unsure: mute}, err
}

// Unknown tells that those who have some nodes may hold the name with others that cannot
// tell.
func (st Lock) Unknown(quorum int) bool {
	return !st.Held && st.Unsure > 0 && MostNodes(st.Votes)+st.Unsure >= needed(len(st.Votes), quorum)
}

// CheckFree is nil if nobody holds the name. The rest has been printed.
func (st Lock) CheckFree(quorum int) error {
	switch {
	case st.Held:
		return exit.Error{Code: exit.CodeHeld}
	case st.Unknown(quorum):
		return fmt.Errorf("%w: %d of %d nodes cannot tell whether %s is free", redlock.ErrNoQuorum, st.Unsure, len(st.Votes), ui.Printable(st.Name))
	}
	return nil
}

// MostNodes is how many nodes the one has who has most of them.
func MostNodes(votes []redlock.Vote) int {
	most, at := 0, make(map[string]int)
	for _, v := range votes {
		if IsTaken(v) {
			at[v.Holder]++
			most = max(most, at[v.Holder])
		}
	}
	return most
}

// IsTaken tells that somebody has the name at a node.
func IsTaken(v redlock.Vote) bool {
	return v.Holder != "" || errors.Is(v.Err, redlock.ErrForeignKey)
}

// AllAnswered reports whether every node has granted or refused.
func AllAnswered(votes []redlock.Vote) bool {
	return !slices.ContainsFunc(votes, func(v redlock.Vote) bool {
		return v.Outcome != backend.OutcomeGranted && v.Outcome != backend.OutcomeRefused
	})
}
