package quorum

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
)

var (
	errClosed    = errors.New("connection closed")
	errDeaf      = errors.New("no push messages from it yet")
	errWaiting   = errors.New("others are waiting for it")
	errStale     = errors.New("the request reached the node too late")
	errExpired   = errors.New("too little was left of its grant")
	errNoGuard   = errors.New("the node has changed since it was greeted")
	errWentBack  = errors.New("came back with older data")
	errPassed    = errors.New("not renewed in time")
	errForgotten = errors.New("too many nodes no longer have the lease")
)

// asFault says in the machine's words why a node has no vote. It returns nil for nil.
func asFault(err error) *client.Fault {
	if err == nil {
		return nil
	}
	f := &client.Fault{Kind: client.FaultDown, Err: err}
	switch q, out := errors.AsType[*membership.QuarantinedError](err); {
	case out && q.Stuck:
		f.Kind = client.FaultStuck
	case out:
		f.Kind, f.Left = client.FaultQuarantined, q.Left
	case membership.IsFormer(err), errors.Is(err, backend.ErrUnfit): // in nobody's way where a quorum votes
		f.Kind = client.FaultUnfit
	case errors.Is(err, backend.ErrMismatch):
		f.Kind = client.FaultMismatch
	}
	return f
}

var faultErrors = map[client.FaultKind]error{
	client.FaultChanged: errNoGuard, client.FaultStale: errStale, client.FaultExpired: errExpired, client.FaultRolledBack: errWentBack, client.FaultClosed: errClosed,
}

// errorOf says a fault of the node for people. The lock is held.
func (p *peer) errorOf(f *client.Fault) error {
	switch f.Kind {
	case client.FaultStalled:
		return cmp.Or(p.lastErr, membership.ErrSilent)
	case client.FaultNotSubscribed:
		return cmp.Or(p.deafErr, errDeaf)
	case client.FaultClockMoved:
		return membership.ClockQuarantine(p.clockFault(p.move.by), f.Left)
	case client.FaultDenied:
		return membership.NotPermitted(f.Err)
	case client.FaultMismatch:
		return mismatchOf(f)
	}
	return cmp.Or(f.Err, faultErrors[f.Kind])
}

// mismatchOf says a mismatch in the public words, also one that the machine has found itself.
func mismatchOf(f *client.Fault) error {
	if long, ok := errors.AsType[*client.TooLongError](f.Err); ok {
		return &backend.MismatchError{Text: long.Error() + ": shorten it (a lease is renewed), or use another namespace"}
	}
	return f.Err
}

var outcomes = [...]backend.Outcome{
	client.ResponseNone: backend.OutcomeUnasked, client.ResponseFree: backend.OutcomeGranted, client.ResponsePending: backend.OutcomeOpen,
	client.ResponseYes: backend.OutcomeGranted, client.ResponseNo: backend.OutcomeRefused, client.ResponseBehind: backend.OutcomeRefused,
	client.ResponseYielded: backend.OutcomeRefused,
}

// vote says a ballot of the node in the public words. The lock is held.
func (p *peer) vote(b client.Outcome) backend.Vote {
	v := backend.Vote{Node: p.node.Name(), Outcome: outcomes[b.Response], Took: b.Took}
	switch {
	case b.Fault != nil:
		v.Outcome, v.Err = backend.OutcomeFailed, p.errorOf(b.Fault)
		switch {
		case b.Fault.Kind == client.FaultTimeout:
			v.Outcome = backend.OutcomeSilent
		case b.Fault.SitsOut():
			v.Outcome, v.Remaining = backend.OutcomeQuarantined, b.Fault.Left
		case v.Err == errDeaf:
			v.Outcome = backend.OutcomeUnasked
		}
	case b.Holder != nil:
		return membership.WithHolder(v, b.Holder)
	case b.Response == client.ResponseBehind, b.Response == client.ResponseYielded:
		v.Err = errWaiting
	}
	return v
}

// votes says the ballots of all nodes. With held, a node in quarantine names the holder that it
// keeps up. The lock is held.
func (b *Backend) votes(ballots []client.Outcome, held bool) []backend.Vote {
	votes := make([]backend.Vote, len(ballots))
	for i, ballot := range ballots {
		if held && ballot.Holder != nil {
			ballot.Fault = nil
		}
		votes[i] = b.peers[i].vote(ballot)
	}
	return votes
}

// reasonOf is the sentinel for a verdict.
func reasonOf(v client.Verdict, votes []backend.Vote) error {
	switch v.Reason {
	case client.ReasonFatal:
		if v.Fault.Kind == client.FaultDenied {
			return membership.NotPermitted(v.Fault.Err)
		}
		return mismatchOf(v.Fault)
	case client.ReasonForeignKey:
		return backend.ErrForeignKey
	case client.ReasonGone:
		return backend.ErrLost
	case client.ReasonHeld:
		if v.Kept {
			return &backend.KeptError{Owner: v.Owner, Until: time.Now().Add(v.Remaining)}
		}
		return backend.ErrHeld
	case client.ReasonContended:
		return fmt.Errorf("%w, or others ask for it at the same time", backend.ErrHeld)
	case client.ReasonQuarantine:
		return membership.ExplainQuarantines(votes, v.Remaining)
	case client.ReasonLate:
		return fmt.Errorf("%w in time: too little of the TTL was left", backend.ErrNoQuorum)
	}
	return backend.ErrNoQuorum
}
