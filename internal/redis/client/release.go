package client

import (
	"slices"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// lingerFor is how long a release waits for late answers, once every node has had its time.
const lingerFor = 500 * time.Millisecond

// debt is a key that a node may still have under another id than the present one.
type debt struct {
	node int
	id   string
	ends Instant
}

// outlast notes that a node may keep for d what is sent now, and may read it late.
func (l *lane) outlast(now Instant, d time.Duration) {
	l.ends = max(l.ends, now.Add(slowestAnswer+d))
}

// MayRemain reports whether some node may have a key or a place of the attempt.
func (a *Attempt) MayRemain(now Instant) bool {
	return a.count(func(l *lane) bool { return now < l.ends && (l.key == possible || l.placed) }) > 0 ||
		slices.ContainsFunc(a.debts, func(d debt) bool { return now < d.ends })
}

// owes reports whether the node may still have what a release is to remove.
func (a *Attempt) owes(now Instant, ask *Message) bool {
	l := &a.lanes[ask.Node]
	return now < l.ends && (ask.ID == a.id && l.key != absent || ask.Leave && l.placed && !a.inLine) ||
		slices.ContainsFunc(a.debts, func(d debt) bool { return d.is(ask) && now < d.ends })
}

func (d debt) is(ask *Message) bool { return d.node == ask.Node && d.id == ask.ID }

// retire remembers where the present id, which was undone, may still stand.
func (a *Attempt) retire(now Instant) {
	a.debts = slices.DeleteFunc(a.debts, func(d debt) bool { return now >= d.ends })
	for i := range a.lanes {
		l := &a.lanes[i]
		if l.key == possible {
			a.debts = append(a.debts, debt{i, a.id, l.ends})
		}
		l.key, l.unsure = absent, 0
	}
}

// releaseFormer releases the id of the handle at a node that has not handed the lease over. It
// would keep the lease from being stored there, and the name from being free in the end.
func (a *Attempt) releaseFormer(now Instant, node int) {
	a.debts = append(a.debts, debt{node, a.req.FormerID, now.Add(a.cfg.MaxTTL)})
	a.send(Message{Kind: protocol.Release, Node: node, ID: a.req.FormerID})
}

// sendReleases releases the present id at every node that was sent it, whatever it answered.
// A caller that does not go on waiting leaves the line, too.
func (a *Attempt) sendReleases() {
	for i := range a.lanes {
		l := &a.lanes[i]
		if leave := l.placed && !a.inLine; leave || l.key != absent {
			a.send(Message{Kind: protocol.Release, Node: i, ID: a.id, Leave: leave, UnackedSince: l.unsure})
		}
	}
}

// release gives the lease back. What is left of a lost one is given back for the others' sake.
func (a *Attempt) release(now Instant) {
	switch a.phase {
	case lost:
		a.phase = over
		a.sendReleases()
	case holding:
		a.beginTurn(now)
		a.phase = releasing
		for i := range a.lanes {
			if l := &a.lanes[i]; l.key == absent {
				l.part = yes
			}
		}
		a.sendReleases()
	}
}

// freed takes in the outcome of a release.
func (a *Attempt) freed(now Instant, l *lane, ev *Event) {
	if ev.Kind == EventAnswered {
		l.placed = l.placed && (!ev.Msg.Leave || a.inLine)
		if ev.Msg.ID == a.id {
			l.key = absent
		} else {
			a.debts = slices.DeleteFunc(a.debts, func(d debt) bool { return d.is(&ev.Msg) })
		}
	}
	if a.phase != releasing || ev.Msg.ID != a.id || l.part == yes {
		return
	}
	switch {
	case ev.Kind == EventFailed && ev.Fault.Kind != FaultUnwanted: // else the key is gone, or its time is over
		l.note(now, ev)
		l.part = no
	case ev.Kind == EventAnswered && ev.Answer.Code != protocol.Done && l.owed(now) && now < l.until && !ev.AfterFailure:
		l.part = missing // else an earlier release may have deleted it, or it has expired
	default:
		l.part, l.Outcome = yes, Outcome{Response: ResponseYes}
	}
	a.decideRelease(now)
}

// decideRelease moves a release on. The lease counts as lost if no quorum stood by it to the end.
func (a *Attempt) decideRelease(now Instant) {
	gone := a.parts(missing)
	backers := a.count(func(l *lane) bool { return l.part != missing && l.until > a.begun })
	switch {
	case gone > a.cfg.spare():
		a.released(EndingForgotten)
	case backers < a.cfg.Quorum:
		a.inspectMissing()
	case a.parts(yes)+gone >= a.cfg.Quorum:
		a.released(0)
	case a.parts(owing) == 0 && a.linger.at == 0:
		a.linger.at = a.lingerUntil(now)
	}
}

// lingerUntil is when a release gives up on a quorum. In a cluster it sits out a failover, unless
// the lease runs out before.
func (a *Attempt) lingerUntil(now Instant) Instant {
	if !a.cfg.InCluster {
		return now.Add(lingerFor)
	}
	return max(now.Add(lingerFor), min(a.until, now.Add(a.cfg.ConnectWait)))
}

// inspectMissing asks the nodes that lacked the lease whether they have restarted. The answer to a
// release has no trailer.
func (a *Attempt) inspectMissing() {
	for i := range a.lanes {
		l := &a.lanes[i]
		if l.part == missing && !l.inspected {
			l.inspected = true
			a.ask(i, protocol.Inspect)
		}
	}
}

// explainedLoss takes in the outcome of inspectMissing.
func (a *Attempt) explainedLoss(now Instant, l *lane, ev *Event) {
	switch {
	case a.phase != releasing:
	case ev.Kind == EventAnswered && l.keepsRivalsOut(ev):
		l.part = yes
		a.decideRelease(now)
	default:
		a.released(EndingForgotten)
	}
}

func (a *Attempt) released(how Ending) {
	if a.phase == releasing {
		a.phase, a.ending = over, how
		a.tell(EffectReleased)
	}
}

// move lets go of the lease without releasing it. An extension under way must not meet the next
// owner, so it is waited for. The lease can still end meanwhile.
func (a *Attempt) move() {
	if a.phase != holding {
		return
	}
	a.phase, a.next = moving, 0
	a.leaveLine()
	for i := range a.lanes {
		a.joinIfRefused(i)
	}
}

// checkIdle ends the phases that last until nothing is under way.
func (a *Attempt) checkIdle(now Instant) {
	switch {
	case a.open > 0:
	case a.phase == judging:
		a.judge(now)
	case a.phase == moving:
		a.phase = over
		a.tell(EffectMoved)
	case a.phase == leaving:
		a.phase = over
		a.tell(EffectLeftLine)
	}
}
