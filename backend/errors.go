package backend

import (
	"fmt"
	"time"
)

// Outcome classifies a node's answer to a request.
type Outcome string

// These are the outcomes of a [Vote].
const (
	// OutcomeGranted means that the node gave its vote or performed the request. If it was only
	// asked whether it would vote, it answered yes.
	OutcomeGranted Outcome = "granted"
	// OutcomeRefused means that the node refused because the lock has a holder.
	OutcomeRefused Outcome = "refused"
	// OutcomeSilent means that the node did not answer in time. It may still have performed the
	// request.
	OutcomeSilent Outcome = "silent"
	// OutcomeFailed means that the node or the connection returned an error.
	OutcomeFailed Outcome = "failed"
	// OutcomeOpen means that the result was decided before the node's answer arrived.
	OutcomeOpen Outcome = "no answer yet"
	// OutcomeQuarantined means that the node may have lost leases, and does not vote for
	// Vote.Remaining.
	OutcomeQuarantined Outcome = "quarantined"
	// OutcomeUnasked means that nothing was sent to the node.
	OutcomeUnasked Outcome = "not asked"
)

// Vote is one node's answer to a request.
type Vote struct {
	// Node is the node's address, without credentials.
	Node    string
	Outcome Outcome
	// Took is how long the answer took.
	Took time.Duration
	// Holder identifies the lock's holder on this node.
	Holder string
	// Owner is the holder's owner label.
	Owner string
	// Readers is the number of shared holders, or 0 if the lease is exclusive. Shared holders are
	// not named in Holder or Owner.
	Readers int
	// Remaining is how long the holder's lease lasts without renewal, or -1 if it never expires.
	// With OutcomeQuarantined, it is the time until the node votes again.
	Remaining time.Duration
	// Kept reports that the lease has ended, but its minimum hold continues on this node.
	Kept bool
	// Disputed is as in Status, for this node.
	Disputed bool
	// Since is roughly when the holder acquired the lock, or zero if that is unknown. It is set in
	// errors from Acquire.
	Since time.Time
	// Err gives details of a vote that was not granted, and may be nil.
	Err error
}

// String describes the vote in one line.
func (v Vote) String() string {
	s := fmt.Sprintf("%s %s", v.Node, v.Outcome)
	if v.Took > 0 {
		s += " " + v.Took.Round(10*time.Microsecond).String()
	}
	return s + v.details()
}

// details returns the holder and the error, each after a comma.
func (v Vote) details() string {
	s := ""
	if holder := v.holder(); holder != "" {
		s += ", " + holder
	}
	if v.Err != nil {
		s += ", " + v.Err.Error()
	}
	return s
}

// holder describes who holds the lock on this node, or returns "".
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

// QuorumError describes a failed operation. Its text is a summary, and Votes has each node's answer.
type QuorumError struct {
	// Op is the operation, such as "acquire", "extend" or "release".
	Op string
	// Name is the name of the lock, or empty if the operation does not concern a lock.
	Name string
	// Need is how many nodes had to agree.
	Need  int
	Votes []Vote
	// Reasons lists the errors of package redlock, such as ErrHeld, and anything else that ended the operation, such
	// as the caller's context.Canceled. errors.Is matches all of them.
	Reasons []error
	// MayRemain reports that a node may still have the caller's key. You cannot infer this from
	// Votes, because an earlier round may not have been undone yet.
	MayRemain bool
	// Store names a store that provides its own consistency, such as "PostgreSQL", and is empty on
	// Redis. Such a store has one vote, and ErrNoQuorum means that it is unavailable.
	Store string
}

// Unwrap returns Reasons, for [errors.Is] and [errors.As]. It omits the nodes' own errors, which
// are in Votes, so that a node's timeout is not mistaken for the caller's context.DeadlineExceeded.
func (e *QuorumError) Unwrap() []error { return e.Reasons }
