// Package admin does what people do to the nodes of a quorum, apart from taking locks.
// quorum.Backend hands it a roster and a Client, and passes its own methods on.
//
// Names: inspect.go, list.go and break.go ask, and status.go sums the answers up. kept.go has
// what kept names add to all of this.
// Nodes: nodes.go describes them and init.go declares them. reconfigure.go changes their
// configuration, in the steps of takeover.go, decide.go and carryout.go.
// Doctor: facts.go gathers, the files checks_*.go judge, and doctor.go reports.
package admin

import (
	"context"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/monotime/hostclock"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
)

// Operator works on the nodes of one client. It keeps nothing between calls.
type Operator struct {
	*membership.Roster
	Client Client
	Clock  *hostclock.Clock
	Wall   func() time.Time
	// VoteTimeout is how long the client waits for a vote at most.
	VoteTimeout time.Duration
}

// Client is what an Operator needs of the side that takes locks. A node is a Member.Index.
type Client interface {
	// Execute carries a plan out, behind what the client has sent already. It waits up to a node's
	// timeout or ctx, and returns a view for each node. The nodes need not vote.
	Execute(ctx context.Context, plan Plan) []View
	// ClockQuarantine returns why the client, which has watched the node's clock, takes no vote
	// of it. It returns nil for a steady clock.
	ClockQuarantine(node int) *membership.QuarantinedError
	// Track makes the client's Close wait until end is called. The context ends when Close begins.
	Track(ctx context.Context) (_ context.Context, end func())
}

// A Plan says what to ask of a node, if anything. It must not wait.
type Plan func(node int) (op protocol.Op, ask bool)

// Everywhere is the plan that asks the same of all nodes.
func Everywhere(op protocol.Op) Plan {
	return func(int) (protocol.Op, bool) { return op, true }
}

// View is what one node has answered about a name.
type View struct {
	protocol.Answer
	Vote backend.Vote
	// Time is about what the node's clock showed then, in microseconds.
	Time int64
	// Quarantined tells that the node is known to be in quarantine.
	Quarantined bool
}

// Votes returns the vote of each view.
func Votes(views []View) []backend.Vote {
	return collect(views, func(v View) backend.Vote { return v.Vote })
}

// Granted is how many nodes did what they were asked.
func Granted(views []View) int { return countOutcome(Votes(views), backend.OutcomeGranted) }

func collect[T, R any](items []T, part func(T) R) []R {
	parts := make([]R, len(items))
	for i, item := range items {
		parts[i] = part(item)
	}
	return parts
}

func countOutcome(votes []backend.Vote, o backend.Outcome) int {
	count := 0
	for _, v := range votes {
		if v.Outcome == o {
			count++
		}
	}
	return count
}

func oneIf(is bool) int {
	if is {
		return 1
	}
	return 0
}
