package client

import (
	"errors"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// NodeInfo is what a greeting has found of a node that has our configuration, or none.
type NodeInfo struct {
	// Guard is what it shows. It may be a quarantine.
	Guard string
	// Durable tells that it is marked as durable, and ByClock that its floor rests on its clock.
	Durable, ByClock bool
	// Memory says how many keys it has evicted, and whether it may evict more.
	Memory protocol.Memory
	// Replaceable tells that it may have taken the place of a master that still runs.
	Replaceable bool
	// Term is that in which sentinels have named it.
	Term string
}

// NodeInfoOf returns what a reply says of a node that is accepted.
func NodeInfoOf(r protocol.HelloReply) NodeInfo {
	return NodeInfo{
		Guard: r.Guard, Durable: r.Durable, ByClock: r.ByClock, Memory: r.Memory,
		Replaceable: r.Placement != protocol.AtAddress, Term: r.Term,
	}
}

// Admit takes in a greeting. The host has called ReadClock for it.
func (c *Machine) Admit(now Instant, node int, s NodeInfo) {
	l := &c.links[node]
	guard, _ := protocol.ParseGuard(s.Guard)
	if !c.cfg.BestEffort && guard.Life == l.guard.Life && guard.Nonce == "" && guard.Floor < l.guard.Floor {
		c.wentBack(now, l, s.Guard) // to before its last quarantine
		return
	}
	if guard != l.guard && !(s.Durable && guard.Floor == l.guard.Floor && guard.Nonce == "") {
		clear(l.seen) // it may have lost its counters, and sat out a quarantine for that
	}
	if !l.ready || guard != l.guard {
		c.stir(l, nil)
	}
	l.admittedAt = now
	l.restarted = l.restartOf(guard) != ""
	l.ready, l.refused, l.info, l.guard, l.declaredMaxTTL = true, false, s, guard, 0
	if conf, err := protocol.ParseConf(guard.Conf); err == nil && c.cfg.BestEffort {
		l.declaredMaxTTL = time.Duration(conf.MaxTTL) * time.Millisecond
	}
	c.greeted(now, l)
}

// restartOf is the Event.Restart of a node that shows g. Every client notices a restart, unlike a
// clock that leapt or data that went back.
func (l *Link) restartOf(g protocol.Guard) string {
	switch {
	case g == protocol.Guard{}:
		return "not begun"
	case l.restarted, g.Life != l.guard.Life, g.Conf == protocol.NoConf:
		return g.Nonce
	}
	return ""
}

// Refuse takes in a greeting after which the node has no vote: Host.Bar says why. answered tells
// that it can be reached, so that releases go there.
func (c *Machine) Refuse(now Instant, node int, answered bool) {
	l := &c.links[node]
	l.RequireHello(now)
	l.refused = answered
	c.greeted(now, l)
}

// greeted fails the tasks that have waited for a greeting in vain.
func (c *Machine) greeted(now Instant, l *Link) {
	l.silent, l.stalledSince = false, 0
	c.DropBlocked(now, l.node)
}

// DropBlocked fails the tasks that wait for a node, and that it may no longer be sent.
func (c *Machine) DropBlocked(now Instant, node int) {
	l := &c.links[node]
	l.filter(func(t *task) bool {
		kind := t.msg.Kind
		if kind == protocol.Probe && !l.ready { // it fails as the frame would that it stands for
			kind = protocol.Acquire
		}
		f := c.bar(now, l, kind, t.timeout)
		if f != nil {
			c.fail(now, t, f)
		}
		return f == nil
	})
	c.settle(now)
}

// RequireHello holds back what is for the node until it has been greeted.
func (l *Link) RequireHello(now Instant) {
	if l.ready = false; l.NeedsHello() {
		l.sweepBy(now.Add(minTimeout))
	}
}

// Votes reports whether the node would vote, as far as is known.
func (l *Link) Votes(now Instant) bool {
	return l.ready && l.guard.Nonce == "" && l.stalledSince == 0 && l.Clock.Suspect(now) == 0
}

// ReadClock takes in that a node's clock showed micros at some time between sent and now.
func (c *Machine) ReadClock(now Instant, node int, sent Instant, micros int64) {
	l := &c.links[node]
	l.readOffset(ReadClock(sent, now, micros))
	if c.cfg.BestEffort {
		return
	}
	if by := l.Clock.Observe(sent, now, micros); by != 0 {
		c.host.ClockMoved(now, node, by)
		if by > 0 {
			c.DiscardVotes(now, node)
		}
	}
}

// DiscardVotes takes in that a node's clock may have leapt ahead. Its answers under way do not count,
// nor its votes in the rounds under way.
func (c *Machine) DiscardVotes(now Instant, node int) { c.doubt(now, &c.links[node], FaultClockMoved) }

func (c *Machine) doubt(now Instant, l *Link, why FaultKind) {
	l.generation++
	l.discardReason = &Fault{Kind: why, Left: c.cfg.MaxTTL}
	for _, item := range c.timers {
		if item.attempt.phase == phaseVoting {
			c.post(item.attempt, Event{Kind: EventDistrusted, Node: l.node})
		}
	}
	c.settle(now)
}

// Distrust takes in that a node's clock has leapt ahead. Leases no longer count on it.
func (c *Machine) Distrust(now Instant, node int) {
	c.postAll(Event{Kind: EventDistrusted, Node: node})
	c.DiscardVotes(now, node)
}

// HandleReply takes in the reply to a flight.
func (c *Machine) HandleReply(now Instant, f *Batch, r *protocol.Reply) {
	l := f.link
	if !l.remove(f) {
		return
	}
	l.lastReply, l.silent, l.nextCheck.extended = now, false, 0
	if l.ready || l.waiting() == 0 {
		l.stalledSince = 0
	}
	l.ObserveRoundTrip(now.Sub(f.sent))
	shown := c.readTrailer(now, f, r)
	for i := range f.tasks {
		t, op, ans := &f.tasks[i], &f.Call.Ops[i], &r.Answers[i]
		fault := f.faultOf(now, shown, op, ans)
		if fault == nil && op.Kind.Guarded() {
			fault = f.objection(r, shown, op)
		}
		if fault == nil && op.Kind.Stores() && lasts(op, r.Time) <= 0 {
			fault = &Fault{Kind: FaultStale}
		}
		if fault == nil {
			c.answer(now, f, i, r, l.restartOf(shown))
		} else {
			c.reject(now, f, t, fault)
		}
	}
	c.settle(now)
}

// readTrailer takes in what a reply says of the node. It returns the guard that the node shows
// as the master that the guard names, and the zero Guard if there is none.
func (c *Machine) readTrailer(now Instant, f *Batch, r *protocol.Reply) protocol.Guard {
	if !f.Call.Trailed() || f.Call.Guard == "" {
		return f.guard
	}
	if c.cfg.BestEffort {
		return c.readUnchecked(now, f, r)
	}
	shown, ok := f.guard, true
	if r.Guard != f.Call.Guard {
		shown, ok = protocol.ParseGuard(r.Guard)
	}
	unnamed := r.NamedAgo > NamingLasts(c.cfg.MaxTTL) || r.Term != f.info.Term
	if !ok || shown.Life != r.Life || r.Time == 0 || unnamed {
		shown = protocol.Guard{}
	}
	l := f.link
	if r.Life == l.guard.Life && r.Time != 0 { // another life may be another machine
		c.ReadClock(now, l.node, f.sent, r.Time)
	}
	if shown != f.guard || f.evicted(r) {
		f.outdated(now)
	} else if f.wentBack(r) && f.generation == l.generation {
		c.wentBack(now, l, f.Call.Guard)
	}
	return shown
}

// NamingLasts is for how long the word of the sentinels counts. A master that is cut off from them
// grants for so long after a failover, and that last lease ends within the quarantine of its successor.
func NamingLasts(maxTTL time.Duration) time.Duration { return maxTTL / 3 }

// objection returns why the answer to a guarded operation does not count although the guard will do.
func (f *Batch) objection(r *protocol.Reply, shown protocol.Guard, op *protocol.Op) *Fault {
	extends := op.Kind == protocol.Extend
	switch {
	case !extends && f.evicted(r): // the key of a rival may have made room for ours
		return &Fault{Kind: FaultChanged}
	case extends && f.info.Replaceable && shown.Nonce != "": // the old master may still grant the name
		return &Fault{Kind: FaultChanged}
	}
	return nil
}

// HelloInterval is how often a node that is used is greeted: CONFIG SET cuts no connection.
const HelloInterval = 10 * time.Second

// watchesEvictions reports whether a trailer is to ask for the count of evicted keys. After a pause
// it does in any case, because the policy may have changed and the greeting is still under way.
func (l *Link) watchesEvictions(now Instant) bool {
	memory := l.info.Memory
	return memory.Evicted != "" && (memory.Watched() || now.Sub(l.admittedAt) >= HelloInterval)
}

// evicted reports whether the node has evicted keys since it was greeted, or does not tell.
func (f *Batch) evicted(r *protocol.Reply) bool {
	return f.Call.Evictions && f.Call.Trailed() && r.Evicted != f.info.Memory.Evicted
}

// wentBack takes in that a node has older data than it had.
func (c *Machine) wentBack(now Instant, l *Link, guard string) {
	l.RequireHello(now)
	c.host.RolledBack(now, l.node, guard)
	c.doubt(now, l, FaultRolledBack)
}

// outdated has the node greeted, unless that was done since the flight left.
func (f *Batch) outdated(now Instant) {
	if f.guard == f.link.guard {
		f.link.RequireHello(now)
	}
}

// wentBack takes in what a reply says of the counters, and reports whether one is behind what
// was seen of it. A machine that was put back to a snapshot has the same life and the same guard.
func (f *Batch) wentBack(r *protocol.Reply) (back bool) {
	for i := range f.tasks {
		op, ans := &f.Call.Ops[i], &r.Answers[i]
		if !op.Kind.Counts() || ans.Code != protocol.Granted && ans.Code != protocol.Refused && ans.Code != protocol.Done {
			continue
		}
		back = back || ans.Counter < f.tasks[i].seen
		if shard := protocol.Shard(op.Name); f.guard == f.link.guard {
			f.link.seen[shard] = max(f.link.seen[shard], ans.Counter, op.Token)
		}
	}
	return back
}

// faultOf returns why an answer does not count, or nil.
func (f *Batch) faultOf(now Instant, shown protocol.Guard, op *protocol.Op, ans *protocol.Answer) *Fault {
	l := f.link
	switch {
	case ans.Code == protocol.Failed && ans.Denied:
		return &Fault{Kind: FaultDenied, Err: errors.New("node: " + ans.Err)}
	case op.Kind.Guarded() && (ans.Code == protocol.NoGuard || !shown.Serves(f.guard, op.Kind)):
		return &Fault{Kind: FaultChanged}
	case ans.Code == protocol.Failed:
		return &Fault{Kind: FaultDown, Err: errors.New("node: " + ans.Err)}
	case !op.Kind.Guarded():
		return nil
	case l.Clock.Suspect(now) > 0:
		return &Fault{Kind: FaultClockMoved, Left: l.Clock.Suspect(now)}
	case f.generation != l.generation:
		return l.discardReason
	case ans.Code == protocol.Stale:
		return &Fault{Kind: FaultStale}
	}
	return nil
}

// lasts is for how long a node keeps what op has stored or extended, given its time behind op.
func lasts(op *protocol.Op, micros int64) time.Duration {
	left := op.TTL * 1000
	if op.Kind.Stores() {
		left = min(left, op.Expires*1000-micros)
	}
	return time.Duration(max(left, 0)) * time.Microsecond
}

// answer passes on answer i of a reply, which counts.
func (c *Machine) answer(now Instant, f *Batch, i int, r *protocol.Reply, restart string) {
	t, op, ans := &f.tasks[i], &f.Call.Ops[i], &r.Answers[i]
	c.await(t, false)
	ev := Event{
		Kind: EventAnswered, Msg: t.msg, Answer: ans, AfterFailure: t.reported, Sent: f.sent, Lasts: lasts(op, r.Time),
		Highest: max(ans.Counter, f.guard.Floor), ByClock: f.info.ByClock, Restart: restart,
	}
	if t.standalone != nil {
		t.standalone.tell(now, &ev, *ans)
		return
	}
	c.chase(now, f.link, t, op)
	c.recall(f.link, t.attempt, ans)
	c.step(now, t.attempt, &ev)
}

// reject deals with a task whose answer does not count. If the node has changed, the task waits
// for the greeting, once: that lets it go on, or tells why not.
func (c *Machine) reject(now Instant, f *Batch, t *task, fault *Fault) {
	l := f.link
	if fault.Kind == FaultChanged {
		f.outdated(now)
		if bar := c.bar(now, l, t.msg.Kind, t.timeout); bar != nil {
			fault = bar
		} else if !t.reported && t.retries == 0 {
			t.retries++
			l.push(now, *t)
			return
		}
	}
	c.fail(now, t, fault)
	c.repeat(now, l, *t, fault)
}
