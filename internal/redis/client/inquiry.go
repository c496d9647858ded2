package client

import "example.com/redlock/internal/redis/protocol"

// The answer to a refused frame does not say who holds the lock. After a lost round, the attempt
// therefore learns the holder from the answers to its undo, and probes the nodes that got no frame. This
// step is the inquiry. During it, statusPending means that another answer is expected from the node.

// awaitsHolder reports whether the node refused the frame, and its undo has yet to name the holder.
func (n *nodeState) awaitsHolder() bool {
	return n.status == statusPending && n.key == keyRefused && n.Response == ResponseNo && n.Holder == nil
}

// awaitsMinHoldRecord reports whether the node has a minimum hold whose owner and expiry are still unknown.
func (n *nodeState) awaitsMinHoldRecord() bool { return n.Holder != nil && *n.Holder == unknownMinHold }

// reachable reports whether the node has answered, or will vote again after a while. Such a node does
// not count toward an outage.
func (n *nodeState) reachable() bool {
	votesLater := n.Fault.TemporarilyExcluded() && n.Fault.Kind != FaultStuck
	return n.Response != ResponseNone || votesLater
}

// inquire marks a node as pending if more can be learned from it about a lost round. It sends a request
// unless an outstanding answer will provide that information.
func (a *Attempt) inquire(node int) {
	n := &a.nodes[node]
	takeover := a.req.isTakeover()
	// A node in quarantine still has its leases, and a NoWait caller needs to know whether the lock is held.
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

// inquireOnce asks a node who holds the lock, unless it was asked about this round before.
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
		if ans.Code.Ours() && n.Fault.TemporarilyExcluded() {
			n.Holder = new(*ans)
		}
		return
	}
	// A takeover expects the lock to be held by the lease that it continues.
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
	case unknownHolds > 0 && t.against-unknownHolds < quorum: // the caller must learn when the minimum hold ends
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

// looksFree reports whether the probes suggest that a round could be won, assuming that pending more
// nodes turn out to be free. A node with a minimum hold still votes, but enough voters must have none.
func (a *Attempt) looksFree(pending int) bool {
	free := pending + a.count(func(n *nodeState) bool { return n.Response == ResponseFree })
	kept := a.count(func(n *nodeState) bool { return n.Response == ResponseNo && n.Holder.Holder == protocol.KeptHolder })
	return free > a.cfg.spare() && free+kept >= a.cfg.Quorum
}
