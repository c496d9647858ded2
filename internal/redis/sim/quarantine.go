package sim

import (
	"time"

	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

// quarantine is a peer's view of its node's quarantine.
type quarantine struct {
	*client.Quarantine
	guard string // the node's guard, which identifies this quarantine
	blank bool   // the node has no configuration, and therefore no leases
	// stamp is the stamp that the hello found on the node. stampHandled is set once applyStamp has nothing
	// left to do.
	stamp        string
	stampHandled bool
}

// watchEvery is how often a process reports the elapsed time to a quarantined node.
const watchEvery = time.Second

// quarantineTime is how long clients keep a node out that may have forgotten leases.
func (c Config) quarantineTime(maxTTLKnown bool) time.Duration {
	if c.Placement == protocol.InCluster {
		return client.SlotQuarantineTime(c.MaxTTL, c.Drift.Rate, maxTTLKnown, c.ClusterTimeout)
	}
	return client.QuarantineTime(c.MaxTTL, c.Drift.Rate, maxTTLKnown)
}

// enterQuarantine records that a hello found the node in quarantine, and starts to watch it.
func (p *peer) enterQuarantine(r *protocol.HelloReply) {
	if p.quarantine == nil || p.quarantine.guard != r.Guard {
		parsed, _ := protocol.ParseGuard(r.Guard)
		blank := parsed.Conf == protocol.NoConf
		need := p.cfg.quarantineTime(!blank)
		p.quarantine = &quarantine{Quarantine: client.NewQuarantine(need), guard: r.Guard, blank: blank, stamp: r.Stamp, stampHandled: p.cfg.CounterOnly}
		if !p.quarantine.stampHandled { // the stamp may show that the quarantine is already over
			p.after(0, p.watch)
		}
	}
	p.quarantine.RecordCredit(p.now, time.Duration(r.Credit)*time.Millisecond)
	p.armWatcher()
}

// armWatcher schedules the next watch, unless one is already scheduled.
func (p *peer) armWatcher() {
	if p.watching {
		return
	}
	p.watching = true
	p.after(watchEvery, func() {
		p.watching = false
		p.watch()
	})
}

// watch tells the node how long its quarantine has lasted, and tries to lift it once that is long enough.
func (p *peer) watch() {
	q := p.quarantine
	if q == nil {
		return
	}
	p.armWatcher()
	p.applyStamp(q, func(stamp string, done bool) {
		credit := q.Credit(p.now)
		p.sendWatch(q, protocol.Watch{Credit: credit.Milliseconds(), Stamp: stamp, OldStamp: q.stamp}, func(r *protocol.WatchReply) {
			q.stampHandled = q.stampHandled || done
			q.RecordCredit(p.now, time.Duration(r.Credit)*time.Millisecond)
			if credit >= q.Need() {
				p.tokenReports(func(reports []client.TokenReport) { p.lift(q, reports, r.Time) })
			}
		})
	})
}

// sendWatch sends w to the node and passes the reply to then. If the quarantine has ended, it sends a
// hello instead of calling then.
func (p *peer) sendWatch(q *quarantine, w protocol.Watch, then func(*protocol.WatchReply)) {
	w.Keys, w.Guard = keyspace, q.guard
	query(p.conn(), func(s *server) protocol.WatchReply { return s.watch(w) }, func(r *protocol.WatchReply) {
		switch {
		case r == nil:
		case r.Lifted || !r.Known:
			p.sendHello()
		default:
			then(r)
		}
	})
}

// lift ends a quarantine that has lasted long enough, if the other nodes' reports yield an acceptable token floor.
func (p *peer) lift(q *quarantine, reports []client.TokenReport, micros int64) {
	floor, sure, byClock := client.Floor(p.cfg.Nodes, p.cfg.Quorum, reports, micros)
	voters := 0
	for i := range p.peers {
		if i != p.node && p.machine.Link(i).Votes(p.now) {
			voters++
		}
	}
	switch q.Lift(sure, p.cfg.CounterOnly, p.cfg.Quorum, reports, voters) {
	case client.LiftLeftToOthers:
		p.counts.add("quarantine: lift left to other clients")
	case client.LiftRefused:
		p.counts.add("quarantine: lift refused, too few counters")
		p.stuck = p.stuck || p.healed
	case client.LiftLater:
		p.counts.add("quarantine: lift postponed")
	case client.LiftNow:
		p.sendWatch(q, protocol.Watch{
			Lift: true, Need: q.Need().Milliseconds(), Conf: client.ConfToStore(p.cfg.conf(), reports), Floor: floor, ByClock: byClock,
		}, func(*protocol.WatchReply) {})
	}
}

// tokenReports asks all other nodes for the largest token that they have issued.
func (p *peer) tokenReports(then func([]client.TokenReport)) {
	var reports []client.TokenReport
	collect := func(r *client.TokenReport) {
		if r == nil {
			r = &client.TokenReport{}
		}
		reports = append(reports, *r)
		if len(reports) == len(p.peers) {
			then(reports)
		}
	}
	for _, other := range p.peers {
		if other == p {
			collect(nil)
		} else {
			query(other.conn(), (*server).tokens, collect)
		}
	}
}
