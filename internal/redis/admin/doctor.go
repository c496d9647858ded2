package admin

import (
	"context"
	"errors"
	"slices"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/wait"
)

// Doctor runs all checks. It returns their findings, and an error if fewer than a quorum of nodes
// vote.
func (o *Operator) Doctor(ctx context.Context) ([]backend.Finding, error) {
	ctx, ended := o.Client.Track(ctx)
	defer ended()
	f := o.gather(ctx)
	if reasons := wait.Reasons(ctx); len(reasons) > 0 {
		return nil, o.Failure("doctor", "", nil, reasons...)
	}
	var findings []backend.Finding
	votes := make([]backend.Vote, len(f.nodes))
	for i, n := range f.nodes {
		found := f.examineNode(n)
		votes[i] = examVote(n, found)
		findings = append(findings, found...)
	}
	return append(findings, f.examineAll(votes)...), f.votesError(votes)
}

// examineNode runs the checks for one node. It leaves out those whose outcome is unknown.
func (f *facts) examineNode(n *nodeFacts) []backend.Finding {
	var found []backend.Finding
	for _, c := range nodeChecks {
		if v := c.run(f, n); v.Severity != "" {
			v.Node = n.name
			v.Check = c.name
			found = append(found, v)
		}
	}
	return found
}

// examineAll runs the checks that are about all nodes together.
func (f *facts) examineAll(votes []backend.Vote) []backend.Finding {
	var found []backend.Finding
	for _, c := range commonChecks {
		if v := c.run(f, votes); v.Severity != "" {
			v.Check = c.name
			found = append(found, v)
		}
	}
	return found
}

// examVote returns the vote that the node would give: a grant, unless a check has failed.
func examVote(n *nodeFacts, found []backend.Finding) backend.Vote {
	v := backend.Vote{Node: n.name, Outcome: backend.OutcomeGranted, Took: n.took()}
	for _, fd := range found {
		if fd.Severity != backend.SeverityFailure {
			continue
		}
		v.Outcome = backend.OutcomeFailed
		v.Err = fd.Err
		if errors.Is(fd.Err, lockerr.ErrQuarantined) {
			v.Outcome = backend.OutcomeQuarantined
			v.Remaining = n.left
		}
		break
	}
	return v
}

// votesError returns an error if too few nodes vote. It wraps each kind of reason that a node has.
func (f *facts) votesError(votes []backend.Vote) error {
	if countOutcome(votes, backend.OutcomeGranted) >= f.Conf.Q {
		return nil
	}
	reasons := []error{lockerr.ErrNoQuorum}
	for _, reason := range []error{
		lockerr.ErrUnfit, lockerr.ErrNotPermitted, lockerr.ErrMismatch, lockerr.ErrForeignKey, lockerr.ErrQuarantined,
	} {
		if slices.ContainsFunc(votes, func(v backend.Vote) bool { return errors.Is(v.Err, reason) }) {
			reasons = append(reasons, reason)
		}
	}
	allBlank := !slices.ContainsFunc(f.nodes, func(n *nodeFacts) bool { return !n.blank && n.standing() != protocol.StandingNew })
	if allBlank && !f.lossKnown() && !f.InUse() {
		reasons = append(reasons, f.Undeclared().WithoutAdvice())
	}
	return f.Failure("doctor", "", votes, reasons...)
}
