package every

import (
	"errors"
	"slices"
	"time"

	"example.com/redlock"
)

// holder describes the client whose lease or minimum hold blocks the lock.
type holder struct {
	owner string
	// since is zero if the store cannot tell.
	since time.Time
	// keptUntil is the end of the minimum hold, or zero while the holder still has its lease.
	keptUntil time.Time
	// disputed is true if a clock is wrong, so that keptUntil does not show which period the hold belongs to.
	disputed bool
}

func (h holder) isKept() bool { return !h.keptUntil.IsZero() }

// includes reports whether h is the run of this period.
func (p Period) includes(h holder) bool {
	beganInPeriod := !h.since.Before(p.Begin)
	if !h.isKept() {
		return beganInPeriod
	}
	// Recognizing this period's hold by its end does not depend on the store's clock. However, the hold of a
	// host that has another schedule ends at a different time, so it is recognized by its start.
	endsWithPeriod := !h.disputed && h.keptUntil.Sub(p.keepUntil()).Abs() <= 2*p.skew()
	return endsWithPeriod || beganInPeriod && h.keptUntil.After(p.Tick)
}

// holderInRefusal returns the holder for which a quorum of the votes in refusal report an acquisition
// time, if there is one. On Redis, only a refusal gives that time by our own clock.
func holderInRefusal(refusal error) (h holder, found bool) {
	e, ok := errors.AsType[*redlock.QuorumError](refusal)
	if !ok {
		return h, false
	}
	votes := make(map[string][]redlock.Vote)
	for _, v := range e.Votes {
		if !v.Since.IsZero() {
			votes[v.Holder] = append(votes[v.Holder], v)
		}
	}
	for _, sameHolder := range votes {
		if len(sameHolder) >= e.Need {
			// Use the newest vote, because a node that missed a Break still has an earlier run's minimum hold.
			v := slices.MaxFunc(sameHolder, func(a, b redlock.Vote) int { return a.Since.Compare(b.Since) })
			return newHolder(v.Owner, v.Since, v.Kept, v.Disputed, v.Remaining), true
		}
	}
	return h, false
}

// holderInStatus returns the holder that st shows. It ignores a lease that lacks a quorum, because a
// failed attempt may have left it behind. A minimum hold counts even without a quorum, because only a
// caller that acquired the lock can have set it.
func holderInStatus(st redlock.Status) (h holder, found bool) {
	if st.Held {
		// On etcd, the first waiter appears as a holder without an acquisition time. If it has crashed, it never runs the job.
		mayBeWaiter := !st.Kept && st.Since.IsZero() && st.Owner != ""
		return newHolder(st.Owner, st.Since, st.Kept, st.Disputed, st.Remaining), !mayBeWaiter
	}
	if i := slices.IndexFunc(st.Votes, func(v redlock.Vote) bool { return v.Kept }); i >= 0 && st.Kept {
		return newHolder(st.Owner, st.Since, true, st.Disputed, st.Votes[i].Remaining), true
	}
	return h, false
}

func newHolder(owner string, since time.Time, kept, disputed bool, remaining time.Duration) holder {
	h := holder{owner: owner, since: since, disputed: disputed}
	if kept {
		h.keptUntil = time.Now().Add(remaining)
	}
	return h
}
