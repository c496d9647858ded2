package client

import "example.com/redlock/internal/redis/protocol"

// beginRound sends a frame to every node that may vote, if those can be a quorum.
//
// A frame takes the key for a round trip even if the round cannot be won. Callers that try again
// and again would so keep the first in line from its turn, and a holder from joining. So they
// probe a contested name first.
func (a *Attempt) beginRound(now Instant, bars []*Fault, contested bool) {
	if a.phase != phaseReady {
		return
	}
	// An id that was undone is dead: a late undo would hit what it is granted later. A takeover
	// undoes nothing, and keeps its id for the nodes that have handed the lease over.
	if a.seq > 0 && a.req.FormerID == "" {
		a.retire(now)
		a.id = a.freshID()
	}
	a.beginTurn(now)
	a.phase, a.token, a.byClock = phaseVoting, 0, false
	for i := range a.nodes {
		l := &a.nodes[i]
		*l = nodeState{key: l.key, unackedSince: l.unackedSince, latestExpiry: l.latestExpiry, nodeLineState: l.nodeLineState}
		if l.Fault = bars[i]; l.Fault != nil {
			l.status = statusFailed
		}
	}
	a.probing = contested && !a.probing && a.polls(now)
	if a.probing || a.hopeless() {
		a.loseRound(now)
		return
	}
	for i := range a.nodes {
		if a.nodes[i].status == statusPending {
			a.ask(i, a.frame())
		}
	}
}

// frame is what a round asks for.
func (a *Attempt) frame() protocol.Kind {
	if a.req.FormerID != "" {
		return protocol.Replace
	}
	return protocol.Acquire
}

// voted takes in the outcome of a frame.
func (a *Attempt) voted(now Instant, l *nodeState, ev *Event) {
	if ev.Msg.ID != a.id {
		return
	}
	granted := ev.Kind == EventAnswered && ev.Answer.Code == protocol.Granted
	l.noteKey(ev)
	if granted && ev.AfterFailure && a.phase != phaseVoting && a.validUntil == 0 {
		return // the round was lost without it, so the node stays silent in the verdict
	}
	if ev.Msg.Seq == a.seq {
		l.note(now, ev)
	}
	switch {
	case a.validUntil != 0:
		a.votedLate(now, l, ev, granted)
	case a.phase == phaseDone && a.req.FormerID != "" && ev.Kind == EventAnswered:
		l.note(now, ev)
		if a.reason() == ReasonGone { // the caller is gone, and the lease turns out to be lost
			a.sendReleases()
		}
	case ev.Msg.Seq != a.seq:
	case a.phase == phaseVoting:
		a.takeVote(l, ev, granted)
		a.decideRound(now)
	case a.phase == phaseJudging:
		a.takeVote(l, ev, granted)
		a.inquire(ev.Msg.Node)
		a.judge(now)
	}
}

// noteKey takes in what the outcome of a frame says of the key.
func (l *nodeState) noteKey(ev *Event) {
	switch {
	case l.key != keyPossible, ev.Msg.Kind != protocol.Acquire, l.newestSent != 0:
	case ev.Kind == EventFailed && ev.Sent == 0:
		l.key = keyAbsent
	case ev.Kind == EventAnswered && ev.Answer.Code == protocol.Refused:
		l.key = keyRefused
	}
}

// takeVote takes a grant for a vote, unless the caller is a newcomer and others wait.
func (a *Attempt) takeVote(l *nodeState, ev *Event, granted bool) {
	l.status = statusFailed
	if ev.Kind == EventFailed {
		return
	}
	a.highest = max(a.highest, ev.Highest)
	switch {
	case !granted && ev.Answer.Line && a.req.Mode == protocol.Shared:
		l.Response = ResponseBehind
	case granted && (a.inLine || !ev.Answer.Line):
		l.status, l.kept, l.highestBefore, l.counted = statusOK, ev.Answer.Kept, ev.Highest, l.askedToCount
		a.byClock = a.byClock || ev.ByClock
		a.ack(l, ev)
	case l.Response == ResponseYes:
		l.Response = ResponseYielded
	}
}

// votedLate takes in the outcome of a frame after the round was won.
func (a *Attempt) votedLate(now Instant, l *nodeState, ev *Event, granted bool) {
	if granted && a.lasts() && ev.Sent >= l.newestSent {
		a.ack(l, ev)
		a.prolong()
	}
	if !granted && !ev.AfterFailure && a.req.FormerID != "" {
		a.releaseFormer(now, ev.Msg.Node)
	}
	if a.phase == phaseMoving {
		a.joinIfRefused(ev.Msg.Node)
	}
}

// raised takes in the outcome of a raise. A vote that cannot witness the token is of no use.
func (a *Attempt) raised(now Instant, l *nodeState, ev *Event) {
	if a.phase != phaseVoting || ev.Msg.Seq != a.seq {
		return
	}
	switch {
	case l.status != statusOK:
	case ev.Kind == EventAnswered && ev.Answer.Code == protocol.Done:
		l.counted = max(l.counted, ev.Msg.Token)
	default:
		l.note(now, ev)
		l.status = statusFailed
		l.forget()
	}
	a.decideRound(now)
}

// hopeless reports whether the round cannot be won. Beside a node with another configuration
// it must not be: the quorums of that configuration and ours need not share a node.
func (a *Attempt) hopeless() bool {
	return a.parts(statusFailed) > a.cfg.spare() ||
		a.count(func(l *nodeState) bool { return l.status != statusFailed && !l.kept }) <= a.cfg.spare() ||
		a.count(func(l *nodeState) bool { return l.Fault != nil && l.Fault.Kind == FaultMismatch }) > 0
}

// decideRound moves an open round on.
func (a *Attempt) decideRound(now Instant) {
	a.dropShortVotes(now)
	switch {
	case a.hopeless():
		a.loseRound(now)
	case a.parts(statusOK) < a.cfg.Quorum:
	case a.count(func(l *nodeState) bool { return l.status == statusOK && !l.kept }) <= a.cfg.spare():
	case a.count(a.witnesses) < a.cfg.Quorum:
		a.raise()
	default:
		a.win(now)
	}
}

// dropShortVotes strikes out the votes of which too little is left. So the validity, the token and
// "not kept" are all counted on the same nodes, and no rival has had one of these since it voted.
func (a *Attempt) dropShortVotes(now Instant) {
	for i := range a.nodes {
		l := &a.nodes[i]
		if l.status == statusOK && l.validUntil.Sub(now) < a.req.MinValidity {
			l.status, l.Outcome = statusFailed, Outcome{Fault: &Fault{Kind: FaultExpired}, Took: l.Took}
			l.forget()
		}
	}
}

// witnesses reports whether a node vouches for the token: the token is above all numbers from
// before our key stood, and the counter has reached it while our key stood. The quorums of two
// holders share such a node, so the later one has the larger token.
func (a *Attempt) witnesses(l *nodeState) bool { return a.mayWitness(l) && l.counted >= a.token }

func (a *Attempt) mayWitness(l *nodeState) bool {
	return l.status == statusOK && l.highestBefore < a.token
}

// raise chooses a token that a quorum can witness, and has the voters count it.
func (a *Attempt) raise() {
	if a.count(a.mayWitness) < a.cfg.Quorum {
		a.token = a.highest + 1
	}
	for i := range a.nodes {
		if l := &a.nodes[i]; a.mayWitness(l) && l.askedToCount < a.token {
			l.askedToCount = a.token
			a.send(Message{Kind: protocol.Raise, Node: i, ID: a.id, Token: a.token})
		}
	}
}

// win makes a lease of the round.
func (a *Attempt) win(now Instant) {
	a.phase, a.validUntil, a.lastVerdict = phaseHolding, a.validity(), nil
	a.planRenewal()
	a.tell(EffectWon)
	a.winInLine(now)
	for i := range a.nodes {
		if a.req.FormerID != "" && a.nodes[i].status == statusFailed {
			a.releaseFormer(now, i)
		}
	}
}

// loseRound undoes the round. Outside the line it also finds out why it was lost.
func (a *Attempt) loseRound(now Instant) {
	a.undoRound()
	if a.inLine {
		a.loseInLine(now)
		return
	}
	a.phase = phaseJudging
	for i := range a.nodes {
		a.inquire(i)
	}
	a.judge(now)
}

// undoRound gives back what the round has taken. A takeover gives back nothing: the owner of
// the handle was told until when the name is taken.
func (a *Attempt) undoRound() {
	if a.req.FormerID == "" {
		a.sendReleases()
	}
}
