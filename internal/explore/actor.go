package explore

import (
	"slices"
	"time"

	"example.com/redlock/internal/answer"
	"example.com/redlock/internal/core"
	"example.com/redlock/internal/protocol"
)

// actor is a client to which something happens: the rules of package quorum, in line.go,
// lease.go and attempt.go.
type actor struct {
	*client
	parts *parts
	did   *reaction
}

func (a *actor) take(ev event) {
	switch ev.kind {
	case starts:
		a.start()
	case answered:
		a.answered(ev.node, ev.message)
	case pushed:
		a.pushed(ev.node, ev.message.push)
	case missed:
		a.missed(ev.node)
	case ticks:
		a.tick()
	case leaves:
		a.leave()
	case dies:
		*a.client = client{world: a.world, index: a.index, now: a.now, phase: dead, place: a.place, from: a.from, by: a.by}
	}
}

// start begins to wait.
func (a *actor) start() {
	a.phase, a.place.Arrival = waiting, a.proposer.Last()+1
	w, effects := core.NewWaiter(core.RoundConfig{
		Nodes: a.world.Nodes, Quorum: a.world.quorum(), TTL: ttl, Drift: drift,
		Shared: a.place.Mode == protocol.Shared,
	}, times, a.now)
	a.wait = w
	a.follow(effects)
}

// follow carries out what the wait wants, the win first: what is sent afterwards depends
// on it.
func (a *actor) follow(effects []core.LineEffect) {
	w, proposal := a.wait, a.proposer.Last()+1
	a.id = a.place.ID(w.Attempt())
	if w.Won() {
		a.win(w.Round())
	}
	for _, e := range slices.Clone(effects) {
		a.did.add(givesBack, e.Kind == core.GiveBack)
		if e.Kind != core.Ask || a.phase == waiting {
			a.send(e.Node, a.place.Op(w, e, proposal))
		}
	}
	if a.phase == waiting && w.OutOfReach(a.now) {
		a.did.add(withdraws, true)
		a.leave()
	}
}

// win makes what the waiter has won a lease.
func (a *actor) win(round *core.Round) {
	lease := round.Holding()
	a.phase, a.lease, a.token = holding, lease.Clone(), round.Token()
	a.clearShared()
	a.wait = nil
	if a.world.Renew {
		a.renewAt = core.ExtendBrief(a.now, a.lease.Until())
		a.renewIfDue()
	}
}

// leave ends the wait, or the lease: what any node may have is released, and the place in
// its line.
func (a *actor) leave() {
	a.phase, a.renewal, a.renewAt, a.lease, a.token = over, nil, 0, core.Holding{}, 0
	if a.wait != nil {
		a.clearShared()
		a.wait = nil
	}
	for i := range a.world.Nodes {
		a.send(i, a.releaseOf(a.id))
	}
}

// clearShared releases what dead attempts may still have of a shared name.
func (a *actor) clearShared() {
	for i := range a.world.Nodes {
		for _, dead := range a.wait.Remains(i) {
			a.send(i, a.releaseOf(a.place.ID(dead)))
		}
	}
}

func (a *actor) releaseOf(id string) protocol.Op {
	return protocol.Op{
		Kind: protocol.Release, Name: name, ID: id, Proposal: a.proposer.Last() + 1, Place: protocol.Place{Waiter: a.place.Waiter},
	}
}

// send has op carried out at node i, after what is under way there. It takes the place
// of what asks for the same and has not left.
func (a *actor) send(i int, op protocol.Op) {
	l := &a.lanes[i]
	same := slices.IndexFunc(l.next, func(m *message) bool { return m.op.Kind == op.Kind && m.op.ID == op.ID })
	switch {
	case l.at == nil:
		a.depart(i, op)
	case same >= 0:
		l.next = slices.Clone(l.next)
		l.next[same] = a.parts.message(content{op: op})
	default:
		l.next = l.next.push(a.parts.message(content{op: op}))
	}
}

// depart sends op, if it is still wanted.
func (a *actor) depart(i int, op protocol.Op) {
	switch {
	case !a.wants(op):
		return
	case op.Place.Beat == 0:
	case a.phase == waiting:
		number, _ := a.place.Own(op.ID)
		a.wait.Step(a.now, core.LineEvent{Kind: core.Left, Node: i, Attempt: number, Beat: op.Place.Beat, Sent: a.now})
	default: // what gives back would enter a waiter that is gone
		op = a.releaseOf(op.ID)
	}
	l := &a.lanes[i]
	l.at, l.sent = a.parts.message(content{op: op}), a.now
	a.did.sent = append(a.did.sent, parcel{i, l.at})
}

func (a *actor) wants(op protocol.Op) bool {
	switch op.Kind {
	case protocol.Wait:
		return a.phase == waiting
	case protocol.Raise:
		return a.phase == waiting && op.ID == a.id
	case protocol.Extend, protocol.Join:
		return a.phase == holding
	}
	return true
}

// proceed sends what waited for the operation that is over at node i.
func (a *actor) proceed(i int) {
	l := &a.lanes[i]
	for l.at = nil; l.at == nil && len(l.next) > 0; {
		op := l.next[0].op
		l.next = l.next.without(0)
		a.depart(i, op)
	}
}

// answered takes in the answer of node i.
func (a *actor) answered(i int, m *message) {
	sent := a.now.Add(-tick * time.Duration(m.age))
	l := &a.lanes[i]
	late := l.at == nil || l.at.op != m.op || l.sent != sent
	if m.op.Kind == protocol.Wait && a.phase != over {
		a.proposer.Saw(m.answer.Token)
	}
	switch number, _ := a.place.Own(m.op.ID); {
	case a.phase == waiting:
		a.follow(a.wait.Step(a.now, answer.Line(m.op, m.answer, i, number, a.place.Own)))
	case m.op.Kind == protocol.Wait && m.answer.Code == protocol.Granted:
		a.gotLate(i, m.op.ID, sent.Add(ttl))
	case a.phase == holding && (m.op.Kind == protocol.Extend || m.op.Kind == protocol.Join):
		a.renewed(answer.Renewal(m.op, m.answer, i, sent))
	}
	if _, own := a.place.Own(m.answer.Holder); own && a.phase != waiting && m.answer.Holder != a.id {
		a.send(i, a.releaseOf(m.answer.Holder)) // what gave it back was lost
	}
	if !late {
		a.proceed(i)
	}
}

// missed takes in that node i has not answered in time.
func (a *actor) missed(i int) {
	op := a.lanes[i].at.op
	switch number, _ := a.place.Own(op.ID); {
	case a.phase == waiting:
		a.follow(a.wait.Step(a.now, answer.NotInLine(op, i, number)))
	case a.phase == holding && (op.Kind == protocol.Extend || op.Kind == protocol.Join):
		a.renewed(answer.NoRenewal(op.Kind, i))
	}
	a.proceed(i)
}

// pushed takes in that node i has handed the name over.
func (a *actor) pushed(i int, push protocol.Push) {
	if a.phase != over {
		a.proposer.Saw(push.Token)
	}
	if number, _ := a.place.Own(push.ID); a.phase == waiting {
		a.follow(a.wait.Step(a.now, answer.Pushed(push, i, number)))
		return
	}
	a.gotLate(i, push.ID, a.now)
}

// gotLate takes in what node i has given to an attempt, until ends at least, after the
// wait was over. It is one node more for the lease, or goes back.
func (a *actor) gotLate(i int, id string, ends core.Instant) {
	switch {
	case id != a.id || a.phase != holding:
		a.did.add(refusesVote, true)
		a.send(i, a.releaseOf(id))
	case !a.lease.Held(i):
		a.did.add(gainsVote, true)
		a.lease.Join(i, ends)
		if a.renewal != nil {
			a.send(i, a.renewalOp(core.Extend))
		}
	}
}

// tick has time pass: what is due is done.
func (a *actor) tick() {
	a.now = a.now.Add(tick)
	a.endIfOver()
	a.renewIfDue()
	if a.phase == waiting && a.now >= a.wait.Next() {
		a.follow(a.wait.Tick(a.now))
	}
}

// endIfOver gives back what is left of a lease that can no longer be held.
func (a *actor) endIfOver() {
	if a.phase != holding {
		return
	}
	if why := a.lease.Ending(a.now); why != 0 {
		a.did.add(leaseIsBroken, why == core.Broken)
		a.did.add(leaseLapses, why != core.Broken)
		a.leave()
	}
}

func (a *actor) renewIfDue() {
	if a.renewAt == 0 || a.now < a.renewAt {
		return
	}
	renewal, effects := core.NewRenewal(a.now, a.world.Nodes, ttl)
	a.renewal, a.renewAt = renewal, 0
	a.renew(effects)
}

// renewed takes in what node i made of an extension or a join.
func (a *actor) renewed(ev core.RenewalEvent) {
	was := a.renewal.Verdict()
	effects := a.renewal.Step(a.now, &a.lease, ev)
	a.endIfOver()
	if a.phase != holding {
		return
	}
	if a.renewal.Verdict() != was {
		a.renewAt = a.renewal.Next(a.now, &a.lease, 0)
	}
	a.renew(effects)
}

func (a *actor) renew(effects []core.RenewalEffect) {
	for _, e := range slices.Clone(effects) {
		if e.Kind != core.ReportVanished {
			a.send(e.Node, a.renewalOp(e.Kind))
		}
	}
}

func (a *actor) renewalOp(kind core.RenewalEffectKind) protocol.Op {
	op := protocol.Op{Kind: protocol.Extend, Name: name, ID: a.id, TTL: ttl.Milliseconds(), Mode: a.place.Mode}
	if kind == core.JoinNode {
		op.Kind, op.Token = protocol.Join, a.token
	}
	return op
}
