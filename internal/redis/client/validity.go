package client

import "slices"

// Ending says why a lease was lost, or why its release went wrong.
type Ending uint8

// The endings. Zero means that nothing went wrong.
const (
	// EndingForgotten means that fewer nodes than a quorum still had the lease.
	EndingForgotten Ending = 1 + iota
	// EndingExpired means that its validity has passed.
	EndingExpired
	// EndingBroken means that so many nodes refuse to extend it that no renewal can succeed. The
	// holder learns this while its validity lasts.
	EndingBroken
	// EndingUnconfirmed means that fewer nodes than a quorum have confirmed the release.
	EndingUnconfirmed
)

// Ending returns why the lease was lost, or why its release went wrong, or zero.
func (a *Attempt) Ending() Ending { return a.ending }

// ValidUntil is the end of the validity. It is zero until a round is won.
func (a *Attempt) ValidUntil() Instant { return a.validUntil }

// ack records that a node has granted or extended the lease. The time counts from the send, as
// in Gray and Cheriton, "Leases" (1989): the node starts later, so the holder's term ends first.
func (a *Attempt) ack(n *nodeState, ev *Event) {
	expires := ev.Sent.Add(ev.Lasts)
	n.held = true
	n.restart = ev.Restart
	n.ackSent = ev.Sent
	n.ackReconnects = ev.Reconnects
	n.reclaim = reclaimNone
	n.earliestExpiry = max(n.earliestExpiry, expires)
	n.validUntil = max(n.validUntil, expires.Add(-a.cfg.Drift.Margin(a.req.TTL)))
}

// quorumValidity is the time until which a quorum of nodes has the lease, or zero.
func (a *Attempt) quorumValidity() Instant {
	ends := make([]Instant, 0, 16)
	for i := range a.nodes {
		ends = append(ends, a.nodes[i].validUntil)
	}
	slices.Sort(ends)
	return ends[a.cfg.spare()]
}

// advanceValidity moves the end of the lease forward to what a quorum has acknowledged.
func (a *Attempt) advanceValidity() { a.validUntil = max(a.validUntil, a.quorumValidity()) }

// forgetLease records that the node does not have the lease, or may not have it.
func (n *nodeState) forgetLease() {
	n.held = false
	n.broken = false
	n.reclaim = reclaimNone
	n.validUntil = 0
	n.earliestExpiry = 0
}

// mustHaveLease reports whether the node has acknowledged the lease, and its key cannot have expired yet.
func (n *nodeState) mustHaveLease(now Instant) bool { return n.held && now < n.earliestExpiry }

// stopRelyingOn recomputes the validity without n, because n may now vote for a rival. This can end the lease.
func (a *Attempt) stopRelyingOn(now Instant, n *nodeState) {
	n.forgetLease()
	a.validUntil = max(a.quorumValidity(), 1) // zero would mean that no round was won
	a.checkValidity(now)
}

// distrust handles a node whose keys may have expired early. It no longer counts for the lease, or
// for the open round.
func (a *Attempt) distrust(now Instant, node int) {
	switch n := &a.nodes[node]; {
	case a.hasLease():
		a.stopRelyingOn(now, n)
	case a.phase == phaseVoting && n.status == statusOK:
		n.Outcome = Outcome{Fault: &Fault{Kind: FaultClockMoved, Left: a.cfg.MaxTTL}}
		n.dropVote()
		a.decideRound(now)
	}
}

// checkValidity ends the lease if its validity has passed.
func (a *Attempt) checkValidity(now Instant) {
	if !a.hasLease() || now < a.validUntil {
		return
	}
	if a.quorumValidity() == 0 {
		a.loseLease(EndingForgotten)
	} else {
		a.loseLease(EndingExpired)
	}
}

// loseLease ends the lease permanently. It releases no key, because the holder may still be using the resource.
func (a *Attempt) loseLease(why Ending) {
	a.setPhase(phaseLost)
	a.ending = why
	a.timerAt = 0
	a.emit(EffectLost)
	a.removePlace()
}
