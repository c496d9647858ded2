package client

import (
	"slices"
)

// Ending says why a lease was lost, or its release went wrong.
type Ending uint8

// The endings. Zero is none.
const (
	// EndingForgotten: fewer nodes than a quorum still had it.
	EndingForgotten Ending = 1 + iota
	// EndingExpired: its validity has.
	EndingExpired
	// EndingBroken: so many nodes refuse that a quorum can never be extended again. The holder learns
	// of it while its validity lasts.
	EndingBroken
	// EndingUnconfirmed: fewer nodes than a quorum have confirmed the release.
	EndingUnconfirmed
)

// Ending returns why the lease was lost, or its release went wrong, or zero.
func (a *Attempt) Ending() Ending { return a.ending }

// ValidUntil is the end of the validity. It is zero until a round is won.
func (a *Attempt) ValidUntil() Instant { return a.validUntil }

// lasts reports whether the lease has neither ended nor been given back or moved out.
func (a *Attempt) lasts() bool { return a.phase == phaseHolding || a.phase == phaseMoving }

// ack notes that a node has granted or extended the lease. Its time counts from the send, as
// in Gray and Cheriton, "Leases" (1989): the node starts later, so the holder's term ends first.
func (a *Attempt) ack(l *nodeState, ev *Event) {
	expires := ev.Sent.Add(ev.Lasts)
	l.held, l.restart, l.earliestExpiry = true, ev.Restart, max(l.earliestExpiry, expires)
	l.validUntil = max(l.validUntil, expires.Add(-a.cfg.Drift.Margin(a.req.TTL)))
}

// validity is until when a quorum has the lease, or zero.
func (a *Attempt) validity() Instant {
	ends := make([]Instant, 0, 16)
	for i := range a.nodes {
		ends = append(ends, a.nodes[i].validUntil)
	}
	slices.Sort(ends)
	return ends[a.cfg.spare()]
}

// prolong moves the end of a lease that lasts to what the nodes have acknowledged.
func (a *Attempt) prolong() { a.validUntil = max(a.validUntil, a.validity()) }

// forget notes that the node does not have the lease, or may not.
func (l *nodeState) forget() { l.held, l.broken, l.validUntil, l.earliestExpiry = false, false, 0, 0 }

// owed reports whether the node must still have the lease: it cannot have ended by itself.
func (l *nodeState) owed(now Instant) bool { return l.held && now < l.earliestExpiry }

// vanish has the validity fall back to what the other nodes give: this one may vote for a rival.
func (a *Attempt) vanish(now Instant, l *nodeState) {
	l.forget()
	a.validUntil = max(a.validity(), 1) // zero would say that it was never held
	a.checkEnd(now)
}

// distrust takes in that what a node has granted may have ended.
func (a *Attempt) distrust(now Instant, node int) {
	switch l := &a.nodes[node]; {
	case a.lasts():
		a.vanish(now, l)
	case a.phase == phaseVoting && l.status == statusOK:
		l.status, l.Outcome = statusFailed, Outcome{Fault: &Fault{Kind: FaultClockMoved, Left: a.cfg.MaxTTL}}
		l.forget()
		a.decideRound(now)
	}
}

// checkEnd ends the lease if its validity has passed.
func (a *Attempt) checkEnd(now Instant) {
	switch {
	case !a.lasts() || now < a.validUntil:
	case a.validity() == 0:
		a.lose(EndingForgotten)
	default:
		a.lose(EndingExpired)
	}
}

// lose ends the lease for good. Nothing is released: the holder may still be acting.
func (a *Attempt) lose(why Ending) {
	a.phase, a.ending, a.timerAt = phaseLost, why, 0
	a.tell(EffectLost)
	a.leaveLine()
}
