package sim

import (
	"fmt"
	"slices"

	"example.com/redlock/internal/answer"
	"example.com/redlock/internal/core"
	"example.com/redlock/internal/protocol"
)

// lineTimes are the times that do not depend on what is waited for.
var lineTimes = core.DefaultLineTimes(0)

// place is the part of an attempt that stands in line: the rules of quorum/line.go.
type place struct {
	answer.Place
	wait *core.Waiter
	// timer counts how often it was set: the last setting counts.
	timer int
	observed
}

// channel is where nodes publish what they hand to the process.
func (c *client) channel() string { return fmt.Sprintf("%016x%016x", c.index+0xc0, c.life) }

// standInLine begins to wait for the name in r, on all nodes that can be listened to.
func (c *client) standInLine(r request, decided func(won bool)) *attempt {
	a := c.newAttempt(r, "", decided)
	c.ids++
	p := &place{Place: answer.Place{
		Name: lockNames[r.name], Mode: r.mode, TTL: r.ttl, Waiter: fmt.Sprintf("%08x%024x", 0xa0+c.index, c.ids),
		Client: c.channel(), Stem: fmt.Sprintf("%08x%016x", c.index, c.ids), Arrival: c.propose(),
	}}
	a.phase, a.place, a.id = waiting, p, p.ID(0)
	c.recipients[p.Waiter] = a
	for _, peer := range c.peers {
		peer.listen(a)
	}
	times := core.DefaultLineTimes(a.timeout)
	times.Enough = min(times.Enough, r.ttl/2)
	w, effects := core.NewWaiter(core.RoundConfig{
		Nodes: len(c.peers), Quorum: c.cfg.Quorum, TTL: r.ttl, Drift: c.cfg.Drift, Shared: r.mode == protocol.Shared,
	}, times, c.now)
	p.wait = w
	p.begin(a)
	a.follow(slices.Clone(effects))
	return a
}

// arm has what is due done when it is.
func (a *attempt) arm() {
	p, c := a.place, a.client
	p.timer++
	mine := p.timer
	c.after(p.wait.Next().Sub(c.now), func() {
		if a.phase == waiting && p.timer == mine {
			a.follow(slices.Clone(p.wait.Tick(c.now)))
		}
	})
}

// stepLine moves the wait on, and carries out what it wants.
func (a *attempt) stepLine(ev core.LineEvent) {
	if a.phase == waiting {
		a.follow(slices.Clone(a.place.wait.Step(a.client.now, ev)))
	}
}

// follow carries out what the wait wants, the win first: what is sent afterwards
// depends on it.
func (a *attempt) follow(effects []core.LineEffect) {
	p, c := a.place, a.client
	if id := p.ID(p.wait.Attempt()); id != a.id {
		c.counts.add("line: began anew")
		a.id, a.byClock, a.raised = id, false, false
	}
	if p.wait.Won() {
		a.winInLine()
	}
	proposal := uint64(0)
	for _, e := range effects {
		if proposal == 0 {
			proposal = c.propose()
		}
		if e.Kind != core.Ask || a.phase == waiting {
			a.noteEffect(e)
			a.send(e.Node, p.Op(p.wait, e, proposal))
		}
	}
	if a.phase != waiting {
		return
	}
	if p.wait.OutOfReach(c.now) {
		p.withdraws(a)
		a.leave("line: out of reach")
		return
	}
	p.staysOn(a)
	a.arm()
}

func (a *attempt) noteEffect(e core.LineEffect) {
	switch {
	case e.Kind == core.LiftTo:
		a.raised = true
	case e.Kind == core.GiveBack:
		a.client.counts.either(e.Rest > 0, "line: gave back, to rest", "line: gave back")
	}
}

// notPlaced takes in that a node did not answer a Wait.
func (a *attempt) notPlaced(t *task) {
	if a.phase == waiting {
		a.place.unheard(t.lane)
		a.stepLine(a.notInLine(t))
	}
}

// beats is told that t is about to be sent.
func (a *attempt) beats(t *task) {
	switch {
	case t.op.Place.Beat == 0:
	case a.phase == waiting:
		now := a.client.now
		number, _ := a.place.Own(t.op.ID)
		a.place.wait.Step(now, core.LineEvent{Kind: core.Left, Node: t.lane, Attempt: number, Beat: t.op.Place.Beat, Sent: now})
	default: // what gives back would enter a waiter that is gone
		a.client.counts.add("line: gave back after the wait")
		t.op = a.releaseOf(t.op.ID)
	}
}

// placed takes in the answer to a Wait.
func (a *attempt) placed(t *task, ans protocol.Answer) {
	number, _ := a.place.Own(t.op.ID)
	if a.phase != waiting {
		if ans.Code == protocol.Granted {
			a.gotLate(t.lane, t.op.ID, t.sent.Add(a.req.ttl))
		}
		return
	}
	a.lanes[t.lane].vote = ans
	a.byClock = a.byClock || ans.Code == protocol.Granted && ans.ByClock && t.op.ID == a.id
	ev := answer.Line(t.op, ans, t.lane, number, a.place.Own)
	if ev.Kind == core.Answered {
		a.place.heard(t.lane, a.client.now, ans.Ticket > 0)
	} else {
		a.place.unheard(t.lane)
	}
	a.stepLine(ev)
}

// notInLine is what it is to the wait that a node did not do what t asks for.
func (a *attempt) notInLine(t *task) core.LineEvent {
	number, _ := a.place.Own(t.op.ID)
	return answer.NotInLine(t.op, t.lane, number)
}

// pushed takes in that node i has handed the name over. inDoubt tells that it has to be
// asked whether that is so.
func (a *attempt) pushed(i int, push protocol.Push, inDoubt bool) {
	c := a.client
	number, own := a.place.Own(push.ID)
	switch {
	case a.phase != waiting, !own:
		a.gotLate(i, push.ID, c.now)
	case inDoubt:
		c.counts.add("push: in doubt")
		a.stepLine(core.LineEvent{Kind: core.Stirred, Node: i})
	default:
		c.counts.either(push.ID == a.id, "push: counted", "push: for a dead attempt")
		a.byClock = a.byClock || push.ByClock && push.ID == a.id
		a.place.heard(i, c.now, false)
		a.stepLine(answer.Pushed(push, i, number))
	}
}

// gotLate takes in what node i has given to an attempt of the place, until ends at
// least, after the wait was over. It is one node more for the lease, or goes back.
func (a *attempt) gotLate(i int, id string, ends core.Instant) {
	switch {
	case id != a.id || a.phase != holding && a.phase != moved:
		a.client.counts.add("line: given late, goes back")
		if id == a.id {
			a.lanes[i].freed = false
		}
		a.send(i, a.releaseOf(id))
	case a.phase == holding && !a.holding.Held(i):
		a.client.counts.add("line: given late, kept")
		a.holding.Join(i, ends)
		if a.renewal != nil {
			a.send(i, a.extendOp())
		}
	}
}

// clearDead releases what a dead attempt of the place still has at node i, by its answer.
func (a *attempt) clearDead(i int, ans protocol.Answer) {
	if a.place == nil || a.phase == waiting || ans.Holder == a.id {
		return
	}
	if _, own := a.place.Own(ans.Holder); own {
		a.client.counts.add("line: left by a dead attempt")
		a.send(i, a.releaseOf(ans.Holder))
	}
}

// clearShared releases what dead attempts may still have of a shared name, once the wait is
// over.
func (a *attempt) clearShared() {
	for i := range a.lanes {
		for _, dead := range a.place.wait.Remains(i) {
			if a.lanes[i].touched {
				a.client.counts.add("line: perhaps left by a dead reader")
				a.send(i, a.releaseOf(a.place.ID(dead)))
			}
		}
	}
}

// winInLine makes the attempt a lease. What was handed over lasts for a short time only.
func (a *attempt) winInLine() {
	a.place.overtakes(a)
	a.round, a.begun = a.place.wait.Round(), a.client.now
	a.endWait()
	a.brief = true
	a.win()
	a.clearShared()
	a.decided(true)
}

// leave gives the wait up.
func (a *attempt) leave(why string) {
	a.client.counts.add(why)
	a.phase = undoing
	a.endWait()
	a.dropRecipient()
	a.sendReleases()
	a.clearShared()
	a.decided(false)
}

func (a *attempt) endWait() {
	a.place.timer++
	for _, p := range a.client.peers {
		p.unlisten(a)
	}
}

// crowded reports whether others of the process stand in line for the name.
func (c *client) crowded(name int) bool {
	for _, a := range c.recipients {
		if a.phase == waiting && a.req.name == name {
			return true
		}
	}
	return false
}

// dropRecipient has what is pushed to the waiter come to nobody.
func (a *attempt) dropRecipient() {
	if a.place != nil {
		delete(a.client.recipients, a.place.Waiter)
	}
}

// handBack releases what a node has handed to a waiter that is gone.
func (c *client) handBack(i int, push protocol.Push) {
	c.counts.add("push: for nobody")
	a := c.newAttempt(request{name: slices.Index(lockNames, push.Name), ttl: c.cfg.MaxTTL}, push.ID, nil)
	a.phase, a.releaseUntil = undoing, c.now.Add(undoFor)
	a.place = &place{Place: answer.Place{Waiter: push.Waiter}}
	a.lanes[i].touched = true
	a.send(i, a.releaseOf(push.ID))
}
