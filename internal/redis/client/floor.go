package client

import (
	"slices"
	"time"
)

// clockFloor is how far above its own clock a node starts to count if too few others can tell it
// where. Proposals may be ahead of the nodes' clocks by that much.
const clockFloor = 250 * time.Millisecond

// TokenReport is what a node says about the numbers that it has counted. The zero value stands for
// a node that did not answer, or is unfit.
type TokenReport struct {
	// Ours is true if the node has our configuration, or none.
	Ours bool
	// Foreign is true if it has another configuration, or is fenced.
	Foreign bool
	// Voting is true if it votes, so its counters have forgotten nothing.
	Voting bool
	// Highest is its largest number, under any name.
	Highest uint64
	// ByClock is true if its counters started at its clock after a loss.
	ByClock bool
}

// Floor returns the number above which one of n nodes must count after it has lost its counters.
// others are the reports of the other nodes, taken after the quarantine has lasted long enough.
// clock is the node's own time in microseconds.
//
// Every token was witnessed by a quorum, so by at least quorum - 1 of the n - 1 other nodes. Any
// n - quorum + 1 reports therefore include a witness, and the floor is sure. With fewer reports it
// rests on the node's clock, and so does the order of tokens: byClock. byClock also spreads from a
// reporting node that once started at its own clock.
func Floor(n, quorum int, others []TokenReport, clock int64) (floor uint64, sure, byClock bool) {
	for _, r := range others {
		floor = max(floor, r.Highest)
		if r.Voting && r.ByClock {
			byClock = true
		}
	}
	if CountVoters(others) < n-quorum+1 {
		return max(floor, uint64(max(clock, 0))+uint64(clockFloor.Microseconds())), false, true
	}
	return floor, true, byClock
}

// MaxLiftTries is how often a client tries for a sure floor, while a node that should be able to
// report its counters does not answer.
const MaxLiftTries = 3

// Lift says what becomes of a quarantine that has lasted long enough.
type Lift uint8

// The decisions about the end of a quarantine.
const (
	// LiftNow means that the node may vote.
	LiftNow Lift = 1 + iota
	// LiftLater means that another try may get a sure floor.
	LiftLater
	// LiftLeftToOthers means that a client that reaches more nodes can do better.
	LiftLeftToOthers
	// LiftRefused means that too few nodes can tell the floor, and that it must not rest on a clock.
	LiftRefused
)

// Lift decides whether the quarantine ends now, with the result sure of Floor. counterOnly forbids a
// floor that rests on a clock. expectedVoters is how many of the others should be voting, as far as
// is known. While fewer report, the end is put off, up to MaxLiftTries.
//
// Only a client that reaches a quorum, this node included, gains anything by an unsure floor. For
// any other client the missing nodes may just be out of its own reach.
func (q *Quarantine) Lift(sure, counterOnly bool, quorum int, others []TokenReport, expectedVoters int) Lift {
	switch {
	case sure:
		return LiftNow
	case 1+countReports(others, func(r TokenReport) bool { return r.Ours }) < quorum:
		return LiftLeftToOthers
	case counterOnly:
		return LiftRefused
	case CountVoters(others) >= expectedVoters:
		return LiftNow
	}
	q.tries++
	if q.tries < MaxLiftTries {
		return LiftLater
	}
	return LiftNow
}

// CountVoters returns the number of reports from nodes that vote.
func CountVoters(reports []TokenReport) int {
	return countReports(reports, func(r TokenReport) bool { return r.Voting })
}

// HasForeignConf reports whether a node has another configuration than ours, or is fenced. An empty
// node must then be given none: nobody can tell which one it has lost, or whether it was fenced.
func HasForeignConf(others []TokenReport) bool {
	return slices.ContainsFunc(others, func(r TokenReport) bool { return r.Foreign })
}

func countReports(reports []TokenReport, match func(TokenReport) bool) int {
	n := 0
	for _, r := range reports {
		if match(r) {
			n++
		}
	}
	return n
}
