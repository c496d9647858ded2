package membership

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"example.com/redlock/backend"
)

// The causes of a quarantine, for QuarantinedError.Why.
const (
	WhyRestarted = "restarted, or its data was replaced"
	whyConf      = "was given another configuration"
	whyEvicted   = "evicted keys, and each further eviction restarts the quarantine"
	WhyLost      = "lost its data"
	WhyBlank     = "no redlock data: new, or lost its data"
	whyStuck     = "the latest tokens cannot be recovered, and CounterOnly is set"
)

// ErrFenced is why a fenced node does not vote. Waiting does not end that.
var ErrFenced = fmt.Errorf("%w: its configuration is being changed; if that was interrupted, run init --reconfigure again "+
	"with the same flags; if it was completed, use the new list of nodes", backend.ErrQuarantined)

// QuarantinedError is why a node does not vote, and for how long.
type QuarantinedError struct {
	Why  string
	Left time.Duration
	// Stuck is set if waiting does not end the quarantine.
	Stuck bool
	// upperBound is set if Left may turn out to be less. No node has shown yet how long the
	// forgotten leases may be.
	upperBound bool
	// clock is set if the node's clock is the cause.
	clock *backend.ClockError
	// undeclared is set if no node has shown our configuration. It says how to declare them.
	undeclared error
}

// ClockQuarantine returns the error for a node that does not vote for left, because of its clock.
func ClockQuarantine(fault *backend.ClockError, left time.Duration) *QuarantinedError {
	return &QuarantinedError{Why: fault.Error(), Left: left, clock: fault}
}

// Error returns the cause, and when the node votes again.
func (e *QuarantinedError) Error() string {
	switch left := e.Left.Round(100 * time.Millisecond); {
	case e.Stuck:
		return e.Why
	case e.Left == 0:
		return e.Why + "; votes with the next lock"
	case e.upperBound:
		return fmt.Sprintf("%s; votes in %v at most", e.Why, left)
	default:
		return fmt.Sprintf("%s; votes in %v", e.Why, left)
	}
}

// Unwrap returns ErrQuarantined, and the fault of the clock if there is one.
func (e *QuarantinedError) Unwrap() []error {
	if e.clock != nil {
		return []error{backend.ErrQuarantined, e.clock}
	}
	return []error{backend.ErrQuarantined}
}

// ExplainQuarantines returns the error for an attempt that gets no quorum because of quarantines.
// It names the nodes and the causes in votes, and says what to do. left is the time until enough
// nodes vote.
func ExplainQuarantines(votes []backend.Vote, left time.Duration) error {
	s := summarize(votes)
	err := fmt.Errorf("%w: %s; %s", backend.ErrQuarantined, s.listCauses(len(votes)), s.outlook(left, len(votes) == 1))
	if len(s.nodes[WhyBlank]) == len(votes) {
		return fmt.Errorf("%w; best effort (--best-effort, Options.BestEffort) does not wait, but is less safe; %w", err, s.undeclared)
	}
	if s.bestEffortHelps {
		err = fmt.Errorf("%w; %s", err, OrBestEffort)
	}
	return err
}

// quarantineSummary sums up the QuarantinedErrors of several nodes.
type quarantineSummary struct {
	// causes has each Why once, in the order of the nodes.
	causes []string
	// nodes has the names of the nodes by cause.
	nodes map[string][]string
	// stuck and upperBound are set if they are in any of the errors.
	stuck, upperBound bool
	// bestEffortHelps is set if a client with best effort would ignore one of the quarantines.
	bestEffortHelps bool
	// undeclared is that of the last error.
	undeclared error
}

// summarize collects the quarantines among votes.
func summarize(votes []backend.Vote) quarantineSummary {
	s := quarantineSummary{nodes: make(map[string][]string)}
	for _, v := range votes {
		q, ok := errors.AsType[*QuarantinedError](v.Err)
		if !ok {
			continue
		}
		if len(s.nodes[q.Why]) == 0 {
			s.causes = append(s.causes, q.Why)
		}
		s.nodes[q.Why] = append(s.nodes[q.Why], v.Node)
		s.stuck = s.stuck || q.Stuck
		s.upperBound = s.upperBound || q.upperBound
		s.undeclared = q.undeclared
		if q.Why != whyConf && !q.Stuck {
			s.bestEffortHelps = true
		}
	}
	return s
}

// listCauses returns a text such as "a, b (lost its data), c (…)". total is the number of all nodes.
func (s quarantineSummary) listCauses(total int) string {
	parts := make([]string, len(s.causes))
	for i, why := range s.causes {
		names := strings.Join(s.nodes[why], ", ")
		if total > 1 && len(s.nodes[why]) == total {
			names = fmt.Sprintf("all %d nodes", total)
		}
		parts[i] = fmt.Sprintf("%s (%s)", names, why)
	}
	return strings.Join(parts, ", ")
}

// outlook tells the user when the quarantines end, or what to do if waiting does not end them.
func (s quarantineSummary) outlook(left time.Duration, single bool) string {
	switch {
	case len(s.nodes[errReconfigured.Why]) > 0:
		return "acquire any lock without best effort, or use init --force if no client holds a lock"
	case s.stuck && left == 0 && single:
		return "end it with init --force"
	case s.stuck && left == 0:
		return "wait for other nodes, or end it with init --force"
	case left == 0:
		return "the waiting time is over"
	}
	event := "enough nodes vote"
	if single {
		event = "locks are available"
	}
	text := fmt.Sprintf("%s in %v", event, left.Round(100*time.Millisecond))
	if s.upperBound {
		text += " at most"
	}
	return text
}
