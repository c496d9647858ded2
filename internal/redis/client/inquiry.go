package client

import "example.com/redlock/internal/redis/protocol"

// A refused frame does not say who holds the name. So after a lost round the attempt collects that
// from the answers to its undo, and asks the nodes that got no frame. This is the inquiry. During
// it, statusPending means that a node has more to say.

// awaitsHolder reports whether the node refused the frame, and its undo has yet to name the holder.
func (n *nodeState) awaitsHolder() bool {
	return n.status == statusPending && n.key == keyRefused && n.Response == ResponseNo && n.Holder == nil
}

// awaitsMinHoldRecord reports whether the node keeps the name, and has yet to say for whom and how long.
func (n *nodeState) awaitsMinHoldRecord() bool { return n.Holder != nil && *n.Holder == unknownMinHold }

// reachable reports whether the node has answered, or will vote again in time. Such a node is no
// part of an outage.
func (n *nodeState) reachable() bool {
	votesLater := n.Fault.TemporarilyExcluded() && n.Fault.Kind != FaultStuck
	return n.Response != ResponseNone || votesLater
}

// inquire marks a node as pending if it has more to say about a lost round, and asks it if no
// other answer will tell.
func (a *Attempt) inquire(node int) {
	n := &a.nodes[node]
	takeover := a.req.isTakeover()
	// A node in quarantine still has its leases. A caller that does not wait wants to know of them.
	mayKnowHolder := n.Fault.TemporarilyExcluded() && a.req.NoWait && !takeover
	gotNoFrame := n.Fault == nil && n.Response == ResponseNone && !n.frameWritten()
	switch {
	case n.awaitsMinHoldRecord():
		a.inquireOnce(node, protocol.Recall)
	case mayKnowHolder, gotNoFrame:
		a.inquireOnce(node, protocol.Probe)
	case n.Fault == nil && n.status != statusOK:
		undoSent := n.key != keyAbsent && !takeover
		if n.Response == ResponseNone || undoSent {
			n.status = statusPending
		}
	}
}

// inquireOnce asks a node who holds the name, unless it was asked about this round before.
func (a *Attempt) inquireOnce(node int, k protocol.Kind) {
	n := &a.nodes[node]
	n.status = statusPending
	if !n.inquired {
		n.inquired = true
		a.request(node, k)
	}
}

// handleInquiry handles the outcome of an undo, a Probe or a Recall after a lost round.
func (a *Attempt) handleInquiry(now Instant, n *nodeState, ev *Event) {
	aboutThisRound := ev.Msg.Seq == a.seq && ev.Msg.ID == a.id
	if !aboutThisRound || a.hasWon() || a.phase == phaseVoting {
		return
	}
	if n.awaitsMinHoldRecord() && ev.Msg.Kind != protocol.Recall {
		return // the undo has only found our own key
	}
	if ev.Kind == EventAnswered {
		a.recordHolder(now, n, ev)
	} else if n.Response == ResponseNone && n.Fault == nil {
		n.record(now, ev)
	}
	if a.phase == phaseJudging && n.status == statusPending {
		n.status = statusFailed
		a.judge(now)
	}
}

// recordHolder adds an answer of the inquiry to what the node said in the round.
func (a *Attempt) recordHolder(now Instant, n *nodeState, ev *Event) {
	ans := ev.Answer
	if n.Fault != nil { // the node has no vote, so it keeps its fault
		hasLease := ans.Code == protocol.Held || ans.Code == protocol.Broken
		if hasLease && n.Fault.TemporarilyExcluded() {
			n.Holder = new(*ans)
		}
		return
	}
	// A takeover expects the name to be taken: by the lease that it continues.
	noObstacle := !ans.Code.Taken() || a.req.isTakeover()
	switch {
	case ans.Code == protocol.Waiting && !a.req.isTakeover():
		n.Response = ResponseBehind
	case n.Response == ResponseNone && noObstacle:
		n.Response = ResponseFree
	case ev.Msg.Kind == protocol.Recall:
		n.record(now, ev)
	case !n.held && ans.Code.Taken():
		n.Response = ResponseNo
		n.Holder = new(*ans)
	case !n.held && ans.Queued:
		n.Response = ResponseBehind
	}
}

// inquiryComplete reports whether further answers would not change the verdict of a lost round.
func (a *Attempt) inquiryComplete() bool {
	quorum := a.cfg.Quorum
	pending := a.countStatus(statusPending)
	t := a.tally()
	reason := t.reason(a.cfg)
	unknownHolds := a.count((*nodeState).awaitsMinHoldRecord)
	switch {
	case a.unanswered == 0, reason.final():
		return true
	case reason == ReasonUndecided:
		return false
	case pending == 0:
		return true
	case t.permanent > 0: // more keys without an expiry would make the verdict final
		return false
	case unknownHolds > 0 && t.against-unknownHolds < quorum: // the caller must learn how long the name is kept
		return false
	case t.against < quorum && a.count((*nodeState).awaitsHolder) > 0: // an undo may still name the holder
		return false
	case a.probing && a.looksFree(pending):
		return false
	}
	reachable := a.count((*nodeState).reachable)
	surelyHeld := t.against >= quorum
	surelyOutage := reachable+pending < quorum
	surelyNeither := reachable >= quorum && t.against+pending < quorum
	return surelyHeld || surelyOutage || surelyNeither
}

// looksFree reports whether a round could be won by the probes' answers, if so many pending nodes
// turn out to be free as well. A node that keeps the name still votes, but too many must not.
func (a *Attempt) looksFree(pending int) bool {
	free := pending + a.count(func(n *nodeState) bool { return n.Response == ResponseFree })
	kept := a.count(func(n *nodeState) bool { return n.Response == ResponseNo && n.Holder.Holder == protocol.KeptHolder })
	return free > a.cfg.spare() && free+kept >= a.cfg.Quorum
}
