package client

import "example.com/redlock/internal/redis/protocol"

// unexplained reports whether the node has refused a frame, and its undo has yet to say for whom.
func (l *nodeState) unexplained() bool {
	return l.status == statusPending && l.key == keyRefused && l.Response == ResponseNo && l.Holder == nil
}

// inquire notes whether a node has more to say of a lost round. The undo tells who has the
// name. A node that got no frame is asked. So is one in quarantine, if the caller does not wait
// for holders: it keeps up the leases that it has.
func (a *Attempt) inquire(node int) {
	l := &a.nodes[node]
	takeover := a.req.FormerID != ""
	switch {
	case l.keptForUnknown():
		a.look(node, protocol.Recall)
	case l.Fault.SitsOut() && a.req.NoWait && !takeover, l.Fault == nil && l.Response == ResponseNone && l.askedToCount == 0:
		a.look(node, protocol.Probe)
	case l.Fault != nil, l.status == statusOK:
	case l.Response == ResponseNone, l.key != keyAbsent && !takeover:
		l.status = statusPending
	}
}

// look asks a node, once for a lost round, who has the name.
func (a *Attempt) look(node int, k protocol.Kind) {
	l := &a.nodes[node]
	l.status = statusPending
	if !l.inspected {
		l.inspected = true
		a.ask(node, k)
	}
}

// keptForUnknown reports whether the node keeps the name, and has yet to say for whom and how long.
func (l *nodeState) keptForUnknown() bool { return l.Holder != nil && *l.Holder == keeper }

// explained takes in what an undo or a look says of a lost round.
func (a *Attempt) explained(now Instant, l *nodeState, ev *Event) {
	if ev.Msg.Seq != a.seq || a.validUntil != 0 || ev.Msg.ID != a.id || a.phase == phaseVoting {
		return
	}
	switch {
	case l.keptForUnknown() && ev.Msg.Kind != protocol.Recall:
		return // the undo has only found our own key
	case ev.Kind == EventFailed:
		if l.Response == ResponseNone && l.Fault == nil {
			l.note(now, ev)
		}
	case l.Fault != nil:
		if code := ev.Answer.Code; l.Fault.SitsOut() && (code == protocol.Held || code == protocol.Broken) {
			l.Holder = new(*ev.Answer)
		}
	case ev.Answer.Code == protocol.Waiting && a.req.FormerID == "":
		l.Response = ResponseBehind
	case l.Response == ResponseNone && (!ev.Answer.Code.Taken() || a.req.FormerID != ""):
		l.Response = ResponseFree
	case ev.Msg.Kind == protocol.Recall:
		l.note(now, ev)
	case l.held:
	case ev.Answer.Code.Taken():
		l.Response, l.Holder = ResponseNo, new(*ev.Answer)
	case ev.Answer.Line:
		l.Response = ResponseBehind
	}
	if a.phase == phaseJudging && l.status == statusPending {
		l.status = statusFailed
		a.judge(now)
	}
}

// heardEnough reports whether further answers would not change the verdict of a lost round.
func (a *Attempt) heardEnough() bool {
	open, quorum, t := a.parts(statusPending), a.cfg.Quorum, a.tally()
	unknown, answered := a.count((*nodeState).keptForUnknown), a.count((*nodeState).answered)
	switch reason := t.reason(a.cfg); {
	case a.unanswered == 0, open == 0 && reason != ReasonUndecided, reason.final():
		return true
	case reason == ReasonUndecided, t.endless > 0: // more keys without an end would be final
		return false
	case unknown > 0 && t.against-unknown < quorum: // the caller is to hear until when the name is kept
		return false
	case t.against < quorum && a.count((*nodeState).unexplained) > 0: // an undo may still name the holder
		return false
	case a.probing && a.looksFree(open):
		return false
	}
	held, outage := t.against >= quorum, answered+open < quorum
	neither := answered >= quorum && t.against+open < quorum
	return held || outage || neither
}

// looksFree reports whether a round could be won, if so many more nodes are free than have said so.
func (a *Attempt) looksFree(more int) bool {
	free := more + a.count(func(l *nodeState) bool { return l.Response == ResponseFree })
	kept := a.count(func(l *nodeState) bool { return l.Response == ResponseNo && l.Holder.Holder == protocol.KeptHolder })
	return free > a.cfg.spare() && free+kept >= a.cfg.Quorum
}

// answered reports whether the node is no part of an outage.
func (l *nodeState) answered() bool {
	return l.Response != ResponseNone || l.Fault.SitsOut() && l.Fault.Kind != FaultStuck
}
