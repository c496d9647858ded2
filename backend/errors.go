package backend

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// The reasons. Each can be found with errors.Is in whatever error a Backend
// returns; docs/errors.md says what to do about each.
var (
	ErrHeld         = errors.New("held by another client")
	ErrNoQuorum     = errors.New("no quorum")
	ErrQuarantined  = errors.New("node in quarantine")
	ErrUndeclared   = errors.New("if these servers have never held locks, run: redlock init")
	ErrLost         = errors.New("lease lost")
	ErrReleased     = errors.New("lease released")
	ErrMaxHold      = errors.New("maximum hold reached")
	ErrClosed       = errors.New("locker closed")
	ErrMismatch     = errors.New("configuration differs from the node's")
	ErrUnfit        = errors.New("node unfit")
	ErrNotPermitted = errors.New("not permitted")
	ErrForeignKey   = errors.New("key belongs to something else")
	ErrBadOption    = errors.New("bad option")
	ErrOverloaded   = errors.New("too many attempts at once")
	ErrUnsupported  = errors.ErrUnsupported
)

// BadOption returns an ErrBadOption that says what is wrong.
func BadOption(format string, args ...any) error {
	return fmt.Errorf("redlock: %w: %s", ErrBadOption, fmt.Sprintf(format, args...))
}

// Outcome is what a node made of an attempt.
type Outcome string

// The outcomes.
const (
	// OutcomeGranted: the node gave its vote, or did what it was asked. A node that was only asked
	// whether it would vote has said yes.
	OutcomeGranted Outcome = "granted"
	// OutcomeRefused: the node answered that it cannot, because of a holder.
	OutcomeRefused Outcome = "refused"
	// OutcomeSilent: no answer in time. The node may have carried it out.
	OutcomeSilent Outcome = "silent"
	// OutcomeFailed: the node, or the way to it, answered with an error.
	OutcomeFailed Outcome = "failed"
	// OutcomeOpen: the matter was decided before the node's answer was in.
	OutcomeOpen Outcome = "no answer yet"
	// OutcomeQuarantined: the node may have forgotten leases, and does not vote
	// for as long as Vote.Remaining says.
	OutcomeQuarantined Outcome = "quarantined"
	// OutcomeUnasked: nothing was sent.
	OutcomeUnasked Outcome = "not asked"
)

// Vote is what one node answered.
type Vote struct {
	// Node is the node's address, without credentials.
	Node    string
	Outcome Outcome
	// Took is how long the answer took.
	Took time.Duration
	// Holder identifies who has the name there, Owner is its label, and
	// Remaining how long its lease would last without renewal, -1 for ever.
	// (OutcomeQuarantined: how long the node will not vote.) Readers is how many have
	// the name together, of whom none is named; 0 if one has it alone.
	Holder    string
	Owner     string
	Readers   int
	Remaining time.Duration
	// Kept reports that the holder has ended, and the node keeps the name.
	Kept bool
	// Since, in the error of an Acquire, is about when the holder took the name, or zero if that
	// is unknown.
	Since time.Time
	// Err says more about a vote that was not granted, and may be nil.
	Err error
}

// String says it in one line.
func (v Vote) String() string {
	s := fmt.Sprintf("%s %s", v.Node, v.Outcome)
	if v.Took > 0 {
		s += " " + v.Took.Round(10*time.Microsecond).String()
	}
	if holder := v.holder(); holder != "" {
		s += ", " + holder
	}
	if v.Err != nil {
		s += ", " + v.Err.Error()
	}
	return s
}

// holder says who has the name there, or is empty.
func (v Vote) holder() string {
	switch {
	case v.Readers > 0:
		return fmt.Sprintf("shared by %d", v.Readers)
	case v.Kept:
		return "kept"
	case v.Owner != "":
		return fmt.Sprintf("held by %q", v.Owner)
	}
	return ""
}

// QuorumError says why a quorum did not do what it was asked, node by node.
type QuorumError struct {
	// Op is what was asked: "acquire", "extend", "release", …
	Op string
	// Name of the lock; empty if it is about none.
	Name string
	// Need is how many nodes had to agree.
	Need  int
	Votes []Vote
	// Reasons are the sentinels, and whatever else ended the operation, such
	// as the caller's context.Canceled. errors.Is finds all of them.
	Reasons []error
	// MayRemain reports that some node may still hold a key of the caller. Votes cannot tell
	// that: an earlier round may not be undone yet.
	MayRemain bool
	// Store is the kind of a store that is consistent by itself, such as "PostgreSQL", and empty for
	// Redis nodes. Such a store has one vote, and ErrNoQuorum means that it is unavailable.
	Store string
}

// Error says the whole of it in one line.
func (e *QuorumError) Error() string {
	var b strings.Builder
	b.WriteString("redlock: " + e.Op)
	if e.Name != "" {
		fmt.Fprintf(&b, " %q", e.Name)
	}
	b.WriteString(": ")
	for i, r := range e.Reasons {
		if i > 0 {
			b.WriteString(", ")
		}
		b.WriteString(e.reasonText(r))
	}
	if e.Store == "" {
		return b.String() + e.quorumText()
	}
	for _, v := range e.Votes {
		if v.Err != nil {
			b.WriteString(": " + v.Node + ": " + v.Err.Error())
		}
	}
	return b.String()
}

// reasonText has other words for a single store, which is no quorum and has one holder.
func (e *QuorumError) reasonText(reason error) string {
	switch {
	case e.Store != "" && reason == ErrNoQuorum:
		return e.Store + " is unavailable"
	case e.Store != "" && reason == ErrHeld && len(e.Votes) > 0 && e.Votes[0].holder() != "":
		return "the lock is " + e.Votes[0].holder()
	}
	return reason.Error()
}

// quorumText counts the votes. A lease can be lost, or a wait cancelled, although enough nodes had
// granted: then they are not why.
func (e *QuorumError) quorumText() string {
	granted, votes := 0, make([]string, len(e.Votes))
	for i, v := range e.Votes {
		votes[i] = v.String()
		if v.Outcome == OutcomeGranted {
			granted++
		}
	}
	hadQuorum := granted >= e.Need && !errors.Is(e, ErrNoQuorum)
	if len(votes) == 0 || hadQuorum {
		return ""
	}
	if len(votes) == 1 {
		return e.singleVoteText()
	}
	return fmt.Sprintf(": %d of %d nodes granted, need %d (%s)", granted, len(votes), e.Need, strings.Join(votes, "; "))
}

// singleVoteText is quorumText for one server. It does not repeat a quarantine that a reason describes.
func (e *QuorumError) singleVoteText() string {
	v := e.Votes[0]
	describes := func(reason error) bool { return reason != ErrQuarantined && errors.Is(reason, ErrQuarantined) }
	if v.Outcome == OutcomeQuarantined && slices.ContainsFunc(e.Reasons, describes) {
		return ""
	}
	return " (" + v.String() + ")"
}

// Unwrap gives errors.Is and errors.As the reasons. The nodes' own errors stay
// in Votes: a node's timeout is not the caller's DeadlineExceeded.
func (e *QuorumError) Unwrap() []error { return e.Reasons }

// MayBeHeld reports whether, after err, some node may still hold a key of the
// caller: because a release was not confirmed by a quorum, or because an
// acquire that failed is still being undone. Such a key goes with its TTL at
// the latest. Of an error about several names it reports whether one may be held:
// errors.As would stop at the first.
func MayBeHeld(err error) bool {
	switch e := err.(type) {
	case *QuorumError:
		return e.MayRemain || slices.ContainsFunc(e.Reasons, MayBeHeld)
	case interface{ Unwrap() error }:
		return MayBeHeld(e.Unwrap())
	case interface{ Unwrap() []error }:
		return slices.ContainsFunc(e.Unwrap(), MayBeHeld)
	}
	return false
}
