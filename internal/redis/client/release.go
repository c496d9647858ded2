package client

import (
	"slices"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// lingerFor is how long a release waits for late answers, once every node has had its time.
const lingerFor = 500 * time.Millisecond

// staleKey is a key that a node may still have under another id than the present one.
type staleKey struct {
	node         int
	id           string
	latestExpiry Instant
}

// outlast notes that a node may keep for d what is sent now, and may read it late.
func (l *nodeState) outlast(now Instant, d time.Duration) {
	l.latestExpiry = max(l.latestExpiry, now.Add(slowestAnswer+d))
}

// MayRemain reports whether some node may have a key or a place of the attempt.
func (a *Attempt) MayRemain(now Instant) bool {
	return a.count(func(l *nodeState) bool { return now < l.latestExpiry && (l.key == keyPossible || l.mayHavePlace) }) > 0 ||
		slices.ContainsFunc(a.staleKeys, func(d staleKey) bool { return now < d.latestExpiry })
}

// owes reports whether the node may still have what a release is to remove.
func (a *Attempt) owes(now Instant, ask *Message) bool {
	l := &a.nodes[ask.Node]
	return now < l.latestExpiry && (ask.ID == a.id && l.key != keyAbsent || ask.Leave && l.mayHavePlace && !a.inLine) ||
		slices.ContainsFunc(a.staleKeys, func(d staleKey) bool { return d.is(ask) && now < d.latestExpiry })
}

func (d staleKey) is(ask *Message) bool { return d.node == ask.Node && d.id == ask.ID }

// retire remembers where the present id, which was undone, may still stand.
func (a *Attempt) retire(now Instant) {
	a.staleKeys = slices.DeleteFunc(a.staleKeys, func(d staleKey) bool { return now >= d.latestExpiry })
	for i := range a.nodes {
		l := &a.nodes[i]
		if l.key == keyPossible {
			a.staleKeys = append(a.staleKeys, staleKey{i, a.id, l.latestExpiry})
		}
		l.key, l.unackedSince = keyAbsent, 0
	}
}

// releaseFormer releases the id of the handle at a node that has not handed the lease over. It
// would keep the lease from being stored there, and the name from being free in the end.
func (a *Attempt) releaseFormer(now Instant, node int) {
	a.staleKeys = append(a.staleKeys, staleKey{node, a.req.FormerID, now.Add(a.cfg.MaxTTL)})
	a.send(Message{Kind: protocol.Release, Node: node, ID: a.req.FormerID})
}

// sendReleases releases the present id at every node that was sent it, whatever it answered.
// A caller that does not go on waiting leaves the line, too.
func (a *Attempt) sendReleases() {
	for i := range a.nodes {
		l := &a.nodes[i]
		if leave := l.mayHavePlace && !a.inLine; leave || l.key != keyAbsent {
			a.send(Message{Kind: protocol.Release, Node: i, ID: a.id, Leave: leave, UnackedSince: l.unackedSince})
		}
	}
}

// release gives the lease back. What is left of a lost one is given back for the others' sake.
func (a *Attempt) release(now Instant) {
	switch a.phase {
	case phaseLost:
		a.phase = phaseDone
		a.sendReleases()
	case phaseHolding:
		a.beginTurn(now)
		a.phase = phaseReleasing
		for i := range a.nodes {
			if l := &a.nodes[i]; l.key == keyAbsent {
				l.status = statusOK
			}
		}
		a.sendReleases()
	}
}

// freed takes in the outcome of a release.
func (a *Attempt) freed(now Instant, l *nodeState, ev *Event) {
	if ev.Kind == EventAnswered {
		l.mayHavePlace = l.mayHavePlace && (!ev.Msg.Leave || a.inLine)
		if ev.Msg.ID == a.id {
			l.key = keyAbsent
		} else {
			a.staleKeys = slices.DeleteFunc(a.staleKeys, func(d staleKey) bool { return d.is(&ev.Msg) })
		}
	}
	if a.phase != phaseReleasing || ev.Msg.ID != a.id || l.status == statusOK {
		return
	}
	switch {
	case ev.Kind == EventFailed && ev.Fault.Kind != FaultUnwanted: // else the key is gone, or its time is over
		l.note(now, ev)
		l.status = statusFailed
	case ev.Kind == EventAnswered && ev.Answer.Code != protocol.Done && l.owed(now) && now < l.validUntil && !ev.AfterFailure:
		l.status = statusMissing // else an earlier release may have deleted it, or it has expired
	default:
		l.status, l.Outcome = statusOK, Outcome{Response: ResponseYes}
	}
	a.decideRelease(now)
}

// decideRelease moves a release on. The lease counts as lost if no quorum stood by it to the end.
func (a *Attempt) decideRelease(now Instant) {
	gone := a.parts(statusMissing)
	backers := a.count(func(l *nodeState) bool { return l.status != statusMissing && l.validUntil > a.startedAt })
	switch {
	case gone > a.cfg.spare():
		a.released(EndingForgotten)
	case backers < a.cfg.Quorum:
		a.inspectMissing()
	case a.parts(statusOK)+gone >= a.cfg.Quorum:
		a.released(0)
	case a.parts(statusPending) == 0 && a.releaseDeadline.at == 0:
		a.releaseDeadline.at = a.lingerUntil(now)
	}
}

// lingerUntil is when a release gives up on a quorum. In a cluster it sits out a failover, unless
// the lease runs out before.
func (a *Attempt) lingerUntil(now Instant) Instant {
	if !a.cfg.InCluster {
		return now.Add(lingerFor)
	}
	return max(now.Add(lingerFor), min(a.validUntil, now.Add(a.cfg.ConnectWait)))
}

// inspectMissing asks the nodes that lacked the lease whether they have restarted. The answer to a
// release has no trailer.
func (a *Attempt) inspectMissing() {
	for i := range a.nodes {
		l := &a.nodes[i]
		if l.status == statusMissing && !l.inspected {
			l.inspected = true
			a.ask(i, protocol.Inspect)
		}
	}
}

// explainedLoss takes in the outcome of inspectMissing.
func (a *Attempt) explainedLoss(now Instant, l *nodeState, ev *Event) {
	switch {
	case a.phase != phaseReleasing:
	case ev.Kind == EventAnswered && l.keepsRivalsOut(ev):
		l.status = statusOK
		a.decideRelease(now)
	default:
		a.released(EndingForgotten)
	}
}

func (a *Attempt) released(how Ending) {
	if a.phase == phaseReleasing {
		a.phase, a.ending = phaseDone, how
		a.tell(EffectReleased)
	}
}

// move lets go of the lease without releasing it. An extension under way must not meet the next
// owner, so it is waited for. The lease can still end meanwhile.
func (a *Attempt) move() {
	if a.phase != phaseHolding {
		return
	}
	a.phase, a.timerAt = phaseMoving, 0
	a.leaveLine()
	for i := range a.nodes {
		a.joinIfRefused(i)
	}
}

// checkIdle ends the phases that last until nothing is under way.
func (a *Attempt) checkIdle(now Instant) {
	switch {
	case a.unanswered > 0:
	case a.phase == phaseJudging:
		a.judge(now)
	case a.phase == phaseMoving:
		a.phase = phaseDone
		a.tell(EffectMoved)
	case a.phase == phaseLeaving:
		a.phase = phaseDone
		a.tell(EffectLeftLine)
	}
}
