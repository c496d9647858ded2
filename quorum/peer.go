package quorum

import (
	"errors"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
)

// peer is one node as the backend sees it.
type peer struct {
	*membership.Member
	node    Node // Member.Node, with what only locks need
	backend *Backend
	// flight is about to be written. It belongs to the writer.
	flight *client.Batch

	// The backend's lock guards what follows.
	link *client.Link
	greeting
	// quarantine is set while the node does not vote, because it may have forgotten what it
	// granted. watcher runs while that lasts.
	quarantine *membership.Quarantine
	watcher    *time.Timer
	// reading is the last of the node's clock, and move how that moved last.
	reading lastReading
	move    move
	// unsure tells that a survey has left its clock in doubt. The node then only extends leases.
	unsure bool
	// deafErr is why its wakes are not heard, nil if they are or that is not known.
	deafErr error
}

// unavailable returns why, by the last greeting, a guarded operation has no chance.
func (p *peer) unavailable(k protocol.Kind) error {
	pausing := p.backend.now < p.greetAfter
	switch {
	case p.link.Ready() && p.quarantine != nil && !k.InQuarantine(p.quarantine.Extends):
		return p.whyOut()
	case p.link.Ready() && p.unsure && k != protocol.Extend:
		return errUndecided
	case p.refusal != nil:
		// A mismatch stands until the node has taken it back: the others would grant before.
		if refusal := p.backend.roster.Reassess(p.refusal); pausing || errors.Is(refusal, backend.ErrMismatch) {
			return refusal
		}
	case pausing:
		return p.lastErr
	}
	return nil
}

// tell reports something about the node.
func (p *peer) tell(e backend.Event) {
	e.Node = p.node.Name()
	p.backend.report.Event(e)
}
