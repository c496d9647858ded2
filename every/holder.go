package every

import (
	"errors"
	"slices"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
)

// holder is who holds or keeps a name that was refused.
type holder struct {
	// id is the Vote.Holder. It is set only for a holder in a refusal.
	id    string
	owner string
	// since is zero if the store cannot tell.
	since time.Time
	// keptUntil is zero while the holder has its lease.
	keptUntil time.Time
}

func (h holder) isKept() bool { return !h.keptUntil.IsZero() }

// stillHolds reports whether st shows the lease of h, and no other.
func (h holder) stillHolds(st redlock.Status) bool {
	other := func(v backend.Vote) bool { return v.Holder != "" && v.Holder != h.id }
	return h.id != "" && st.Held && !st.Kept && !slices.ContainsFunc(st.Votes, other)
}

// holderInRefusal returns the holder that a quorum has named and dated in refusal, if there is one.
// That saves a request for each of the many jobs that may skip at one tick.
func holderInRefusal(refusal error) (h holder, found bool) {
	e, ok := errors.AsType[*redlock.QuorumError](refusal)
	if !ok {
		return h, false
	}
	votes := make(map[string][]backend.Vote)
	for _, v := range e.Votes {
		if !v.Since.IsZero() {
			votes[v.Holder] = append(votes[v.Holder], v)
		}
	}
	for _, alike := range votes {
		if len(alike) >= e.Need {
			// A node that has missed a break keeps the name for an earlier run.
			v := slices.MaxFunc(alike, func(a, b backend.Vote) int { return a.Since.Compare(b.Since) })
			h = newHolder(v.Owner, v.Since, v.Kept, v.Remaining)
			h.id = v.Holder
			return h, true
		}
	}
	return h, false
}

// holderInStatus returns the holder that st shows. A lease on too few nodes shows none, because a caller
// that never won may have left it. But only a winner can keep a name.
func holderInStatus(st redlock.Status) (h holder, found bool) {
	if st.Held {
		return newHolder(st.Owner, st.Since, st.Kept, st.Remaining), true
	}
	if i := slices.IndexFunc(st.Votes, isKept); i >= 0 && st.Kept {
		return newHolder(st.Owner, st.Since, true, st.Votes[i].Remaining), true
	}
	return h, false
}

func isKept(v backend.Vote) bool { return v.Kept }

// mayBeKept reports whether w waits for a name that at least one node keeps.
func mayBeKept(w redlock.Wait) bool {
	e, ok := errors.AsType[*redlock.QuorumError](w.Err)
	return w.Kept || ok && errors.Is(e, redlock.ErrHeld) && slices.ContainsFunc(e.Votes, isKept)
}

func newHolder(owner string, since time.Time, kept bool, remaining time.Duration) holder {
	h := holder{owner: owner, since: since}
	if kept {
		h.keptUntil = time.Now().Add(remaining)
	}
	return h
}
