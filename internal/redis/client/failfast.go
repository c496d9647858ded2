package client

// With Config.FailFast a caller gives up as soon as it is known that too few nodes can vote. One lost
// round does not show that: a connection may still be opening, or one answer may have been late.

// failFastTimeout is how long a FailFast caller keeps trying while it is unknown whether a quorum can vote.
const failFastTimeout = maxRoundTrip

// countsAsOutage reports whether a round that was lost for this reason begins or continues an outage.
func (a *Attempt) countsAsOutage(r Reason) bool {
	return r.noQuorum() || (r == ReasonQuarantine && a.cfg.FailFast)
}

// failsFast reports whether FailFast ends the wait after a round that was lost in an outage.
func (a *Attempt) failsFast(now Instant) bool {
	if !a.cfg.FailFast {
		return false
	}
	// The first round may only have found a broken connection to a healthy node.
	repeated := a.outageSince < a.startedAt
	limit := failFastTimeout
	if a.count(func(n *nodeState) bool { return n.Fault.is(FaultPaused) }) > 0 {
		limit += sentinelLossPause
	}
	return repeated && (a.quorumUnavailable() || now.Sub(a.outageSince) >= limit)
}

// quorumUnavailable reports whether the nodes' last outcomes show that too few of them can vote.
func (a *Attempt) quorumUnavailable() bool {
	return a.count(func(n *nodeState) bool { return n.Fault != nil && !n.Fault.isTransient() }) > a.cfg.spare()
}

// isTransient reports whether the fault may already be gone in the next round.
func (f *Fault) isTransient() bool {
	switch f.Kind {
	case FaultTimeout, FaultStalled, FaultStale, FaultExpired, FaultUnwanted, FaultNotSubscribed:
		return true // the node may only be slow
	case FaultChanged, FaultRolledBack, FaultClockMoved:
		return true // a hello or a check of the clocks is about to decide
	case FaultQuarantined:
		return f.Left == 0 // the quarantine is over, and only has to be lifted
	case FaultPaused:
		// Without an outage just before, the node may have been healthy for hours, and only this call has
		// found out that the connection had ended.
		return !f.AfterOutage || f.Left <= reconnectPause
	}
	return false
}

// Stalled reports whether tasks have waited for the node for DefaultTimeout or longer.
func (l *Link) Stalled(now Instant) bool {
	return l.stalledSince != 0 && now.Sub(l.stalledSince) >= DefaultTimeout
}
