package client

import (
	"slices"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/protocol"
)

const (
	// heartbeatInterval is how often the first waiter of a name in a process enters again. That keeps
	// the process alive, finds a name whose holder has died, and makes up for a lost wake.
	heartbeatInterval = time.Second
	// heartbeatGrid is what beats are sent at multiples of, so that those of many names share a write.
	heartbeatGrid = 50 * time.Millisecond
	// foreignPollInterval, or up to twice as long, is how often the first in line asks for a name that a
	// client of another kind holds. Such a client wakes nobody.
	foreignPollInterval = 50 * time.Millisecond
	// lineTimeout is for how long a waiter stays in a line that no quorum answers for.
	lineTimeout = 2 * time.Second
	// leaveAfter is when a writer that has won leaves the line. Where many wait, most have
	// released before, which leaves it at no cost.
	leaveAfter = 20 * time.Millisecond
)

// lineState is an attempt in the line. The line says when to try. Safety never depends on it.
type lineState struct {
	place  string // as the nodes have it; empty if the caller never stood in line
	ticket uint64
	// heartbeatAt is when to enter again. For a holder it is when to leave, or zero.
	heartbeatAt Instant
	// noQuorumSince is since when no quorum has had the place, or zero.
	noQuorumSince Instant
	// avoidUntil is until when the caller stays out of a line that was out of reach.
	avoidUntil Instant
	// cannotSubscribe tells that it stays out because no quorum could wake it.
	cannotSubscribe bool
	inLine          bool
	firstInProcess  bool
}

// nodeLineState is the place at one node.
type nodeLineState struct {
	// ahead is how many stand before the caller there.
	ahead int32
	// mayHavePlace tells that the node may have the place, and entering that an Enter waits to be written.
	mayHavePlace, enterQueued bool
	// placeConfirmed tells that the node has answered the last Enter, and unreached that this has failed.
	placeConfirmed, enterFailed bool
}

// waiter names the caller in line. All its ids begin with it.
func (a *Attempt) waiter() string { return a.req.ID[:protocol.WaiterDigits] }

// InLine reports whether the caller stands in line, or wants to.
func (a *Attempt) InLine() bool { return a.inLine }

// HasPlace reports whether the attempt answers for its place. Otherwise its process leaves a place
// that it is woken for.
func (a *Attempt) HasPlace() bool { return a.inLine || a.lasts() && a.heartbeatAt != 0 }

// standing reports whether a quorum has the caller in line.
func (a *Attempt) standing() bool {
	return a.count(func(l *nodeState) bool { return l.placeConfirmed }) >= a.cfg.Quorum
}

// Position is how many stand before the caller, at a quorum of nodes no more. It is -1 while
// fewer have told.
func (a *Attempt) Position() int {
	known := make([]int32, 0, 16)
	for i := range a.nodes {
		if l := &a.nodes[i]; l.placeConfirmed {
			known = append(known, l.ahead)
		}
	}
	if len(known) < a.cfg.Quorum {
		return -1
	}
	slices.Sort(known)
	return int(known[a.cfg.Quorum-1])
}

// wouldStand reports whether the caller would wait in line. One that bounds its rounds makes
// them one after the other.
func (a *Attempt) wouldStand() bool {
	return !a.req.NoWait && a.req.MaxAttempts == 0 && a.req.FormerID == ""
}

// mayStand reports whether the caller would wait in line, and the line is within its reach.
func (a *Attempt) mayStand(now Instant) bool {
	return a.wouldStand() && now >= a.avoidUntil && !a.cannotSubscribe
}

// awaitsSubscription reports whether the caller polls only until its process can subscribe.
func (a *Attempt) awaitsSubscription() bool {
	return a.cannotSubscribe && a.wouldStand() && a.phase < phaseHolding
}

// stand enters the line.
func (a *Attempt) stand(now Instant) {
	a.place = protocol.Place{Waiter: a.waiter(), Client: a.cfg.Client, Mode: a.req.Mode, Owner: a.req.Owner}.String()
	a.phase, a.inLine, a.firstInProcess, a.noQuorumSince = phaseWaiting, true, false, 0
	a.tell(EffectWaiting)
	a.enterAll(now)
}

func (a *Attempt) enterAll(now Instant) {
	a.heartbeatAt = now.Add(heartbeatInterval)
	a.heartbeatAt -= a.heartbeatAt % Instant(heartbeatGrid)
	for i := range a.nodes {
		a.enter(i)
	}
}

// enter takes or renews the place at a node. The answer says anew whether it is our turn.
func (a *Attempt) enter(node int) {
	l := &a.nodes[node]
	if l.woke = false; !l.enterQueued { // else the beats would pile up before a slow node
		l.enterQueued = true
		a.send(Message{Kind: protocol.Enter, Node: node})
	}
}

// entered takes in the outcome of an Enter.
func (a *Attempt) entered(now Instant, l *nodeState, ev *Event) {
	l.enterQueued = l.enterQueued && ev.Kind != EventFailed
	if !a.inLine {
		return
	}
	before := a.Position()
	if l.placeConfirmed = ev.Kind == EventAnswered; l.placeConfirmed {
		l.ahead = int32(ev.Answer.Ahead)
		if l.ahead > 0 || ev.Answer.Code.Taken() && a.phase == phaseWaiting {
			a.outageSince = 0 // it is others that the caller waits for
		}
		l.woke = l.woke || ev.Answer.Code == protocol.Turn
		a.highest = max(a.highest, ev.Highest)
		if ev.Answer.Code == protocol.Foreign && l.ahead == 0 {
			a.heartbeatAt = min(a.heartbeatAt, now.Add(foreignPollInterval+jitter(foreignPollInterval, a.dice())))
		}
		if ev.Answer.Holder == protocol.KeptHolder && ev.Answer.Remaining >= 0 { // its end wakes nobody
			a.heartbeatAt = min(a.heartbeatAt, now.Add(Remaining(ev.Answer)+heartbeatGrid))
		}
	}
	if l.enterFailed = !l.placeConfirmed; a.standing() {
		a.noQuorumSince = 0
	} else if a.count(func(l *nodeState) bool { return l.enterFailed }) > a.cfg.spare() {
		a.noQuorumSince = monotime.Earlier(a.noQuorumSince, now)
	}
	if a.phase != phaseWaiting {
		return
	}
	l.note(now, ev)
	if a.req.Watched && a.Position() != before && a.standing() {
		a.tell(EffectWaiting)
	}
	if !a.giveUpInLine() {
		a.await()
	}
}

// giveUpInLine ends a wait that can come to nothing, and reports whether it did.
func (a *Attempt) giveUpInLine() bool {
	if !a.reason().final() {
		return false
	}
	a.quitLine()
	a.tell(EffectWithdrew)
	a.giveUp()
	return true
}

// stepLine takes in what the process has heard of the line.
func (a *Attempt) stepLine(now Instant, ev *Event) {
	if !a.inLine {
		return
	}
	switch ev.Kind {
	case EventWoken:
		a.nodes[ev.Node].woke = true
		a.highest = max(a.highest, ev.Highest)
		if a.phase == phaseWaiting {
			a.await()
		}
	case EventReenter:
		a.enter(ev.Node)
	case EventFirstInProcess:
		a.firstInProcess, a.heartbeatAt = true, max(a.heartbeatAt, ev.At)
	case EventLineUnreachable:
		if a.phase == phaseWaiting {
			a.withdraw(now, ev.At)
		}
	case EventUnsubscribed:
		if a.phase == phaseWaiting {
			a.quitLine()
			a.getReady()
		}
	}
}

// await waits until a quorum has woken the caller.
func (a *Attempt) await() {
	if a.phase = phaseWaiting; a.wakes() >= a.cfg.Quorum {
		a.getReady()
	}
}

func (a *Attempt) wakes() int { return a.count(func(l *nodeState) bool { return l.woke }) }

// lineDue is when there is something to do about the place, or zero.
func (a *Attempt) lineDue() Instant {
	switch {
	case !a.HasPlace():
		return 0
	case a.inLine && a.noQuorumSince != 0 && a.phase == phaseWaiting:
		return min(a.heartbeatAt, a.noQuorumSince.Add(lineTimeout))
	case !a.inLine, a.firstInProcess, a.req.Watched, a.noQuorumSince != 0, a.wakes() > 0:
		return a.heartbeatAt
	}
	return 0
}

func (a *Attempt) tickLine(now Instant) {
	switch {
	case !a.lineDue().Reached(now):
	case !a.inLine:
		a.leaveLine()
	case a.phase == phaseWaiting && a.noQuorumSince != 0 && now.Sub(a.noQuorumSince) >= lineTimeout:
		a.tell(EffectWithdrew)
		a.withdraw(now, now.Add(-lineTimeout))
	default:
		// The nodes may not agree on who is first. So a caller that some have woken tries,
		// unless too many name a holder or fail. Its frames would keep that holder from joining.
		taken := a.count(func(l *nodeState) bool { return (l.Holder != nil || l.failing()) && !l.woke })
		try := a.phase == phaseWaiting && a.wakes() > 0 && taken <= a.cfg.spare()
		if a.req.Watched && a.standing() {
			a.tell(EffectWaiting)
		}
		if a.enterAll(now); try {
			a.getReady()
		}
	}
}

// withdraw goes on without the line: only a round shows whether there is an outage.
func (a *Attempt) withdraw(now, since Instant) {
	a.quitLine()
	a.lastVerdict, a.outageSince, a.avoidUntil = nil, since, now.Add(lineTimeout)
	a.getReady()
}

// loseInLine goes on waiting after a lost round. The undo wakes again. If no rival was why, the
// next round would fail alike, at the speed of the network: so the caller pauses first.
func (a *Attempt) loseInLine(now Instant) {
	rivals := a.count(func(l *nodeState) bool { return l.Response == ResponseNo || l.Response == ResponseBehind })
	errors := a.count(func(l *nodeState) bool { return l.askedToCount != 0 && l.Fault != nil && l.Fault.Kind != FaultTimeout })
	beaten := rivals > a.cfg.spare() || rivals > 0 && errors == 0
	if a.reason().noQuorum() {
		a.outageSince = monotime.Earlier(a.outageSince, now)
	} else {
		a.outageSince = 0
	}
	switch {
	case a.giveUpInLine():
	case beaten:
		a.await()
	case a.outageSince != 0 && now.Sub(a.outageSince) >= a.cfg.ConnectWait: // the line answers, and frames fail
		a.quitLine()
		a.giveUp()
	default:
		a.pause(now, backoff(a.seq, now.Sub(a.startedAt), false, 0, a.dice()))
	}
}

// winInLine ends the wait. A reader leaves at once, or it would be woken with those behind it.
func (a *Attempt) winInLine(now Instant) {
	switch {
	case !a.inLine:
	case a.req.Mode == protocol.Shared:
		a.quitLine()
	default:
		a.inLine, a.heartbeatAt = false, now.Add(leaveAfter)
	}
}

func (a *Attempt) quitLine() {
	a.inLine = false
	a.leaveLine()
}

// leaveLine removes the place from the nodes, unless that was done, and keeps the lease.
func (a *Attempt) leaveLine() {
	if a.heartbeatAt == 0 {
		return
	}
	a.heartbeatAt = 0
	for i := range a.nodes {
		l := &a.nodes[i]
		if l.placeConfirmed = false; l.mayHavePlace {
			a.send(Message{Kind: protocol.Release, Node: i, Leave: true})
		}
	}
}
