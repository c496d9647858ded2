package membership

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"example.com/redlock/backend"
)

// Why nodes are in quarantine.
const (
	WhyRestarted = "restarted, or was given other data"
	whyConf      = "was given another configuration"
	whyEvicted   = "evicted keys, and begins anew if it evicts more"
	WhyLost      = "lost its data"
	WhyBlank     = "empty: new, or lost its data"
	whyStuck     = "too few other nodes know the latest tokens, and CounterOnly is set"
)

// ErrFenced is why a node does not vote, however long one waits.
var ErrFenced = fmt.Errorf("%w: its configuration is being changed; if that was interrupted, run init --reconfigure again",
	backend.ErrQuarantined)

// QuarantinedError is why a node does not vote, and for how long.
type QuarantinedError struct {
	Why  string
	Left time.Duration
	// upperBound tells that Left may turn out to be less: nobody has told yet how long
	// the leases may be that the node has forgotten.
	upperBound bool
	Stuck      bool                // it lasts until other nodes vote
	clock      *backend.ClockError // set if the node's clock is why
	// namespace is set if the node is empty: it may only be mistyped.
	namespace string
}

// ClockQuarantine is why a node does not vote whose clock did what fault says.
func ClockQuarantine(fault *backend.ClockError, left time.Duration) *QuarantinedError {
	return &QuarantinedError{Why: fault.Error(), Left: left, clock: fault}
}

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

// ExplainQuarantines names the nodes whose quarantine keeps an attempt from a quorum, and says why
// and for how long.
func ExplainQuarantines(votes []backend.Vote, left time.Duration) error {
	var reasons []string
	nodes := make(map[string][]string) // by reason
	var stuck, guessed, curable bool
	var namespace string
	for _, v := range votes {
		var q *QuarantinedError
		if errors.As(v.Err, &q) {
			if len(nodes[q.Why]) == 0 {
				reasons = append(reasons, q.Why)
			}
			nodes[q.Why] = append(nodes[q.Why], v.Node)
			stuck, guessed = stuck || q.Stuck, guessed || q.upperBound
			namespace, curable = q.namespace, curable || q.Why != whyConf && !q.Stuck
		}
	}
	for i, why := range reasons {
		at := strings.Join(nodes[why], ", ")
		if len(votes) > 1 && len(nodes[why]) == len(votes) {
			at = fmt.Sprintf("all %d nodes", len(votes))
		}
		reasons[i] = fmt.Sprintf("%s (%s)", at, why)
	}
	end := fmt.Sprintf("enough nodes vote in %v", left.Round(100*time.Millisecond))
	switch {
	case len(nodes[errReconfigured.Why]) > 0:
		end = "take any lock without best effort, or use init --force if nobody holds one"
	case stuck && left == 0:
		end = "wait for other nodes, or end it with init --force"
	case left == 0:
		end = "its time is over"
	case guessed:
		end += " at most"
	}
	err := fmt.Errorf("%w: %s; %s", backend.ErrQuarantined, strings.Join(reasons, ", "), end)
	if len(nodes[WhyBlank]) == len(votes) {
		err = fmt.Errorf("%w; no node knows the namespace %q; %w", err, namespace, backend.ErrUndeclared)
	}
	if curable {
		err = fmt.Errorf("%w; %s", err, OrBestEffort)
	}
	return err
}
