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
	f := &client.Fault{Kind: client.Down, Err: err}
	switch q, out := errors.AsType[*membership.QuarantinedError](err); {
	case out && q.Stuck:
		f.Kind = client.Stuck
	case out:
		f.Kind, f.Left = client.Quarantined, q.Left
	case membership.IsFormer(err), errors.Is(err, backend.ErrUnfit): // in nobody's way where a quorum votes
		f.Kind = client.Unfit
	case errors.Is(err, backend.ErrMismatch):
		f.Kind = client.Mismatch
	}
	return f
}

var faultErrors = map[client.FaultKind]error{
	client.Changed: errNoGuard, client.Stale: errStale, client.Expired: errExpired, client.WentBack: errWentBack, client.Closed: errClosed,
}

// errorOf says a fault of the node for people. The lock is held.
func (p *peer) errorOf(f *client.Fault) error {
	switch f.Kind {
	case client.Stalled:
		return cmp.Or(p.lastErr, membership.ErrSilent)
	case client.Deaf:
		return cmp.Or(p.deafErr, errDeaf)
	case client.Unsteady:
		return membership.OutForClock(p.clockFault(p.move.by), f.Left)
	case client.Denied:
		return membership.NotPermitted(f.Err)
	case client.Mismatch:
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
	client.Nothing: backend.OutcomeUnasked, client.Free: backend.OutcomeGranted, client.Open: backend.OutcomeOpen,
	client.Yes: backend.OutcomeGranted, client.No: backend.OutcomeRefused, client.Behind: backend.OutcomeRefused,
	client.Yielded: backend.OutcomeRefused,
}

// vote says a ballot of the node in the public words. The lock is held.
func (p *peer) vote(b client.Ballot) backend.Vote {
	v := backend.Vote{Node: p.node.Name(), Outcome: outcomes[b.Said], Took: b.Took}
	switch {
	case b.Fault != nil:
		v.Outcome, v.Err = backend.OutcomeFailed, p.errorOf(b.Fault)
		switch {
		case b.Fault.Kind == client.Silent:
			v.Outcome = backend.OutcomeSilent
		case b.Fault.Out():
			v.Outcome, v.Remaining = backend.OutcomeQuarantined, b.Fault.Left
		case v.Err == errDeaf:
			v.Outcome = backend.OutcomeUnasked
		}
	case b.Holder != nil:
		return membership.WithHolder(v, b.Holder)
	case b.Said == client.Behind, b.Said == client.Yielded:
		v.Err = errWaiting
	}
	return v
}

// votes says the ballots of all nodes. With held, a node in quarantine names the holder that it
// keeps up. The lock is held.
func (b *Backend) votes(ballots []client.Ballot, held bool) []backend.Vote {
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
	case client.Fatal:
		if v.Fault.Kind == client.Denied {
			return membership.NotPermitted(v.Fault.Err)
		}
		return mismatchOf(v.Fault)
	case client.ForeignKey:
		return backend.ErrForeignKey
	case client.Gone:
		return backend.ErrLost
	case client.Held:
		if v.Kept {
			return &backend.KeptError{Owner: v.Owner, Until: time.Now().Add(v.Remaining)}
		}
		return backend.ErrHeld
	case client.Contended:
		return fmt.Errorf("%w, or others ask for it at the same time", backend.ErrHeld)
	case client.InQuarantine:
		return membership.InTheWay(votes, v.Remaining)
	case client.Late:
		return fmt.Errorf("%w in time: too little of the TTL was left", backend.ErrNoQuorum)
	}
	return backend.ErrNoQuorum
}
