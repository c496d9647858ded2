package sim

import (
	"slices"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
)

// stragglersLimit is how long the other nodes are waited for once a quorum of clocks has been read.
const stragglersLimit = 50 * time.Millisecond

// reckon takes in the time that has passed since the quarantine was stamped. then gets a stamp to
// store or nothing, and whether that is all there is to do.
func (p *peer) reckon(q *quarantine, then func(stamp string, done bool)) {
	if q.reckoned {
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
			p.counts.addEither(q.stamp == "", "stamp: made", "stamp: made again")
		default:
			p.counts.addEither(credit > q.Credit(p.now), "stamp: time gained", "stamp: nothing gained")
		}
		p.tracef("c%d reckons %v for n%d from %q and %q", p.index, credit, p.node, q.stamp, clocks)
		q.RecordCredit(p.now, credit)
		then(stamp, done)
	})
}

// readClocks reads the clocks of the nodes that answer, and the client's clock.
func (p *process) readClocks(then func(client.Stamp)) {
	var heard []protocol.HelloReply
	open, over := len(p.peers), false
	finish := func() {
		if !over {
			over = true
			then(membership.StampOf(heard, time.UnixMicro(p.Wall())))
		}
	}
	for _, peer := range p.peers {
		query(peer.conn(), (*server).readOnlyHello, func(r *protocol.HelloReply) {
			open--
			if r != nil {
				heard = append(heard, *r)
			}
			if open == 0 {
				finish()
			} else if len(heard) == p.cfg.Quorum {
				p.after(stragglersLimit, finish)
			}
		})
	}
}

// readOnlyHello is a hello that changes nothing.
func (s *server) readOnlyHello() protocol.HelloReply {
	return s.model.Hello(protocol.Hello{Keys: keyspace, Conf: s.cfg.conf(), Intent: protocol.IntentReadOnly}, s.clock())
}

// checkCredit demands that no client reports more time than the quarantine has lasted.
func (s *server) checkCredit(w protocol.Watch) {
	began, credit := s.began[w.Guard], time.Duration(w.Credit)*time.Millisecond
	switch {
	case credit <= s.now.Sub(began), s.misled:
	case s.clocksMislead(began):
		s.counts.add("beyond what stamps bear: too much credit")
		s.misled = true
	default:
		s.violation("credit: %v is reported to n%d after %v", credit, s.index, s.now.Sub(began))
	}
}

// clocksMislead reports whether all clocks that a stamp rests on may show too much time since then.
// The client's clock need not jump for it: it may be ahead of the one that stamped.
func (sim *simulation) clocksMislead(since monotime.Instant) bool {
	ahead := 0
	for _, s := range sim.servers {
		if s.jumpedAhead >= since {
			ahead++
		}
	}
	offsets := sim.cfg.ClientOffset
	return ahead >= sim.cfg.Quorum && (sim.script.has(Wall) || slices.Max(offsets) > slices.Min(offsets)+2*time.Millisecond)
}
