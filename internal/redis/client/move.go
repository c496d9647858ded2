package client

import "example.com/redlock/internal/redis/protocol"

// move gives up ownership of the lease without releasing it, so that a takeover can continue it. An extension in
// flight must not race with the next owner, so finishIfIdle waits for it. The lease can still be lost meanwhile.
func (a *Attempt) move(now Instant) {
	if a.phase != phaseHolding {
		return
	}
	a.setPhase(phaseMoving)
	a.timerAt = 0
	a.removePlace()
	for i := range a.nodes {
		a.joinIfRefused(i)
	}
	a.sendReclaims(now) // abandons those that wait for the answers of a renewal
}

// joinIfRefused copies a lease that is being handed over to a node that refused it. This is the last
// chance: a handle is never renewed, and its next owner cannot ask nodes to join, because it does not
// know whether the lease is still valid.
func (a *Attempt) joinIfRefused(node int) {
	n := &a.nodes[node]
	if n.Response == ResponseNo && !n.held && !a.tampered {
		a.request(node, protocol.Join)
	}
}
