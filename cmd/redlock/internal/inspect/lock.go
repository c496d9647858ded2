package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/cmd/redlock/internal/ui"
	"example.com/redlock/internal/shared/periodic"
)

// Lock is the status of a lock, together with how reliable that status is.
type Lock struct {
	redlock.Status
	// Unsure counts the nodes that cannot tell whether the lock is held. They do not answer, or they may have
	// forgotten it.
	Unsure int
	// Pinned is true if only a transaction on PostgreSQL still holds the lock.
	Pinned bool
	// Outcome is the outcome of the scheduled run that has reserved the lock, if any.
	Outcome periodic.Outcome

	// quorum is a copy of Inspector.Quorum.
	quorum int
	// nodes are the node states from which Unsure was computed.
	nodes []redlock.NodeState
}

// IsPinned reports whether an open transaction holds the lock after its lease has ended: see postgres.Transact.
func IsPinned(kind store.Kind, st redlock.Status) bool {
	return kind == store.Postgres && st.Held && st.Broken && st.Remaining == 0
}

// Lock asks who holds a lock. Nodes with another configuration are an error: they keep locks under other keys, and
// would report a held lock as free.
func (in Inspector) Lock(ctx context.Context, name string) (Lock, error) {
	nodes, err := in.CheckedNodes(ctx)
	if err != nil {
		return Lock{}, err
	}
	st, err := in.Locker.Inspect(ctx, name)
	return in.Judge(st, nodes), err
}

// CheckedNodes returns the Redis nodes, if their answers can be believed. For another store it returns nil, because
// such a store answers for all its members.
func (in Inspector) CheckedNodes(ctx context.Context) ([]redlock.NodeState, error) {
	if in.Store != store.Redis {
		return nil, nil
	}
	nodes := in.Locker.Nodes(ctx)
	return nodes, cmp.Or(CheckMismatch(nodes), CheckSupported(nodes))
}

// CheckNotPaused returns an error if PostgreSQL has paused new locks, because a lock that looks free may then still be held.
// On Redis, Judge allows for that.
func (in Inspector) CheckNotPaused(ctx context.Context) error {
	if in.Store != store.Postgres {
		return nil
	}
	// A user who may only read is refused for that reason, and still gets an answer.
	if err := in.Locker.Nodes(ctx)[0].Err; errors.Is(err, redlock.ErrQuarantined) || errors.Is(err, redlock.ErrNoQuorum) {
		return fmt.Errorf("it is not known whether the lock is free: %w", err)
	}
	return nil
}

// InDoubt returns l as it must be shown after CheckNotPaused has returned doubt.
func (l Lock) InDoubt(doubt error) Lock {
	if doubt != nil {
		l.Unsure = 1
	}
	return l
}

// Judge says how far st can be trusted. nodes are those of in.Locker, and only Redis needs them.
func (in Inspector) Judge(st redlock.Status, nodes []redlock.NodeState) Lock {
	if in.Store != store.Redis {
		return Lock{Status: st, Pinned: IsPinned(in.Store, st)}
	}
	lock := Lock{Status: st, quorum: in.Quorum, nodes: nodes}
	for i, v := range st.Votes {
		if !canTell(v, nodes[i]) {
			lock.Unsure++
		}
	}
	return lock
}

// canTell reports whether a node's vote shows whether the lock is held there. "Free" counts only from a node that has
// forgotten nothing.
func canTell(v redlock.Vote, n redlock.NodeState) bool {
	if v.Outcome != redlock.OutcomeRefused { // the outcome of every answer to Inspect
		return false
	}
	return IsTaken(v) || Votes(n)
}

// Unknown reports whether the lock may be held although no quorum shows it. That is so if the nodes of one holder and
// the nodes that cannot tell make a quorum together.
func (l Lock) Unknown() bool {
	return !l.Held && l.Unsure > 0 && LargestShare(l.Votes)+l.Unsure >= needed(len(l.Votes), l.quorum)
}

// IsFree reports whether the lock is known to be free.
func (l Lock) IsFree() bool { return !l.Held && !l.Unknown() }

// CheckFree returns nil if the lock is free. The error for a held lock has no text, because the caller has printed
// the holder.
func (l Lock) CheckFree() error {
	switch {
	case l.Held:
		return exit.Error{Code: exit.CodeHeld}
	case l.Unknown():
		return l.notKnown(ui.Printable(l.Name) + " is free")
	}
	return nil
}

// notKnown returns the ErrNoQuorum for a question that the nodes of l cannot answer.
func (l Lock) notKnown(whether string) error {
	if len(l.nodes) == 1 && !Votes(l.nodes[0]) {
		return ui.Reword("it is not known whether "+whether+": "+ServerFault(l.nodes[0]), redlock.ErrNoQuorum)
	}
	return unavailable(len(l.Votes), l.unsureNodes()+" whether "+whether)
}

// LargestShare returns the largest number of nodes that one holder has.
func LargestShare(votes []redlock.Vote) int {
	most := 0
	at := make(map[string]int)
	for _, v := range votes {
		if IsTaken(v) {
			at[v.Holder]++
			most = max(most, at[v.Holder])
		}
	}
	return most
}

// IsTaken reports whether the lock is held on the node that gave v.
func IsTaken(v redlock.Vote) bool {
	return v.Holder != "" || errors.Is(v.Err, redlock.ErrForeignKey)
}

// AllAnswered reports whether every node has granted or refused.
func AllAnswered(votes []redlock.Vote) bool {
	return !slices.ContainsFunc(votes, func(v redlock.Vote) bool {
		return v.Outcome != redlock.OutcomeGranted && v.Outcome != redlock.OutcomeRefused
	})
}

// CheckNodes returns an error if the Redis nodes that were asked would grant no lock.
func (l Lock) CheckNodes() error { return checkQuorum(l.nodes, needed(len(l.nodes), l.quorum)) }

// BestEffortUse returns an error if the nodes serve best-effort clients, and we have asked them in the
// checked mode. Those clients may then have the lock under another key.
func (l Lock) BestEffortUse() error {
	if i := slices.IndexFunc(l.nodes, UsedWithBestEffort); i >= 0 {
		return l.nodes[i].Err
	}
	return nil
}

// UnsureText says why it is not known whether the lock is free.
func (l Lock) UnsureText() string {
	if len(l.nodes) == 1 && !Votes(l.nodes[0]) {
		return ServerState(l.nodes[0])
	}
	return l.unsureNodes()
}

func (l Lock) unsureNodes() string {
	if len(l.Votes) <= 1 {
		return "the server cannot tell"
	}
	return fmt.Sprintf("%d of %d nodes cannot tell", l.Unsure, len(l.Votes))
}
