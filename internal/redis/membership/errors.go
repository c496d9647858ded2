package membership

import (
	"context"
	"errors"
	"fmt"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/lists"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/login"
	"example.com/redlock/internal/shared/nodetext"
)

// Why a node gave no vote.
var (
	ErrSilent        = errors.New("server does not answer")
	ErrBroken        = errors.New("lease broken by an operator")
	errForeignHolder = errors.New("held by a client of another kind")
)

// Failure returns the error of an operation that has not succeeded on a quorum of nodes.
func (ro *Roster) Failure(op, name string, votes []backend.Vote, reasons ...error) error {
	return &backend.QuorumError{Op: op, Name: name, Need: ro.Conf.Q, Votes: ro.BlameAuthenticator(votes), Reasons: reasons}
}

// BlameAuthenticator returns votes, which may be nil, with login.ErrStalled for each node that has not answered
// because it could not be asked.
func (ro *Roster) BlameAuthenticator(votes []backend.Vote) []backend.Vote {
	for _, m := range ro.Members {
		if !m.Node.AwaitsAuthenticator() {
			continue
		}
		stalled := backend.Vote{Node: m.Node.Name(), Outcome: backend.OutcomeFailed, Err: login.ErrStalled}
		if votes == nil {
			votes = lists.Map(ro.Members, func(m *Member) backend.Vote {
				return backend.Vote{Node: m.Node.Name(), Outcome: backend.OutcomeUnasked}
			})
		}
		votes = lists.Map(votes, func(v backend.Vote) backend.Vote {
			if v.Node == stalled.Node && isUnanswered(v) {
				return stalled
			}
			return v
		})
	}
	return votes
}

func isUnanswered(v backend.Vote) bool {
	if v.Err != nil {
		return v.Err == ErrSilent || errors.Is(v.Err, context.DeadlineExceeded) || errors.Is(v.Err, context.Canceled)
	}
	return v.Outcome == backend.OutcomeSilent || v.Outcome == backend.OutcomeOpen || v.Outcome == backend.OutcomeUnasked
}

// WithHolder returns v as a refusal that names the holder in a node's answer. If the answer is an
// error, the vote is a failure instead.
func WithHolder(v backend.Vote, ans *protocol.Answer) backend.Vote {
	v.Outcome = backend.OutcomeRefused
	v.Err = nil
	v.Holder = ans.Holder
	v.Kept = ans.Holder == protocol.KeptHolder
	v.Disputed = ans.Code == protocol.Disputed
	v.Owner = ans.Owner
	v.Readers = client.Readers(ans)
	v.Remaining = client.Remaining(ans)
	switch ans.Code {
	case protocol.WrongType:
		v.Err = fmt.Errorf("%w: it is not a string", lockerr.ErrForeignKey)
	case protocol.Foreign:
		v.Err = errForeignHolder
	case protocol.Broken:
		v.Err = ErrBroken
	case protocol.Disputed:
		v.Err = nodetext.ErrDisputed
	case protocol.Failed:
		v.Outcome = backend.OutcomeFailed
		v.Err = fmt.Errorf("server: %s", ans.Err)
		if ans.Denied {
			v.Err = NotPermitted(v.Err)
		}
	}
	return v
}
