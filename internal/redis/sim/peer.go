package sim

import (
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
)

const (
	// redialAfter is the back-off after a hello or a subscription that has failed.
	redialAfter = 100 * time.Millisecond
	// checkEvery is how often a process checks whether nodes have restarted or lost data.
	checkEvery = 10 * time.Second
)

// peer handles one node for a process: it writes batches, sends hellos and listens for wakes.
type peer struct {
	*process
	node  int
	calls *conn
	// runID is the node's run id at the last hello. suspect is the guard under which the node was seen to
	// lose data, which the next hello reports to the node.
	runID, suspect string
	// downUntil is the time until which the node counts as down after a failed hello.
	downUntil monotime.Instant
	// quarantine is set while the node does not vote.
	quarantine *quarantine
	// lastEnterReply is when the node last answered an Enter.
	lastEnterReply monotime.Instant

	// helloWanted means that the machine has asked for a hello since the last one ended.
	helloWanted bool

	helloPending, listening, watching bool
}

// conn returns the connection for calls, and reconnects if necessary. A new connection may reach a
// different server process without the client noticing.
func (p *peer) conn() *conn {
	if p.calls == nil || p.calls.hungUp {
		p.calls = p.dial(p.node)
	}
	return p.calls
}

// serve performs the I/O that the machine has requested for the node, and reports whether the machine may
// now have more to do.
func (p *peer) serve() bool {
	link := p.machine.Link(p.node)
	p.helloWanted = !link.Ready() && (p.helloWanted || link.NeedsHello())
	if p.helloWanted || p.suspect != "" {
		p.sendHello()
	}
	if p.machine.HasWaiters() && !p.listening {
		p.listen()
	}
	if c := link.NextPing(); c != nil {
		c.Ping()
	}
	hadBatch := link.HasBatch()
	if f := p.machine.NextBatch(p.now, p.node); f != nil {
		p.write(f)
		p.maybeStall(&f.Call)
	}
	return hadBatch
}

// checkNodes periodically sends a hello to every node. Otherwise a process that waits for some nodes'
// quarantine would not notice that other nodes have lost data meanwhile, and would have to wait for those
// afterwards.
func (p *process) checkNodes() {
	for _, peer := range p.peers {
		peer.sendHello()
	}
	p.after(checkEvery, p.checkNodes)
}

func (p *peer) sendHello() {
	if p.helloPending {
		return
	}
	p.helloPending = true
	sent, h := p.now, protocol.Hello{Keys: p.cfg.keys(), Conf: p.cfg.conf(), Nonce: p.newID(), Suspect: p.suspect}
	h.BestEffort, h.Conf.MaxTTL = p.cfg.bestEffort(p.index), p.cfg.maxTTL(p.index).Milliseconds()
	if h.Suspect != "" {
		h.Intent = protocol.IntentDataLost
	}
	c := p.conn()
	query(c, func(s *server) protocol.HelloReply { return s.hello(h) }, func(r *protocol.HelloReply) {
		p.helloWanted = false
		roster := &membership.Roster{BestEffort: h.BestEffort, Clocks: p.Clocks}
		if r == nil || r.WriteRefusal != "" || roster.FarAhead(*r) != nil {
			p.downUntil = p.now.Add(p.redialDelay())
			p.after(p.redialDelay(), func() { p.helloPending = false })
			p.machine.Refuse(p.now, p.node, r != nil)
			return
		}
		p.helloPending = false
		r.Displaced = p.now < p.displacedUntil[p.node]
		if h.BestEffort {
			r.Connection = c.pin()
		}
		if p.suspect == h.Suspect { // otherwise another hello must first report the new suspicion
			p.suspect = ""
			p.handleHello(sent, r)
		}
	})
}

// handleHello records the node's identity, standing and clock from its reply to a hello.
func (p *peer) handleHello(sent monotime.Instant, r *protocol.HelloReply) {
	link := p.machine.Link(p.node)
	if r.Standing == protocol.StandingMismatch {
		p.violation("hello: n%d rejects the configuration of c%d", p.node, p.index)
	}
	if r.RunID != p.runID {
		p.runID = r.RunID
		link.Clock.Forget()
	}
	if r.Standing == protocol.StandingQuarantined {
		p.enterQuarantine(r)
	} else if p.quarantine != nil {
		p.quarantine = nil
		p.postponeSettling()
	}
	link.ObserveRoundTrip(p.now.Sub(sent))
	p.machine.ReadClock(p.now, p.node, sent, r.Time)
	p.machine.Admit(p.now, p.node, client.NodeInfoOf(*r))
}

// listen subscribes to the node's wakes, on a connection of its own.
func (p *peer) listen() {
	p.listening = true
	c := p.dial(p.node)
	query(c, func(s *server) bool {
		c.onWake = func(w protocol.Wake) { p.machine.HandleWake(p.now, p.node, w) }
		s.model.Listen(p.name, true)
		return true
	}, func(subscribed *bool) {
		if subscribed != nil {
			p.counts.add("subscription: begun")
			p.machine.SetSubscribed(p.now, p.node, true)
		}
	})
	c.pending = append(c.pending, func() { // no reply removes this entry, so it runs when the connection closes
		p.counts.add("subscription: broken")
		if c.onWake == nil {
			p.machine.SubscribeFailed(p.now, p.node)
		} else {
			p.machine.SetSubscribed(p.now, p.node, false)
		}
		p.after(redialAfter, func() { p.listening = false })
	})
}
