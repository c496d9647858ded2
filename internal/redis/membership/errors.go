package membership

import (
	"errors"
	"fmt"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

// Why a node gave no vote.
var (
	ErrSilent        = errors.New("node does not answer")
	ErrBroken        = errors.New("lease broken by an operator")
	errForeignHolder = errors.New("held by a client of another kind")
)

// Failure returns the error of an operation that has not succeeded on a quorum of nodes.
func (ro *Roster) Failure(op, name string, votes []backend.Vote, reasons ...error) error {
	return &backend.QuorumError{Op: op, Name: name, Need: ro.Conf.Q, Votes: votes, Reasons: reasons}
}

// WithHolder returns v as a refusal that names the holder in a node's answer. If the answer is an
// error, the vote is a failure instead.
func WithHolder(v backend.Vote, ans *protocol.Answer) backend.Vote {
	v.Outcome = backend.OutcomeRefused
	v.Err = nil
	v.Holder = ans.Holder
	v.Kept = ans.Holder == protocol.KeptHolder
	v.Owner = ans.Owner
	v.Readers = client.Readers(ans)
	v.Remaining = client.Remaining(ans)
	switch ans.Code {
	case protocol.WrongType:
		v.Err = fmt.Errorf("%w: it is not a string", backend.ErrForeignKey)
	case protocol.Foreign:
		v.Err = errForeignHolder
	case protocol.Broken:
		v.Err = ErrBroken
	case protocol.Failed:
		v.Outcome = backend.OutcomeFailed
		v.Err = fmt.Errorf("node: %s", ans.Err)
		if ans.Denied {
			v.Err = NotPermitted(v.Err)
		}
	}
	return v
}
