package client

import (
	"slices"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// releaseGracePeriod is how long a release waits for late answers, once every node has answered or timed out.
const releaseGracePeriod = 500 * time.Millisecond

// staleKey is a key that a node may still have under an id that the attempt no longer uses.
type staleKey struct {
	node         int
	id           string
	latestExpiry Instant
	// onlyTrace is true if the node has refused the lease, and so has at most its trace.
	onlyTrace bool
}

func (k staleKey) releasedBy(msg *Message) bool { return k.node == msg.Node && k.id == msg.ID }

// mayStoreFor records that a request sent now may leave data on the node for ttl. It allows for a node
// that reads the request late.
func (n *nodeState) mayStoreFor(now Instant, ttl time.Duration) {
	n.latestExpiry = max(n.latestExpiry, now.Add(maxRoundTrip+ttl))
}

// MayRemain reports whether some node may still have a key or a place of the attempt.
func (a *Attempt) MayRemain(now Instant) bool {
	remaining := a.count(func(n *nodeState) bool {
		stored := n.key == keyPossible || n.mayHavePlace
		return stored && now < n.latestExpiry
	})
	return remaining > 0 || slices.ContainsFunc(a.staleKeys, func(k staleKey) bool { return now < k.latestExpiry && !k.onlyTrace })
}

// needsRelease reports whether the node may still have what the Release msg is to remove.
func (a *Attempt) needsRelease(now Instant, msg *Message) bool {
	n := &a.nodes[msg.Node]
	if now < n.latestExpiry {
		removesKey := msg.ID == a.id && n.key != keyAbsent
		removesPlace := msg.Leave && n.mayHavePlace && !a.inQueue
		if removesKey || removesPlace {
			return true
		}
	}
	return slices.ContainsFunc(a.staleKeys, func(k staleKey) bool { return k.releasedBy(msg) && now < k.latestExpiry })
}

// retireID prepares for a round with a new id. It remembers the nodes that have not confirmed the undo
// of the current id, so that those releases are still sent.
func (a *Attempt) retireID(now Instant) {
	a.staleKeys = slices.DeleteFunc(a.staleKeys, func(k staleKey) bool { return now >= k.latestExpiry })
	for i := range a.nodes {
		n := &a.nodes[i]
		if n.key != keyAbsent {
			a.staleKeys = append(a.staleKeys, staleKey{node: i, id: a.id, latestExpiry: n.latestExpiry, onlyTrace: n.key == keyRefused})
		}
		n.key = keyAbsent
		n.unackedSince = 0
	}
}

// releaseHandleID releases the handle's id on a node that has not handed the lease over. The old key
// would prevent that node from joining the new lease, and would remain after the release.
func (a *Attempt) releaseHandleID(now Instant, node int) {
	a.staleKeys = append(a.staleKeys, staleKey{node: node, id: a.req.HandleID, latestExpiry: now.Add(a.cfg.MaxTTL)})
	a.send(Message{Kind: protocol.Release, Node: node, ID: a.req.HandleID})
}

// sendReleases releases the current id on every node that was sent it, whatever the node answered. If
// the caller is no longer in the queue, the same message removes its place.
func (a *Attempt) sendReleases() {
	for i := range a.nodes {
		n := &a.nodes[i]
		leave := n.mayHavePlace && !a.inQueue
		if leave || n.key != keyAbsent {
			a.send(Message{Kind: protocol.Release, Node: i, ID: a.id, Leave: leave, UnackedSince: n.unackedSince})
		}
	}
}

// release releases the lease. The keys of a lost lease are released too, so that rivals need not
// wait for them and no trace remains, but no answer is awaited.
func (a *Attempt) release(now Instant) {
	switch a.phase {
	case phaseLost:
		a.setPhase(phaseDone)
		a.timerAt = 0
		for i := range a.nodes {
			a.nodes[i].mayStoreFor(now, 0) // the trace has outlasted the key
		}
		a.sendReleases()
	case phaseHolding:
		a.nextSeq(now)
		a.setPhase(phaseReleasing)
		for i := range a.nodes {
			if n := &a.nodes[i]; n.key == keyAbsent {
				n.status = statusOK
			}
		}
		a.sendReleases()
	}
}

// handleRelease handles the outcome of a Release: an undo, the removal of a place, or the release
// of the lease.
func (a *Attempt) handleRelease(now Instant, n *nodeState, ev *Event) {
	if ev.Kind == EventAnswered {
		a.recordRemoval(n, &ev.Msg)
	}
	if a.phase != phaseReleasing || ev.Msg.ID != a.id || n.status == statusOK {
		return
	}
	a.wokeWaiter = a.wokeWaiter || ev.Kind == EventAnswered && ev.Answer.Queued
	// A release is unwanted if the key is known to be gone, or must have expired.
	failed := ev.Kind == EventFailed && ev.Fault.Kind != FaultUnwanted
	// A missing key is not always a lost lease: it may have expired, or an earlier try of this
	// release may have deleted it.
	notFound := ev.Kind == EventAnswered && ev.Answer.Code != protocol.Done
	expectedKey := n.mustHaveLease(now) && now < n.validUntil && !ev.AfterFailure
	switch {
	case failed:
		n.record(now, ev)
		n.status = statusFailed
	case notFound && expectedKey:
		n.status = statusMissing
	default:
		n.status = statusOK
		n.Outcome = Outcome{Response: ResponseYes}
	}
	a.decideRelease(now)
}

// recordRemoval records that the node has carried out the Release msg.
func (a *Attempt) recordRemoval(n *nodeState, msg *Message) {
	if msg.Leave && !a.inQueue {
		n.mayHavePlace = false
	}
	if msg.ID == a.id {
		n.key = keyAbsent
	} else {
		a.staleKeys = slices.DeleteFunc(a.staleKeys, func(k staleKey) bool { return k.releasedBy(msg) })
	}
}

// decideRelease ends the release if the answers so far allow it. The lease counts as lost unless a
// quorum kept rivals out until the release started.
func (a *Attempt) decideRelease(now Instant) {
	missing := a.countStatus(statusMissing)
	heldToTheEnd := a.count(func(n *nodeState) bool { return n.status != statusMissing && n.validUntil > a.startedAt })
	switch {
	case missing > a.cfg.spare() && (a.cfg.BestEffort || a.cfg.Keys.Plain):
		a.finishRelease(EndingForgotten)
	case heldToTheEnd < a.cfg.Quorum:
		a.inspectMissing()
	case a.countStatus(statusOK)+missing >= a.cfg.Quorum:
		a.finishRelease(0)
	case a.countStatus(statusPending) == 0 && a.releaseDeadline.at == 0:
		a.releaseDeadline.at = a.releaseWaitEnd(now)
	}
}

// releaseWaitEnd is when a release stops waiting for a quorum. In a cluster it allows time for a
// failover, unless the lease expires first.
func (a *Attempt) releaseWaitEnd(now Instant) Instant {
	if !a.cfg.InCluster {
		return now.Add(releaseGracePeriod)
	}
	return max(now.Add(releaseGracePeriod), min(a.validUntil, now.Add(a.cfg.ConnectWait)))
}

// inspectMissing asks the nodes that lacked the lease whether they have restarted: see
// keepsRivalsOut. The answer to a Release does not say, because it has no trailer.
func (a *Attempt) inspectMissing() {
	for i := range a.nodes {
		n := &a.nodes[i]
		if n.status == statusMissing && !n.inquired {
			n.inquired = true
			a.request(i, protocol.Inspect)
		}
	}
}

// handleInspect handles the outcome of inspectMissing.
func (a *Attempt) handleInspect(now Instant, n *nodeState, ev *Event) {
	if a.phase != phaseReleasing {
		return
	}
	switch {
	case ev.Kind == EventFailed || !n.keepsRivalsOut(ev):
		a.writeOff(now, n)
	case a.count(func(n *nodeState) bool { return n.inquired }) > a.cfg.spare():
		// So many nodes may have served a best-effort rival, whom only a reclaim would find.
		n.reclaimsForRelease = true
		a.request(ev.Msg.Node, protocol.Reclaim)
	default:
		n.status = statusOK
		a.decideRelease(now)
	}
}

// handleLastReclaim handles the outcome of a reclaim by handleInspect. If the lease could have continued, it was held to
// the end, and only its new key remains to be released.
func (a *Attempt) handleLastReclaim(now Instant, n *nodeState, ev *Event) {
	reclaimed := ev.answeredWith(protocol.Done)
	if reclaimed {
		n.mayLackRecord = true
		a.restoreMinHold(now, ev.Msg.Node)
	}
	a.releaseReclaimed(ev.Msg.Node)
	if !reclaimed || !n.restartedSinceAck(ev) {
		a.writeOff(now, n)
		return
	}
	if a.phase != phaseReleasing || n.validUntil == 0 { // a late answer, after the node was written off
		return
	}
	n.status = statusPending
	n.earliestExpiry = 0 // the new key need not be found
	a.decideRelease(now)
}

// releaseReclaimed releases the key that a reclaim by handleInspect may have stored.
func (a *Attempt) releaseReclaimed(node int) {
	a.send(Message{Kind: protocol.Release, Node: node, ID: a.id, UnackedSince: a.nodes[node].unackedSince})
}

// writeOff stops counting a node that may have served a rival. The others may still form a quorum.
func (a *Attempt) writeOff(now Instant, n *nodeState) {
	n.validUntil = 0
	n.status = statusFailed
	if a.count(func(n *nodeState) bool { return n.validUntil > a.startedAt }) < a.cfg.Quorum {
		a.finishRelease(EndingForgotten)
		return
	}
	a.decideRelease(now)
}

// finishRelease reports the result of the release, once.
func (a *Attempt) finishRelease(how Ending) {
	if a.phase != phaseReleasing {
		return
	}
	a.setPhase(phaseDone)
	a.ending = how
	for i := range a.nodes {
		if n := &a.nodes[i]; n.reclaimsForRelease && n.status == statusMissing { // the process may exit before the answer
			a.releaseReclaimed(i)
		}
	}
	a.emit(EffectReleased)
}
