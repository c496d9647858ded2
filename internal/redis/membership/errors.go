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

// Failure returns the error of an operation that the nodes did not carry.
func (ro *Roster) Failure(op, name string, votes []backend.Vote, reasons ...error) error {
	return &backend.QuorumError{Op: op, Name: name, Need: ro.Conf.Q, Votes: votes, Reasons: reasons}
}

// WithHolder returns v with what a node says of the key of a name.
func WithHolder(v backend.Vote, ans *protocol.Answer) backend.Vote {
	v.Outcome, v.Err, v.Kept = backend.OutcomeRefused, nil, ans.Holder == protocol.KeptHolder
	v.Holder, v.Owner, v.Readers, v.Remaining = ans.Holder, ans.Owner, client.Readers(ans), client.Remaining(ans)
	switch ans.Code {
	case protocol.WrongType:
		v.Err = fmt.Errorf("%w: it is not a string", backend.ErrForeignKey)
	case protocol.Foreign:
		v.Err = errForeignHolder
	case protocol.Broken:
		v.Err = ErrBroken
	case protocol.Failed:
		v.Outcome, v.Err = backend.OutcomeFailed, fmt.Errorf("node: %s", ans.Err)
		if ans.Denied {
			v.Err = NotPermitted(v.Err)
		}
	}
	return v
}
