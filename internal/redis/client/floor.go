package client

import (
	"slices"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// clockFloor is added to a node's clock to get its floor when too few other nodes report their counters.
// Proposed tokens may be ahead of the nodes' clocks by that much.
const clockFloor = 250 * time.Millisecond

// TokenReport is what a node reports about its token counters. The zero value stands for a node that did
// not answer, or is unfit.
type TokenReport struct {
	// Ours is true if the node has our configuration, or none.
	Ours bool
	// Foreign is true if it has another configuration, or is fenced.
	Foreign bool
	// If it has our configuration, that is either Binding for best-effort clients, or SelfStored.
	Binding, SelfStored bool
	// Voting is true if the node votes, which implies that its counters are intact.
	Voting bool
	// Highest is its highest counter or floor, across all locks.
	Highest uint64
	// ByClock is true if its counters started at its clock after a loss.
	ByClock bool
	// LostAgo is copied from its hello.
	LostAgo time.Duration
}

// LostAgo returns protocol.Watch.LostAgo.
func LostAgo(others []TokenReport) (least time.Duration) {
	for _, r := range others {
		if r.Voting && r.LostAgo > 0 && (least == 0 || r.LostAgo < least) {
			least = r.LostAgo
		}
	}
	return least
}

// Floor returns the number that tokens must exceed on one of n nodes after it has lost its counters.
// others are the reports of the other nodes, taken after the quarantine has lasted long enough. clock is
// the node's own time in microseconds.
//
// Every token was witnessed by a quorum, so by at least quorum - 1 of the n - 1 other nodes. Any
// n - quorum + 1 reports from voters therefore include a witness, and sure is true. With fewer reports the
// floor, and thus the order of tokens, depends on the node's clock, and byClock is true. byClock is also
// inherited from any voter whose own floor was derived from a clock.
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

// MaxLiftTries is how many times a client tries to get enough reports for Floor while a node that should
// be voting does not answer.
const MaxLiftTries = 3

// Lift is the decision about ending a quarantine that has lasted long enough.
type Lift uint8

// The decisions about the end of a quarantine.
const (
	// LiftNow means that the node may vote.
	LiftNow Lift = 1 + iota
	// LiftLater means that another try may get enough reports to avoid relying on a clock.
	LiftLater
	// LiftLeftToOthers means that a client that reaches more nodes can do better.
	LiftLeftToOthers
	// LiftRefused means that too few nodes have reported their counters, and relying on a clock is forbidden.
	LiftRefused
)

// Lift decides whether the quarantine ends now. sure comes from Floor, and counterOnly forbids a floor
// that is derived from a clock. expectedVoters is how many of the other nodes should be voting, as far
// as is known. If fewer have reported, the decision is postponed, for up to MaxLiftTries tries.
//
// Only a client that reaches a quorum, including this node, gains anything from falling back to the
// clock. Any other client may simply be cut off from nodes that others can reach.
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

// HasForeignConf reports whether any node has a different configuration or is fenced. An empty node must
// not be configured in that case, because it may have lost that configuration or a fence.
func HasForeignConf(others []TokenReport) bool {
	return slices.ContainsFunc(others, func(r TokenReport) bool { return r.Foreign })
}

// ConfToStore returns conf as a client stores it on an empty node. It is binding only if the configured nodes among
// others agree on that, so that init outlasts a rolling restart, but no binding spreads among self-stored nodes.
func ConfToStore(conf protocol.Conf, others []TokenReport) string {
	binding := slices.ContainsFunc(others, func(r TokenReport) bool { return r.Binding })
	if binding && !slices.ContainsFunc(others, func(r TokenReport) bool { return r.SelfStored }) {
		return conf.String()
	}
	return protocol.SelfStoredPrefix + conf.String()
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
