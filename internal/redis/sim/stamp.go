package sim

import (
	"slices"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
)

// slowNodeTimeout is how long readClocks waits for the remaining nodes once a quorum has answered.
const slowNodeTimeout = 50 * time.Millisecond

// applyStamp credits the quarantine with the time that has passed since its stamp was stored. It calls
// then with a new stamp to store, or "" if there is none. done is false if too few clocks could be read.
func (p *peer) applyStamp(q *quarantine, then func(stamp string, done bool)) {
	if q.stampHandled {
		then("", true)
		return
	}
	before := q.Credit(p.now)
	p.readClocks(func(clocks client.Stamp) {
		clocks.Credit = before
		credit, stamp, done := client.CreditFromStamp(q.stamp, clocks, p.cfg.Quorum, p.cfg.Drift.Rate)
		switch {
		case !done:
			p.counts.add("stamp: too few clocks")
		case stamp != "":
			p.counts.addEither(q.stamp == "", "stamp: created", "stamp: replaced")
		default:
			p.counts.addEither(credit > q.Credit(p.now), "stamp: time gained", "stamp: nothing gained")
		}
		p.tracef("c%d computes a credit of %v for n%d from stamp %q and clocks %q", p.index, credit, p.node, q.stamp, clocks)
		q.RecordCredit(p.now, credit)
		then(stamp, done)
	})
}

// readClocks reads the clocks of the nodes that answer, and the client's clock.
func (p *process) readClocks(then func(client.Stamp)) {
	var replies []protocol.HelloReply
	pending, finished := len(p.peers), false
	finish := func() {
		if !finished {
			finished = true
			then(membership.StampOf(replies, p.Clocks()))
		}
	}
	for _, peer := range p.peers {
		query(peer.conn(), (*server).readOnlyHello, func(r *protocol.HelloReply) {
			pending--
			if r != nil {
				replies = append(replies, *r)
			}
			if pending == 0 {
				finish()
			} else if len(replies) == p.cfg.Quorum {
				p.after(slowNodeTimeout, finish)
			}
		})
	}
}

// readOnlyHello is a hello that changes nothing.
func (s *server) readOnlyHello() protocol.HelloReply {
	return s.model.Hello(protocol.Hello{Keys: keyspace, Conf: s.cfg.conf(), Intent: protocol.IntentReadOnly}, s.clock())
}

// checkCredit checks that no client reports more time than the quarantine has lasted.
func (s *server) checkCredit(w protocol.Watch) {
	began, credit := s.quarantineStarts[w.Guard], time.Duration(w.Credit)*time.Millisecond
	switch {
	case credit <= s.now.Sub(began), s.misledByStamp:
	case s.clocksMislead(began):
		s.counts.add("excused: too much credit from a stamp")
		s.misledByStamp = true
	default:
		s.violation("credit: %v is reported to n%d after %v", credit, s.index, s.now.Sub(began))
	}
}

// clocksMislead reports whether all the clocks that a stamp relies on may overstate the time that has
// passed since the given instant. The client's clock need not have jumped for that, because it may simply
// be ahead of the clock of the client that stored the stamp.
func (sim *simulation) clocksMislead(since monotime.Instant) bool {
	ahead := 0
	for _, s := range sim.servers {
		if s.jumpedAheadAt >= since {
			ahead++
		}
	}
	offsets := sim.cfg.ClientOffset
	return ahead >= sim.cfg.Quorum && !sim.cfg.OneMachine && (sim.script.has(Wall) || slices.Max(offsets) > slices.Min(offsets)+2*time.Millisecond)
}
