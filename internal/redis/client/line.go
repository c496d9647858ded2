package client

import (
	"slices"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/protocol"
)

const (
	// beatEvery is how often the first waiter of a name in a process enters again. That keeps
	// the process alive, finds a name whose holder has died, and makes up for a lost wake.
	beatEvery = time.Second
	// beatGrid is what beats are sent at multiples of, so that those of many names share a write.
	beatGrid = 50 * time.Millisecond
	// askForeign, or up to twice as long, is how often the first in line asks for a name that a
	// client of another kind holds. Such a client wakes nobody.
	askForeign = 50 * time.Millisecond
	// lineReach is for how long a waiter stays in a line that no quorum answers for.
	lineReach = 2 * time.Second
	// leaveAfter is when a writer that has won leaves the line. Where many wait, most have
	// released before, which leaves it at no cost.
	leaveAfter = 20 * time.Millisecond
)

// place is an attempt in the line. The line says when to try. Safety never depends on it.
type place struct {
	member string // as the nodes have it; empty if the caller never stood in line
	ticket uint64
	// beat is when to enter again. For a holder it is when to leave, or zero.
	beat Instant
	// below is since when no quorum has had the place, or zero.
	below Instant
	// shunned is until when the caller stays out of a line that was out of reach.
	shunned Instant
	// unheard tells that it stays out because no quorum could wake it.
	unheard bool
	inLine  bool
	leads   bool
}

// spot is the place at one node.
type spot struct {
	// ahead is how many stand before the caller there.
	ahead int32
	// placed tells that the node may have the place, and entering that an Enter waits to be written.
	placed, entering bool
	// lined tells that the node has answered the last Enter, and unreached that this has failed.
	lined, unreached bool
}

// waiter names the caller in line. All its ids begin with it.
func (a *Attempt) waiter() string { return a.req.ID[:protocol.WaiterDigits] }

// InLine reports whether the caller stands in line, or wants to.
func (a *Attempt) InLine() bool { return a.inLine }

// HasPlace reports whether the attempt answers for its place. Otherwise its process leaves a place
// that it is woken for.
func (a *Attempt) HasPlace() bool { return a.inLine || a.lasts() && a.beat != 0 }

// standing reports whether a quorum has the caller in line.
func (a *Attempt) standing() bool {
	return a.count(func(l *lane) bool { return l.lined }) >= a.cfg.Quorum
}

// Position is how many stand before the caller, at a quorum of nodes no more. It is -1 while
// fewer have told.
func (a *Attempt) Position() int {
	known := make([]int32, 0, 16)
	for i := range a.lanes {
		if l := &a.lanes[i]; l.lined {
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
func (a *Attempt) mayStand(now Instant) bool { return a.wouldStand() && now >= a.shunned && !a.unheard }

// awaitsSubscription reports whether the caller polls only until its process can subscribe.
func (a *Attempt) awaitsSubscription() bool { return a.unheard && a.wouldStand() && a.phase < holding }

// stand enters the line.
func (a *Attempt) stand(now Instant) {
	a.member = protocol.Place{Waiter: a.waiter(), Client: a.cfg.Client, Mode: a.req.Mode, Owner: a.req.Owner}.String()
	a.phase, a.inLine, a.leads, a.below = waiting, true, false, 0
	a.tell(EffectWaiting)
	a.enterAll(now)
}

func (a *Attempt) enterAll(now Instant) {
	a.beat = now.Add(beatEvery)
	a.beat -= a.beat % Instant(beatGrid)
	for i := range a.lanes {
		a.enter(i)
	}
}

// enter takes or renews the place at a node. The answer says anew whether it is our turn.
func (a *Attempt) enter(node int) {
	l := &a.lanes[node]
	if l.woke = false; !l.entering { // else the beats would pile up before a slow node
		l.entering = true
		a.send(Message{Kind: protocol.Enter, Node: node})
	}
}

// entered takes in the outcome of an Enter.
func (a *Attempt) entered(now Instant, l *lane, ev *Event) {
	l.entering = l.entering && ev.Kind != EventFailed
	if !a.inLine {
		return
	}
	before := a.Position()
	if l.lined = ev.Kind == EventAnswered; l.lined {
		l.ahead = int32(ev.Answer.Ahead)
		if l.ahead > 0 || ev.Answer.Code.Taken() && a.phase == waiting {
			a.outage = 0 // it is others that the caller waits for
		}
		l.woke = l.woke || ev.Answer.Code == protocol.Turn
		a.highest = max(a.highest, ev.Highest)
		if ev.Answer.Code == protocol.Foreign && l.ahead == 0 {
			a.beat = min(a.beat, now.Add(askForeign+jitter(askForeign, a.dice())))
		}
		if ev.Answer.Holder == protocol.KeptHolder && ev.Answer.Remaining >= 0 { // its end wakes nobody
			a.beat = min(a.beat, now.Add(Remaining(ev.Answer)+beatGrid))
		}
	}
	if l.unreached = !l.lined; a.standing() {
		a.below = 0
	} else if a.count(func(l *lane) bool { return l.unreached }) > a.cfg.spare() {
		a.below = monotime.Earlier(a.below, now)
	}
	if a.phase != waiting {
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
		a.lanes[ev.Node].woke = true
		a.highest = max(a.highest, ev.Highest)
		if a.phase == waiting {
			a.await()
		}
	case EventReenter:
		a.enter(ev.Node)
	case EventFirstInProcess:
		a.leads, a.beat = true, max(a.beat, ev.At)
	case EventLineUnreachable:
		if a.phase == waiting {
			a.withdraw(now, ev.At)
		}
	case EventUnsubscribed:
		if a.phase == waiting {
			a.quitLine()
			a.getReady()
		}
	}
}

// await waits until a quorum has woken the caller.
func (a *Attempt) await() {
	if a.phase = waiting; a.wakes() >= a.cfg.Quorum {
		a.getReady()
	}
}

func (a *Attempt) wakes() int { return a.count(func(l *lane) bool { return l.woke }) }

// lineDue is when there is something to do about the place, or zero.
func (a *Attempt) lineDue() Instant {
	switch {
	case !a.HasPlace():
		return 0
	case a.inLine && a.below != 0 && a.phase == waiting:
		return min(a.beat, a.below.Add(lineReach))
	case !a.inLine, a.leads, a.req.Watched, a.below != 0, a.wakes() > 0:
		return a.beat
	}
	return 0
}

func (a *Attempt) tickLine(now Instant) {
	switch {
	case !a.lineDue().Reached(now):
	case !a.inLine:
		a.leaveLine()
	case a.phase == waiting && a.below != 0 && now.Sub(a.below) >= lineReach:
		a.tell(EffectWithdrew)
		a.withdraw(now, now.Add(-lineReach))
	default:
		// The nodes may not agree on who is first. So a caller that some have woken tries,
		// unless too many name a holder or fail. Its frames would keep that holder from joining.
		taken := a.count(func(l *lane) bool { return (l.Holder != nil || l.failing()) && !l.woke })
		try := a.phase == waiting && a.wakes() > 0 && taken <= a.cfg.spare()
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
	a.judged, a.outage, a.shunned = nil, since, now.Add(lineReach)
	a.getReady()
}

// loseInLine goes on waiting after a lost round. The undo wakes again. If no rival was why, the
// next round would fail alike, at the speed of the network: so the caller pauses first.
func (a *Attempt) loseInLine(now Instant) {
	rivals := a.count(func(l *lane) bool { return l.Response == ResponseNo || l.Response == ResponseBehind })
	errors := a.count(func(l *lane) bool { return l.raised != 0 && l.Fault != nil && l.Fault.Kind != FaultTimeout })
	beaten := rivals > a.cfg.spare() || rivals > 0 && errors == 0
	if a.reason().noQuorum() {
		a.outage = monotime.Earlier(a.outage, now)
	} else {
		a.outage = 0
	}
	switch {
	case a.giveUpInLine():
	case beaten:
		a.await()
	case a.outage != 0 && now.Sub(a.outage) >= a.cfg.ConnectWait: // the line answers, and frames fail
		a.quitLine()
		a.giveUp()
	default:
		a.pause(now, backoff(a.turn, now.Sub(a.begun), false, 0, a.dice()))
	}
}

// winInLine ends the wait. A reader leaves at once, or it would be woken with those behind it.
func (a *Attempt) winInLine(now Instant) {
	switch {
	case !a.inLine:
	case a.req.Mode == protocol.Shared:
		a.quitLine()
	default:
		a.inLine, a.beat = false, now.Add(leaveAfter)
	}
}

func (a *Attempt) quitLine() {
	a.inLine = false
	a.leaveLine()
}

// leaveLine removes the place from the nodes, unless that was done, and keeps the lease.
func (a *Attempt) leaveLine() {
	if a.beat == 0 {
		return
	}
	a.beat = 0
	for i := range a.lanes {
		l := &a.lanes[i]
		if l.lined = false; l.placed {
			a.send(Message{Kind: protocol.Release, Node: i, Leave: true})
		}
	}
}
