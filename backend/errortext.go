package backend

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/nodetext"
)

// maxErrorText is the length at which the text of a QuorumError stops listing causes.
const maxErrorText = 200

// Error describes the failure in one line. It gives each cause once, with the nodes that have it. If
// the line would be long, it leaves out the less common causes, which are still in Votes.
func (e *QuorumError) Error() string {
	text := "redlock: " + e.Op
	if e.Name != "" {
		text += fmt.Sprintf(" %q", e.Name)
	}
	reasons := make([]string, len(e.Reasons))
	for i, r := range e.Reasons {
		reasons[i] = e.reasonText(r)
	}
	text += ": " + strings.Join(reasons, ", ")
	if e.Store == "" {
		return e.withVotes(text)
	}
	for _, v := range e.Votes {
		if v.Disputed {
			text += ", " + nodetext.Disputed
		} else if v.Err != nil {
			text += ": " + v.Node + ": " + v.Err.Error()
		}
	}
	return text
}

// reasonText names the store that is unavailable, and the holder on a store other than Redis.
func (e *QuorumError) reasonText(reason error) string {
	switch {
	case e.Store != "" && reason == lockerr.ErrNoQuorum:
		return e.Store + " is unavailable"
	case e.Store != "" && reason == lockerr.ErrHeld && len(e.Votes) > 0 && e.Votes[0].holder() != "":
		return "the lock is " + e.Votes[0].holder()
	case reason == lockerr.ErrNoQuorum && len(e.Votes) == 1 && lacksCredentials(e.Votes[0].Err):
		return "cannot log in"
	case e.Store == "" && errors.Is(reason, lockerr.ErrNoQuorum):
		return nodetext.NoQuorumReason(e.Need, reason.Error())
	}
	return reason.Error()
}

// lacksCredentials reports whether err says that the Authenticator has stalled, which is not the server's fault.
func lacksCredentials(err error) bool {
	var stalled interface{ LacksCredentials() }
	return errors.As(err, &stalled)
}

// withVotes appends the details of the votes to text, except for those that its reasons already give.
func (e *QuorumError) withVotes(text string) string {
	granted := 0
	for _, v := range e.Votes {
		if v.Outcome == OutcomeGranted {
			granted++
		}
	}
	// A lease can be lost, or a wait cancelled, although enough nodes had granted, so the votes do not explain it.
	hadQuorum := granted >= e.Need && !errors.Is(e, lockerr.ErrNoQuorum)
	if hadQuorum {
		return text
	}
	causes, explained := e.causes()
	if len(e.Votes) > 1 && !explained {
		text += fmt.Sprintf(": %d of %d nodes granted, need %d", granted, len(e.Votes), e.Need)
	}
	var listed []string
	fits := func(cause string) bool { return len(text+inBrackets(append(listed, cause))) <= maxErrorText }
	for i, cause := range causes {
		names := cause.Names(len(e.Votes)) + " "
		full := names + cause.Text
		if !fits(full) && len(cause.Nodes) > 1 && len(cause.Nodes) < len(e.Votes) {
			full = fmt.Sprintf("%d nodes %s", len(cause.Nodes), cause.Text)
		}
		outcome, _, _ := strings.Cut(cause.Text, ", ")
		switch {
		case i == 0 && !explained, fits(full):
			listed = append(listed, full)
		case fits(names + outcome):
			listed = append(listed, names+outcome)
		case i == 0:
			return text
		default:
			return text + inBrackets(append(listed, "…"))
		}
	}
	return text + inBrackets(listed)
}

func inBrackets(parts []string) string {
	if len(parts) == 0 {
		return ""
	}
	return " (" + strings.Join(parts, "; ") + ")"
}

// causes groups the nodes that have not granted by cause, with the most informative group first. explained
// reports whether one of e.Reasons already gives the cause.
func (e *QuorumError) causes() (causes nodetext.Groups, explained bool) {
	var answered, pending nodetext.Groups
	for _, v := range e.Votes {
		switch {
		case v.Outcome == OutcomeGranted:
		case v.Outcome == OutcomeQuarantined && slices.ContainsFunc(e.Reasons, describesQuarantine):
			explained = true
		case v.Err != nil && e.quotesRefusal(v.Err):
			explained = true
			answered.Add(v.Node, string(v.Outcome))
		case v.Err != nil:
			answered.Add(v.Node, nodetext.WithoutOwnAddress(v.Node, string(v.Outcome)+v.details(), v.Err))
		case v.Outcome == OutcomeOpen || v.Outcome == OutcomeUnasked:
			pending.Add(v.Node, string(v.Outcome))
		default:
			answered.Add(v.Node, string(v.Outcome)+v.details())
		}
	}
	if explained {
		return answered.LargestFirst(), true
	}
	return append(answered.LargestFirst(), pending...), false
}

// quotesRefusal reports whether one of e.Reasons already quotes the refusal nodeErr. Only refusals count, because
// a node's timeout is different from the caller's timeout, although both may have the same text.
func (e *QuorumError) quotesRefusal(nodeErr error) bool {
	return slices.ContainsFunc(e.Reasons, func(reason error) bool {
		isRefusal := errors.Is(reason, lockerr.ErrUnfit) || errors.Is(reason, lockerr.ErrMismatch) || describesQuarantine(reason)
		return isRefusal && strings.Contains(reason.Error(), nodeErr.Error())
	})
}

// describesQuarantine reports whether reason names the nodes that are in quarantine.
func describesQuarantine(reason error) bool {
	return reason != lockerr.ErrQuarantined && errors.Is(reason, lockerr.ErrQuarantined)
}
