package client

import "example.com/redlock/internal/redis/protocol"

// This file is the Redlock algorithm. A round is one pass through its five steps:
//
//  1. Note the time: Machine.startBatch (batch.go) does so for each node, just before sending.
//  2. Ask all nodes at once to SET the key NX, with a random id and an expiry: startRound. The
//     commands are written by Encoder.frames (internal/redis/redisnode/internal/codec/frames.go).
//  3. Win only if a majority has granted the lock, and enough of the TTL is left: decideRound.
//  4. Compute the validity, which is the TTL minus the elapsed time and a margin for clock drift:
//     ack does so for each node, and quorumValidity for the majority (both in validity.go).
//  5. If the round is lost, release the key on every node that may have it: undoRound.
//
// testdata/round_won_at_once.txt shows a whole round, and docs/protocol.md explains what we add to
// these steps, such as fencing tokens and the queue.

// begin requests the first round. If others are known to wait, that round would be lost, so the caller
// enters the queue instead. A reader skips the rejoin shortcut (see handover.go), because its request
// takes no vote from a waiter, and it may be able to share the lock immediately.
func (a *Attempt) begin(now Instant, ev *Event) {
	switch {
	case ev.LocalWaiters && a.canUseQueue(now):
		a.enterQueue(now)
	case ev.HandedOver && a.canUseQueue(now) && a.req.Mode == protocol.Exclusive:
		a.rejoining = true
		a.enterQueue(now)
	default:
		a.requestRound()
	}
}

// requestRound asks the Machine for an EventStartRound.
func (a *Attempt) requestRound() {
	a.setPhase(phaseReady)
	a.emit(EffectReady)
}

// handleStartRound starts the round, unless a queue has formed in the process since EventBegin.
func (a *Attempt) handleStartRound(now Instant, ev *Event) {
	a.cannotSubscribe = ev.CannotSubscribe
	untried := a.seq == 0 && a.place == ""
	if untried && ev.LocalWaiters && a.canUseQueue(now) {
		a.enterQueue(now)
	} else {
		a.startRound(now, ev.Blocked, ev.Contested)
	}
}

// startRound sends a frame to every node that may vote, if those can make a quorum.
//
// A frame occupies the key for a round trip even if the round cannot be won. Callers that poll would
// therefore block the first waiter, and prevent a holder from joining more nodes. To avoid that, they
// probe a contested lock first, in a round that sends no frames and goes straight to the inquiry.
func (a *Attempt) startRound(now Instant, blocked []*Fault, contested bool) {
	if a.phase != phaseReady {
		return
	}
	a.rememberHolder()
	// An id that was undone is never used again: a late undo would delete a later grant. A takeover
	// undoes nothing, and keeps its id for the nodes that have already handed the lease over.
	if a.seq > 0 && !a.req.isTakeover() {
		a.retireID(now)
		a.id = a.freshID()
	}
	a.nextSeq(now)
	a.setPhase(phaseVoting)
	a.token = 0
	a.byClock = false
	for i := range a.nodes {
		n := &a.nodes[i]
		*n = nodeState{key: n.key, unackedSince: n.unackedSince, latestExpiry: n.latestExpiry, nodeQueueState: n.nodeQueueState}
		n.Fault = blocked[i]
		if n.Fault != nil {
			n.status = statusFailed
		}
	}
	a.probing = contested && !a.probing && a.polls(now)
	if a.probing || a.cannotWin() {
		a.loseRound(now)
		return
	}
	if a.early {
		a.enterAll(now) // the answers say whether it is the caller's turn
	}
	for i := range a.nodes {
		if a.nodes[i].status == statusPending {
			a.request(i, a.frameKind())
		}
	}
}

// frameKind is the operation that a round sends.
func (a *Attempt) frameKind() protocol.Kind {
	if a.req.isTakeover() {
		return protocol.Replace
	}
	return protocol.Acquire
}

// handleVote handles the outcome of a frame.
func (a *Attempt) handleVote(now Instant, n *nodeState, ev *Event) {
	if ev.Msg.ID != a.id {
		return
	}
	n.updateKey(ev)
	granted := ev.answeredWith(protocol.Granted)
	roundLost := a.phase != phaseVoting && !a.hasWon()
	if granted && ev.AfterFailure && roundLost {
		return // the round was lost without this grant, so the verdict keeps the node's timeout
	}
	current := ev.Msg.Seq == a.seq
	if current {
		n.record(now, ev)
	}
	switch {
	case a.hasWon():
		a.handleLateVote(now, n, ev)
	case a.phase == phaseDone && a.req.isTakeover() && ev.Kind == EventAnswered:
		n.record(now, ev)
		a.releaseIfGone()
	case current && a.phase == phaseVoting:
		a.countVote(n, ev)
		a.decideRound(now)
	case current && a.phase == phaseJudging:
		a.countVote(n, ev)
		a.inquire(ev.Msg.Node)
		a.judge(now)
	}
}

// updateKey records that the node has no key of ours, if the outcome of an Acquire proves it.
func (n *nodeState) updateKey(ev *Event) {
	mayHaveJoined := n.newestSent != 0
	if n.key != keyPossible || ev.Msg.Kind != protocol.Acquire || mayHaveJoined {
		return
	}
	switch {
	case ev.Kind == EventFailed && ev.Sent == 0:
		n.key = keyAbsent
	case ev.answeredWith(protocol.Refused):
		n.key = keyRefused
	}
}

// countVote counts a grant as a vote, unless it would let the caller jump the node's queue.
func (a *Attempt) countVote(n *nodeState, ev *Event) {
	n.status = statusFailed
	if ev.Kind == EventFailed {
		return
	}
	a.highest = max(a.highest, ev.Highest)
	granted := ev.Answer.Code == protocol.Granted
	jumpsQueue := ev.Answer.Queued && !a.mayPassQueue(n)
	switch {
	case !granted && ev.Answer.Queued && a.req.Mode == protocol.Shared:
		n.Response = ResponseBehind
	case granted && !jumpsQueue:
		n.status = statusOK
		n.kept = ev.Answer.Kept
		if ev.Answer.Traced {
			n.traced = tracesFound
		}
		n.highestBefore = ev.Highest
		n.counted = n.sentToken
		a.byClock = a.byClock || ev.ByClock
		a.ack(n, ev)
	case n.Response == ResponseYes:
		n.Response = ResponseYielded
	}
}

// handleLateVote handles the outcome of a frame after the round was won. A round is won at a
// quorum, so the slower nodes answer here, perhaps even after the lease has ended.
func (a *Attempt) handleLateVote(now Instant, n *nodeState, ev *Event) {
	granted := ev.answeredWith(protocol.Granted)
	// The node now counts for the lease, unless it has already answered a newer request. If it has found an earlier
	// trace, it counts once an extension has stored ours.
	if granted && !ev.Answer.Traced && a.hasLease() && ev.Sent >= n.newestSent {
		a.ack(n, ev)
		a.advanceValidity()
	}
	// A node that has not handed the lease over may still have the id of the handle. If this message has
	// failed before, that id was released then.
	if !granted && !ev.AfterFailure && a.req.isTakeover() {
		a.releaseHandleID(now, ev.Msg.Node)
	}
	// When move ran, it was not yet known whether this node would refuse.
	if a.phase == phaseMoving {
		a.joinIfRefused(ev.Msg.Node)
	}
}

// decideRound wins or loses an open round if the answers so far allow it. If only the token lacks
// witnesses, or voters have traces to check, it raises the token.
func (a *Attempt) decideRound(now Instant) {
	a.dropShortVotes(now)
	if a.cannotWin() {
		a.loseRound(now)
		return
	}
	if a.countStatus(statusOK) < a.cfg.Quorum || !a.minHoldRuledOut((*nodeState).votes) {
		return // pending nodes can still change that
	}
	if a.count(a.isWitness) < a.cfg.Quorum || !a.minHoldRuledOut((*nodeState).votesWithoutTraces) {
		a.raise()
		return
	}
	a.win(now)
}

// cannotWin reports whether the round is lost whatever the pending nodes answer. A single node with a
// different configuration is enough, because that configuration's quorums need not overlap with ours.
func (a *Attempt) cannotWin() bool {
	possibleWithoutHold := a.count(func(n *nodeState) bool { return n.status != statusFailed && !n.kept })
	mismatched := a.count(func(n *nodeState) bool { return n.Fault.is(FaultMismatch) })
	return a.countStatus(statusFailed) > a.cfg.spare() || possibleWithoutHold <= a.cfg.spare() || mismatched > 0
}

func (n *nodeState) votes() bool { return n.status == statusOK }

func (n *nodeState) votesWithoutTraces() bool { return n.votes() && n.traced == tracesCleared }

// minHoldRuledOut reports whether so many of the given voters have no minimum hold that no quorum can have one.
func (a *Attempt) minHoldRuledOut(isVoter func(*nodeState) bool) bool {
	withoutHold := a.count(func(n *nodeState) bool { return isVoter(n) && !n.kept })
	return withoutHold > a.cfg.spare()
}

// dropShortVotes discards the votes that have less than MinValidity left. The validity, the token and
// minHoldRuledOut are then based on the same nodes, none of which can have voted for a rival since.
func (a *Attempt) dropShortVotes(now Instant) {
	for i := range a.nodes {
		n := &a.nodes[i]
		if n.status == statusOK && n.validUntil.Sub(now) < a.req.MinValidity {
			n.Outcome = Outcome{Fault: &Fault{Kind: FaultExpired}, Took: n.Took}
			n.dropVote()
		}
	}
}

// dropVote stops counting a node that had voted.
func (n *nodeState) dropVote() {
	n.status = statusFailed
	n.forgetLease()
}

// win turns the round into a lease.
func (a *Attempt) win(now Instant) {
	a.setPhase(phaseHolding)
	for i := range a.nodes {
		if n := &a.nodes[i]; n.traced != tracesCleared { // a Raise in flight may still replace our key there
			n.forgetLease()
		}
	}
	a.validUntil = a.quorumValidity()
	a.lastVerdict = nil
	a.scheduleRenewal()
	a.emit(EffectWon)
	a.winInQueue(now)
	for i := range a.nodes {
		if a.req.isTakeover() && a.nodes[i].status == statusFailed {
			a.releaseHandleID(now, i)
		}
	}
}

// loseRound undoes the round. Outside the queue it also finds out why the round was lost.
func (a *Attempt) loseRound(now Instant) {
	rejoined := a.rejoining
	a.rejoining = false
	a.early = false
	a.undoRound()
	if a.inQueue {
		a.loseInQueue(now)
		if rejoined && a.req.Watched && a.inQueue { // a rejoining caller has not yet been told that it waits
			a.emit(EffectWaiting)
		}
		return
	}
	a.setPhase(phaseJudging)
	for i := range a.nodes {
		a.inquire(i)
	}
	a.judge(now)
}

// undoRound releases what the round has acquired. A takeover releases nothing, because the owner of the
// handle relies on the lock until the handle's validity ends.
func (a *Attempt) undoRound() {
	if !a.req.isTakeover() {
		a.sendReleases()
	}
}
