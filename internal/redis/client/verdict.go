package client

import (
	"slices"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// Reason says why a caller has not acquired the lock. tally.reason chooses it.
type Reason uint8

// The reasons.
const (
	// ReasonUndecided means that too few nodes have answered so far.
	ReasonUndecided Reason = iota
	// ReasonFatal means that a node has another configuration, or that too many are unfit.
	ReasonFatal
	// ReasonForeignKey means that too many nodes have a key that is not ours and never expires.
	ReasonForeignKey
	// ReasonGone means that too many nodes lack the lease that was to be taken over.
	ReasonGone
	// ReasonHeld means that the lock is held, is under a minimum hold, or has earlier waiters.
	ReasonHeld
	// ReasonLate means that enough nodes may have granted, but too little of the TTL was left.
	ReasonLate
	// ReasonOutage means that too many nodes failed.
	ReasonOutage
	// ReasonQuarantine means that a quorum needs nodes that are temporarily excluded from voting.
	ReasonQuarantine
	// ReasonContended means that a quorum votes, but the votes are split among several callers.
	ReasonContended
)

// final reports whether further rounds cannot succeed.
func (r Reason) final() bool { return r == ReasonFatal || r == ReasonForeignKey || r == ReasonGone }

// noQuorum reports whether too few nodes voted in time.
func (r Reason) noQuorum() bool { return r == ReasonOutage || r == ReasonLate }

// isContention reports whether other callers hold the lock or compete for it.
func (r Reason) isContention() bool { return r == ReasonHeld || r == ReasonContended }

// tally counts the nodes by their last outcomes. A node that has answered is counted in exactly one of
// failed, excluded and voted.
type tally struct {
	failed     int // they gave no answer that counts
	mismatched int // of failed: they have another configuration
	unfit      int // of failed: they cannot vote as they are set up

	excluded int // they temporarily may not vote

	voted     int // they gave an answer that counts
	expired   int // of voted: they granted, but too little time was left
	refused   int // of voted: they did not grant, for whatever reason
	permanent int // of voted: they have a foreign key that never expires

	holder   string // the holder that most nodes name
	against  int    // they name that holder, or say that other waiters come first
	queued   int    // they have the caller in the queue
	takeover bool   // the attempt is a takeover
}

// reason decides why the round was lost. The order of the cases matters.
func (t *tally) reason(cfg *Config) Reason {
	quorum, spare := cfg.Quorum, cfg.spare()
	unavailable := t.failed + t.excluded + t.refused
	switch {
	case t.mismatched > 0, t.unfit > spare:
		return ReasonFatal
	case t.takeover && t.refused > spare:
		return ReasonGone
	case t.permanent > spare:
		return ReasonForeignKey
	case t.against >= quorum:
		return ReasonHeld

	// No quorum votes in time.
	case t.failed+t.permanent > spare: // a key that never expires makes its node unusable for this lock
		return ReasonOutage
	case t.failed+t.excluded > spare:
		return ReasonQuarantine
	case unavailable <= spare && unavailable+t.expired > spare: // only the expired votes are lacking
		return ReasonLate

	// A quorum votes, or still may.
	case t.queued >= quorum:
		return ReasonHeld
	case t.voted < quorum, unavailable <= spare:
		return ReasonUndecided
	case t.takeover && t.failed+t.refused > spare: // only the nodes that have a lease can hand it over
		return ReasonOutage
	case t.takeover:
		return ReasonQuarantine
	}
	return ReasonContended
}

func (a *Attempt) tally() tally {
	t := tally{takeover: a.req.isTakeover(), queued: a.countPlaces()}
	t.holder, t.against = a.leadingHolder()
	for i := range a.nodes {
		switch n := &a.nodes[i]; {
		case n.Fault.TemporarilyExcluded():
			t.excluded++
		case n.Fault.is(FaultExpired):
			t.voted++
			t.expired++
		case n.failing():
			t.addFailure(n.Fault.Kind)
		case n.Response != ResponseNone:
			t.addVote(&n.Outcome)
		}
	}
	return t
}

func (t *tally) addFailure(k FaultKind) {
	t.failed++
	switch k {
	case FaultMismatch:
		t.mismatched++
	case FaultUnfit, FaultDenied:
		t.unfit++
	}
}

func (t *tally) addVote(o *Outcome) {
	t.voted++
	if o.Response != ResponseYes && o.Response != ResponseFree {
		t.refused++
	}
	if o.Holder != nil && neverExpires(o.Holder) {
		t.permanent++
	}
}

// neverExpires reports whether an answer shows a foreign key that waiting will not remove.
func neverExpires(ans *protocol.Answer) bool {
	if ans.Code == protocol.Foreign {
		return ans.Remaining < 0
	}
	return ans.Code == protocol.WrongType
}

// leadingHolder returns the holder that most nodes name, and the number of nodes that either name it
// or say that other waiters come first.
func (a *Attempt) leadingHolder() (holder string, against int) {
	for i := range a.nodes {
		h := a.nodes[i].Holder
		if h == nil || h.Holder == "" {
			continue
		}
		naming := a.count(func(n *nodeState) bool { return n.Holder != nil && n.Holder.Holder == h.Holder })
		if naming > against {
			holder = h.Holder
			against = naming
		}
	}
	return holder, against + a.count(func(n *nodeState) bool { return n.Response == ResponseBehind })
}

// reason derives the Reason from the nodes' last outcomes.
func (a *Attempt) reason() Reason {
	t := a.tally()
	return t.reason(a.cfg)
}

// Verdict says why a lock was not acquired, and includes the outcomes that show it.
type Verdict struct {
	Reason   Reason
	Outcomes []Outcome
	// Owner (ReasonHeld) is the holder's label.
	Owner string
	// Readers (ReasonHeld) is how many share the lock, as far as any node knows.
	Readers int
	// Kept (ReasonHeld) is true if the lease has ended, but its minimum hold has not.
	Kept bool
	// Disputed (ReasonHeld) is true if a node has let the lease or the hold expire, and a taker has put it back.
	Disputed bool
	// Remaining is the time until the holder's last key expires unless it is renewed (ReasonHeld), or
	// until enough nodes vote again (ReasonQuarantine).
	Remaining time.Duration
	// Paused (ReasonQuarantine) is true if only the pause after a reconnect or failover keeps a quorum from voting.
	Paused bool
	// Fault (ReasonFatal) is the fault of one node.
	Fault *Fault
}

// Verdict says why the caller has not acquired the lock. An unfinished round is inconclusive, so during a round it
// returns the previous verdict. A caller that has rejoined the queue without a round stays undecided until it is
// known to wait. A queued waiter's round shows no holder at first, so the last known holder is returned.
func (a *Attempt) Verdict() Verdict {
	v := a.currentVerdict()
	midRound := a.phase == phaseVoting || a.phase == phaseJudging
	if midRound && !a.inQueue || a.rejoining && a.inQueue {
		v = Verdict{Outcomes: v.Outcomes}
	}
	if a.lastVerdict == nil {
		return v
	}
	forgotHolder := midRound && v.Reason == ReasonHeld && a.lastVerdict.Reason == ReasonHeld && !a.knowsHolder()
	if v.Reason == ReasonUndecided || forgotHolder {
		return *a.lastVerdict
	}
	return v
}

// PredictRound returns how a round for a free lock would end if each node failed with its fault, or granted the
// lock where that is nil.
func (m *Machine) PredictRound(faults []*Fault) (v Verdict, won bool) {
	a := m.NewAttempt(Request{})
	for i, f := range faults {
		a.nodes[i].Fault = f
		if f == nil {
			a.nodes[i].Response = ResponseFree
		}
	}
	v = a.currentVerdict()
	return v, v.Reason == ReasonUndecided // every node has answered, so nothing stands in the way
}

// knowsHolder reports whether the nodes' last outcomes name a holder who keeps the caller out.
func (a *Attempt) knowsHolder() bool {
	holder, against := a.leadingHolder()
	return holder != "" && against >= a.cfg.Quorum
}

// rememberHolder saves what a waiter in the queue knows of the holder, before a round clears the outcomes.
func (a *Attempt) rememberHolder() {
	if a.inQueue && a.knowsHolder() {
		a.lastVerdict = new(a.currentVerdict())
	}
}

// currentVerdict derives the verdict from the nodes' last outcomes.
func (a *Attempt) currentVerdict() Verdict {
	t := a.tally()
	v := Verdict{Reason: t.reason(a.cfg), Outcomes: a.Outcomes()}
	switch {
	case v.Reason == ReasonFatal && t.mismatched > 0:
		v.Fault = a.firstFault(FaultMismatch)
	case v.Reason == ReasonFatal:
		v.Fault = a.firstFault(FaultUnfit, FaultDenied)
	case v.Reason == ReasonQuarantine:
		v.Remaining = a.quarantineLeft(&t)
		paused := a.count(func(n *nodeState) bool { return n.Fault.is(FaultPaused) })
		v.Paused = paused > 0 && t.failed+t.excluded-paused <= a.cfg.spare()
	case t.against >= a.cfg.Quorum:
		a.describeHolder(&v, t.holder)
	}
	return v
}

// describeHolder adds to v what the nodes know about the holder. For a minimum hold it uses only the
// newest record, because a node that has missed a break still has an older one.
func (a *Attempt) describeHolder(v *Verdict, holder string) {
	var newest uint64
	for i := range a.nodes {
		h := a.nodes[i].Holder
		if h == nil || h.Holder != holder || *h == unknownMinHold || h.Token < newest {
			continue
		}
		v.Kept = holder == protocol.KeptHolder
		if v.Kept && h.Token > newest {
			newest = h.Token
			v.Remaining = 0
		}
		v.Disputed = v.Disputed || h.Code == protocol.Disputed
		v.Owner = h.Owner
		v.Readers = max(v.Readers, Readers(h))
		v.Remaining = max(v.Remaining, Remaining(h))
	}
}

// firstFault returns the fault of the first node that has one of these kinds, or nil.
func (a *Attempt) firstFault(kinds ...FaultKind) *Fault {
	for i := range a.nodes {
		if f := a.nodes[i].Fault; slices.ContainsFunc(kinds, f.is) {
			return f
		}
	}
	return nil
}

// quarantineLeft is how long it takes until enough of the excluded nodes vote again to make a quorum.
func (a *Attempt) quarantineLeft(t *tally) time.Duration {
	left := []time.Duration{0} // after sorting, left[k] is when k of them are back
	for i := range a.nodes {
		if f := a.nodes[i].Fault; f.TemporarilyExcluded() {
			left = append(left, f.Left)
		}
	}
	slices.Sort(left)
	lacking := t.failed + t.excluded - a.cfg.spare()
	if lacking <= 0 { // the nodes that refused may do so indefinitely, so they must be replaced too
		lacking += t.refused
	}
	return left[min(max(lacking, 0), t.excluded)]
}
