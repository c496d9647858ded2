package every

import (
	"errors"
	"slices"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
)

// holder describes the client whose lease or minimum hold blocks the lock.
type holder struct {
	// id is the Vote.Holder. Only holderInRefusal sets it.
	id    string
	owner string
	// since is zero if the store cannot tell.
	since time.Time
	// keptUntil is the end of the minimum hold, or zero while the holder still has its lease.
	keptUntil time.Time
	// disputed is true if a clock is wrong, so that keptUntil does not show which period the hold belongs to.
	disputed bool
}

func (h holder) isKept() bool { return !h.keptUntil.IsZero() }

// stillHolds reports whether st shows the lease of h, and no other.
func (h holder) stillHolds(st redlock.Status) bool {
	other := func(v backend.Vote) bool { return v.Holder != "" && v.Holder != h.id }
	return h.id != "" && st.Held && !st.Kept && !slices.ContainsFunc(st.Votes, other)
}

// holderInRefusal returns the holder for which a quorum of the votes in refusal report an acquisition
// time, if there is one. This saves a call of Inspect for each of the many jobs that may skip at one
// tick.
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
	for _, sameHolder := range votes {
		if len(sameHolder) >= e.Need {
			// Use the newest vote, because a node that missed a Break still has an earlier run's minimum hold.
			v := slices.MaxFunc(sameHolder, func(a, b backend.Vote) int { return a.Since.Compare(b.Since) })
			h = newHolder(v.Owner, v.Since, v.Kept, v.Disputed, v.Remaining)
			h.id = v.Holder
			return h, true
		}
	}
	return h, false
}

// holderInStatus returns the holder that st shows. It ignores a lease that lacks a quorum, because a
// failed attempt may have left it behind. A minimum hold counts even without a quorum, because only a
// caller that acquired the lock can have set it.
func holderInStatus(st redlock.Status) (h holder, found bool) {
	if st.Held {
		return newHolder(st.Owner, st.Since, st.Kept, st.Disputed, st.Remaining), true
	}
	if i := slices.IndexFunc(st.Votes, isKept); i >= 0 && st.Kept {
		return newHolder(st.Owner, st.Since, true, st.Disputed, st.Votes[i].Remaining), true
	}
	return h, false
}

func isKept(v backend.Vote) bool { return v.Kept }

// mayBeKept reports whether at least one node has a minimum hold on the lock that w waits for.
func mayBeKept(w redlock.Wait) bool {
	e, ok := errors.AsType[*redlock.QuorumError](w.Err)
	return w.Kept || ok && errors.Is(e, redlock.ErrHeld) && slices.ContainsFunc(e.Votes, isKept)
}

func newHolder(owner string, since time.Time, kept, disputed bool, remaining time.Duration) holder {
	h := holder{owner: owner, since: since, disputed: disputed}
	if kept {
		h.keptUntil = time.Now().Add(remaining)
	}
	return h
}
