package client

import (
	"slices"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// Reason says why a caller does not have a name. tally.reason has the table.
type Reason uint8

// The reasons.
const (
	// ReasonUndecided: too few nodes have answered so far to tell.
	ReasonUndecided Reason = iota
	// ReasonFatal: a node has another configuration, or too many are unfit.
	ReasonFatal
	// ReasonForeignKey: too many nodes have a key that is not ours, and will never expire.
	ReasonForeignKey
	// ReasonGone: too many nodes lack the lease that was to be taken over.
	ReasonGone
	// ReasonHeld: somebody holds or keeps the name, or waits for it and comes first.
	ReasonHeld
	// ReasonLate: enough nodes may have granted, but too little of the TTL was left.
	ReasonLate
	// ReasonOutage: too many nodes failed.
	ReasonOutage
	// ReasonQuarantine: the nodes that sit out some time are missing for a quorum.
	ReasonQuarantine
	// ReasonContended: a quorum votes, but other callers have some of the votes.
	ReasonContended
)

// final reports whether no other round can do better.
func (r Reason) final() bool { return r == ReasonFatal || r == ReasonForeignKey || r == ReasonGone }

func (r Reason) noQuorum() bool { return r == ReasonOutage || r == ReasonLate }

// tally counts the nodes by their last answers.
type tally struct {
	// A node has failed, is out for some time, has voted, or has yet to answer.
	failed, out, voted int
	// Of those that failed: why.
	mismatched, unfit int
	// Of those that voted: granted too little time; refused for whatever reason; named a holder;
	// named a key without an end.
	expired, refused, taken, endless int
	// against is how many name holder, whom most do, or say that others come first.
	against int
	holder  string
	// lined is how many have the caller in line.
	lined    int
	takeover bool
}

// reason is the verdict. The first row that fits holds.
func (t *tally) reason(cfg *Config) Reason {
	quorum, spare := cfg.Quorum, cfg.spare()
	missing := t.failed + t.out + t.refused
	for _, row := range [...]struct {
		fits   bool
		reason Reason
	}{
		{t.mismatched > 0 || t.unfit > spare, ReasonFatal},
		{t.takeover && t.refused > spare, ReasonGone},
		{t.endless > spare, ReasonForeignKey},
		{t.against >= quorum, ReasonHeld},

		// No quorum votes in time.
		{t.failed+t.endless > spare, ReasonOutage}, // a key without an end takes its node out for this name
		{t.failed+t.out > spare, ReasonQuarantine},
		{missing <= spare && missing+t.expired > spare, ReasonLate},

		// A quorum votes, or still may.
		{t.lined >= quorum, ReasonHeld},
		{t.voted < quorum || missing <= spare, ReasonUndecided},
		{t.takeover && t.failed+t.refused > spare, ReasonOutage}, // only the nodes that have a lease can hand it over
		{t.takeover, ReasonQuarantine},
	} {
		if row.fits {
			return row.reason
		}
	}
	return ReasonContended
}

func (a *Attempt) tally() tally {
	t := tally{takeover: a.req.FormerID != "", lined: a.count(func(l *nodeState) bool { return l.placeConfirmed })}
	t.holder, t.against = a.opposition()
	for i := range a.nodes {
		switch l := &a.nodes[i]; {
		case l.Fault.SitsOut():
			t.out++
		case l.Fault != nil && l.Fault.Kind == FaultExpired:
			t.voted++
			t.expired++
		case l.failing():
			t.addFailure(l.Fault.Kind)
		case l.Response != ResponseNone:
			t.addVote(&l.Outcome)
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

func (t *tally) addVote(b *Outcome) {
	t.voted++
	if b.Response != ResponseYes && b.Response != ResponseFree {
		t.refused++
	}
	if b.Holder == nil {
		return
	}
	t.taken++
	if h := b.Holder; h.Code == protocol.WrongType || h.Code == protocol.Foreign && h.Remaining < 0 {
		t.endless++
	}
}

// opposition returns the holder that most nodes name, and how many name it or say that others wait.
func (a *Attempt) opposition() (holder string, nodes int) {
	for i := range a.nodes {
		h := a.nodes[i].Holder
		if h == nil || h.Holder == "" {
			continue
		}
		if n := a.count(func(l *nodeState) bool { return l.Holder != nil && l.Holder.Holder == h.Holder }); n > nodes {
			holder, nodes = h.Holder, n
		}
	}
	return holder, nodes + a.count(func(l *nodeState) bool { return l.Response == ResponseBehind })
}

// reason reads the nodes' last answers.
func (a *Attempt) reason() Reason {
	t := a.tally()
	return t.reason(a.cfg)
}

// Verdict is why a name was not won, with the answers that this rests on.
type Verdict struct {
	Reason   Reason
	Outcomes []Outcome
	// Owner (Held) is the holder's label. Readers is how many share the name, as far as any node knows.
	Owner   string
	Readers int
	// Kept (Held) tells that the holder has ended, and the name is kept.
	Kept bool
	// Remaining (Held, InQuarantine) is how long it takes, if nobody renews, until the holder's
	// last key is gone, or until enough nodes vote again.
	Remaining time.Duration
	// Fault (Fatal) is that of a node.
	Fault *Fault
}

// Verdict says why the caller does not have the name. Half a round says nothing, so the round
// before speaks for it.
func (a *Attempt) Verdict() Verdict {
	v := a.readVerdict()
	if !a.inLine && (a.phase == phaseVoting || a.phase == phaseJudging) {
		v = Verdict{Outcomes: v.Outcomes}
	}
	if v.Reason == ReasonUndecided && a.lastVerdict != nil {
		return *a.lastVerdict
	}
	return v
}

// readVerdict is the verdict of the nodes' last answers.
func (a *Attempt) readVerdict() Verdict {
	t := a.tally()
	v := Verdict{Reason: t.reason(a.cfg), Outcomes: a.Outcomes()}
	switch {
	case v.Reason == ReasonFatal:
		v.Fault = a.fatalFault(t.mismatched > 0)
	case v.Reason == ReasonQuarantine:
		v.Remaining = a.quarantineLeft(&t)
	case t.against >= a.cfg.Quorum:
		a.describe(&v, t.holder)
	}
	return v
}

// describe says what the nodes know of the holder. A node that has missed a break has an older record.
func (a *Attempt) describe(v *Verdict, holder string) {
	var newest uint64
	for i := range a.nodes {
		h := a.nodes[i].Holder
		if h == nil || h.Holder != holder || *h == keeper || h.Token < newest {
			continue
		}
		if v.Kept = holder == protocol.KeptHolder; v.Kept && h.Token > newest {
			newest, v.Remaining = h.Token, 0
		}
		v.Owner, v.Readers, v.Remaining = h.Owner, max(v.Readers, Readers(h)), max(v.Remaining, Remaining(h))
	}
}

// fatalFault returns the first mismatch, or else why the first node is unfit.
func (a *Attempt) fatalFault(mismatch bool) *Fault {
	for i := range a.nodes {
		f := a.nodes[i].Fault
		if f != nil && (f.Kind == FaultMismatch || !mismatch && (f.Kind == FaultUnfit || f.Kind == FaultDenied)) {
			return f
		}
	}
	return nil
}

// quarantineLeft is how long it takes until the nodes that sit out make up a quorum.
func (a *Attempt) quarantineLeft(t *tally) time.Duration {
	left := []time.Duration{0}
	for i := range a.nodes {
		if f := a.nodes[i].Fault; f.SitsOut() {
			left = append(left, f.Left)
		}
	}
	slices.Sort(left)
	lacking := t.failed + t.out - a.cfg.spare()
	if lacking <= 0 { // some have refused, and there is no telling for how long they will
		lacking += t.refused
	}
	return left[min(max(lacking, 0), t.out)]
}
