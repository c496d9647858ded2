package client

import "example.com/redlock/internal/redis/protocol"

// ReadClock records that a node's clock showed micros at some time between sent and now. If the
// clock has moved, the host is told. If it has jumped ahead, or is beyond MaxClockLead, the node's recent votes are discarded.
func (m *Machine) ReadClock(now Instant, node int, sent Instant, micros int64) {
	l := &m.links[node]
	l.updateOffset(ReadClock(sent, now, micros))
	if m.cfg.BestEffort {
		return
	}
	moved := l.Clock.Observe(sent, now, micros)
	if moved != 0 {
		m.host.ClockMoved(now, node, moved)
	}
	farAhead := micros-m.host.Wall() > MaxClockLead.Microseconds()
	if farAhead { // the hello refuses the node, even if the host blames the movement on our own clock
		l.RequireHello(now)
	}
	if moved > 0 || farAhead {
		m.DiscardVotes(now, node)
	}
}

// DiscardVotes handles a node whose clock may have jumped ahead. Its answers in flight do not
// count, and neither do its votes in open rounds.
func (m *Machine) DiscardVotes(now Instant, node int) {
	m.discardVotes(now, &m.links[node], FaultClockMoved)
}

// discardVotes makes the guarded answers to all batches in flight fail with why. It also takes the
// node's vote out of every open round.
func (m *Machine) discardVotes(now Instant, l *Link, why FaultKind) {
	l.generation++
	l.discardReason = &Fault{Kind: why, Left: m.cfg.MaxTTL}
	for _, t := range m.timers { // the heap contains every attempt that has not ended
		if t.attempt.phase == phaseVoting {
			m.post(t.attempt, Event{Kind: EventDistrusted, Node: l.node})
		}
	}
	m.drain(now)
}

// Distrust handles a node whose clock has definitely jumped ahead. In addition to what DiscardVotes
// does, held leases stop relying on the node.
func (m *Machine) Distrust(now Instant, node int) {
	m.postAll(Event{Kind: EventDistrusted, Node: node})
	m.DiscardVotes(now, node)
}

// handleRollback handles a node that has older data than it had under this guard.
func (m *Machine) handleRollback(now Instant, l *Link, guard string) {
	l.RequireHello(now)
	m.host.RolledBack(now, l.node, guard)
	m.discardVotes(now, l, FaultRolledBack)
}

// showsRollback reports whether a counter in the reply is lower than an earlier reply showed. The
// trailer cannot reveal this, because a machine that was restored from a snapshot has the same
// incarnation, and usually the same guard.
func (b *Batch) showsRollback(r *protocol.Reply) bool {
	for i := range b.tasks {
		if hasCounter(&b.Call.Ops[i], &r.Answers[i]) && r.Answers[i].Counter < b.tasks[i].seen {
			return true
		}
	}
	return false
}

// recordCounters updates Link.seen from the reply, unless the node's guard has changed since the batch was sent.
func (b *Batch) recordCounters(r *protocol.Reply) {
	l := b.link
	if b.guard != l.guard {
		return
	}
	for i := range b.tasks {
		op, ans := &b.Call.Ops[i], &r.Answers[i]
		if hasCounter(op, ans) {
			shard := protocol.Shard(op.Name)
			l.seen[shard] = max(l.seen[shard], ans.Counter, op.Token)
			l.highestCounter = max(l.highestCounter, ans.Counter, op.Token)
		}
	}
}

// hasCounter reports whether the node has advanced its counter to at least op.Token, and ans.Counter is valid.
func hasCounter(op *protocol.Op, ans *protocol.Answer) bool {
	executed := ans.Code == protocol.Granted || ans.Code == protocol.Refused || ans.Code == protocol.Done
	return op.Kind.Counts() && executed
}
