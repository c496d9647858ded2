package sim

import (
	"cmp"
	"slices"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/protocol"
)

// ledger is what went over the wire for one caller. Two holders need a rival at the right
// moment. The ledger shows the mistake that would let one in, whether it comes or not.
type ledger struct {
	// promises has, by node, the best one that has reached the process.
	promises []promise
	// undos are the keys and places that were written, and no release behind them.
	undos []pendingUndo
}

// promise is until when a node is sure to keep a lease, if its clock is as good as assumed.
type promise struct {
	id    string
	until monotime.Instant
}

// pendingUndo is an id or a place that a node may have until some time.
type pendingUndo struct {
	node  int
	id    string
	until monotime.Instant
}

// inFlightCall is a call under way.
type inFlightCall struct {
	*execution
	node int
	sent monotime.Instant
	// void tells that the process has learned since that the node may have dropped leases.
	void bool
}

func newLedger(nodes int) ledger { return ledger{promises: make([]promise, nodes)} }

// leaseOf is the id that op is to give the name to.
func leaseOf(op *protocol.Op) string { return cmp.Or(op.NewID, op.ID) }

// promise returns until when the node keeps what it has just stored or extended, or zero.
func (s *server) promise(op *protocol.Op, code protocol.Code, bestEffort bool) monotime.Instant {
	left := op.TTL * 1000
	switch {
	case code != protocol.Granted && (code != protocol.Done || op.Kind != protocol.Extend && !op.Kind.Stores()):
		return 0
	case op.Kind == protocol.Extend && s.oldMasterMayGrant() && !bestEffort:
		s.counts.add("failover: the new master has extended")
		return 0
	case op.Kind == protocol.Extend:
	case s.needsQuarantine && !bestEffort:
		return 0
	case bestEffort && s.script.setsClockBack(s.index): // a step before the trailer makes the key last longer
	default:
		left = op.Expires*1000 - s.clock()
	}
	return s.capPromise(s.now.Add(time.Duration(float64(left)/(1+s.cfg.Drift.Rate)) * time.Microsecond))
}

// noteWritten takes in a call that leaves.
func (p *process) noteWritten(node int, c *protocol.Call) *inFlightCall {
	for i := range c.Ops {
		switch op := &c.Ops[i]; {
		case op.Kind.Stores():
			k := p.callerOf(leaseOf(op))
			if op.Kind == protocol.Reclaim {
				k.checkReclaim(node)
			}
			k.undos = append(k.undos, pendingUndo{node, leaseOf(op), p.now.Add(k.attempt.Request().TTL)})
		case op.Kind == protocol.Enter:
			p.clearUndo(node, op.Place)
			k := p.callerOf(op.Place)
			k.undos = append(k.undos, pendingUndo{node, op.Place, p.now.Add(queueTTL)})
			k.place, k.ticket = op.Place, op.Ticket
		case op.Kind == protocol.Release:
			p.clearUndo(node, op.ID)
			p.clearUndo(node, op.Place)
		}
	}
	t := &inFlightCall{execution: &execution{call: c}, node: node, sent: p.now}
	p.inFlight = append(p.inFlight, t)
	return t
}

func (p *process) clearUndo(node int, id string) {
	if k := p.callerOf(id); k != nil {
		k.undos = slices.DeleteFunc(k.undos, func(t pendingUndo) bool { return t.node == node && t.id == id })
	}
}

func (p *process) endCall(t *inFlightCall) {
	p.inFlight = slices.DeleteFunc(p.inFlight, func(other *inFlightCall) bool { return other == t })
}

// noteFailed takes in a call without a reply.
func (p *process) noteFailed(t *inFlightCall, sent bool) {
	p.endCall(t)
	for _, op := range t.call.Ops {
		if !sent && op.Kind == protocol.Acquire {
			p.clearUndo(t.node, op.ID)
		}
	}
}

// noteReply takes in a reply, before the machine does.
func (p *process) noteReply(t *inFlightCall) {
	p.endCall(t)
	for i, until := range t.promises {
		switch op := &t.call.Ops[i]; {
		case op.Kind == protocol.Enter:
			p.peers[t.node].lastEnterReply = p.now
		case t.reply.Answers[i].Code == protocol.Refused:
			p.clearUndo(t.node, op.ID)
		case until != 0 && !t.void:
			k := p.callerOf(leaseOf(op))
			if t.reply.Answers[i].Code == protocol.Granted && (k.hold != nil || k.finished) {
				p.counts.addEither(k.holds(), "late grant: kept", "late grant: undone")
			}
			if best := &k.promises[t.node]; best.id != leaseOf(op) || best.until < until {
				*best = promise{leaseOf(op), until}
			}
		}
	}
}

// voidPromises strikes out what a node has promised to rounds, or is about to. With leases
// it strikes out what holders have, too.
func (p *process) voidPromises(node int, leases bool) {
	for _, t := range p.inFlight {
		t.void = t.void || t.node == node
	}
	for _, k := range p.callers {
		if leases || k.hold == nil {
			k.promises[node] = promise{}
		}
	}
}

// checkValidity demands that a quorum has promised what a holder counts on, and that a validity
// that has passed never comes back.
func (k *caller) checkValidity() {
	if !k.holds() {
		return
	}
	until, promised := k.attempt.ValidUntil(), 0
	if k.hold.Deadline <= k.now && until > k.hold.Deadline {
		k.violation("revival: %v came back at %d", k.hold, k.now)
	}
	k.hold.Deadline = max(until, min(k.hold.Deadline, k.now)) // the past cannot be taken back
	for _, p := range k.promises {
		if p.until >= until && p.id == k.attempt.ID() {
			promised++
		}
	}
	if promised < k.cfg.Quorum && until > k.now {
		k.violation("validity: %v rests on %d nodes", k.hold, promised)
	}
}

// checkReleased demands that a node deletes no lease that its holder still counts on.
func (s *server) checkReleased(id string) {
	if k := s.callerOf(id); k != nil && k.holds() && k.attempt.ID() == id {
		s.violation("release: n%d has deleted the key of %v", s.index, k.hold)
	}
}

// checkUndone demands a release behind all that a caller wrote, at the nodes that can be reached.
func (k *caller) checkUndone() {
	for _, t := range k.undos {
		if l := k.machine.Link(t.node); k.now < t.until && l.Ready() && !l.HasBatch() {
			k.violation("undo: %s was not released on n%d", shortID(t.id), t.node)
		}
	}
}

// checkMoved demands that a lease is not moved out while an extension may still be answered in time.
func (k *caller) checkMoved() {
	extends := func(op protocol.Op) bool { return op.Kind == protocol.Extend && op.ID == k.attempt.ID() }
	for _, t := range k.inFlight {
		if k.now.Sub(t.sent) < k.cfg.timeout(k.attempt.Request().TTL) && slices.ContainsFunc(t.call.Ops, extends) {
			k.violation("move: %v is handed on while n%d extends it", k.hold, t.node)
		}
	}
}

// checkNotHung demands that something is going to wake a caller that is not in the queue: a timer, or the
// outcome of a request. Most callers are cancelled at some time, which would hide one that hangs.
func (k *caller) checkNotHung() {
	if a := k.attempt; !a.InQueue() && a.Due() == 0 && !k.machine.Busy() {
		k.violation("hang: %s waits for nothing", shortID(a.ID()))
	}
}
