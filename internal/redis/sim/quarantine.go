package sim

import (
	"time"

	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

// quarantine is what a peer knows of a node that does not vote.
type quarantine struct {
	*client.Quarantine
	guard string // what the node shows: the quarantine by name
	blank bool   // it has no configuration, and so no leases
	// stamp is the one that the node had. reckoned tells that nothing more is to be done about it.
	stamp        string
	stampHandled bool
}

// watchEvery is how often the time that has passed is reported.
const watchEvery = time.Second

// quarantineTime is how long clients keep a node out that may have forgotten leases.
func (c Config) quarantineTime(maxTTLKnown bool) time.Duration {
	if c.Placement == protocol.InCluster {
		return client.SlotQuarantineTime(c.MaxTTL, c.Drift.Rate, maxTTLKnown, c.ClusterTimeout)
	}
	return client.QuarantineTime(c.MaxTTL, c.Drift.Rate, maxTTLKnown)
}

// enterQuarantine takes in that the node does not vote.
func (p *peer) enterQuarantine(r *protocol.HelloReply) {
	if p.quarantine == nil || p.quarantine.guard != r.Guard {
		parsed, _ := protocol.ParseGuard(r.Guard)
		blank := parsed.Conf == protocol.NoConf
		need := p.cfg.quarantineTime(!blank)
		p.quarantine = &quarantine{Quarantine: client.NewQuarantine(need), guard: r.Guard, blank: blank, stamp: r.Stamp, stampHandled: p.cfg.CounterOnly}
		if !p.quarantine.stampHandled { // it may be over already
			p.after(0, p.watch)
		}
	}
	p.quarantine.RecordCredit(p.now, time.Duration(r.Credit)*time.Millisecond)
	p.armWatcher()
}

// armWatcher makes watch run in a while.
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

// watch reports the time that the quarantine has lasted, and ends it if that is enough.
func (p *peer) watch() {
	q := p.quarantine
	if q == nil {
		return
	}
	p.armWatcher()
	p.applyStamp(q, func(stamp string, done bool) {
		credit := q.Credit(p.now)
		p.sendWatch(q, protocol.Watch{Credit: credit.Milliseconds(), Stamp: stamp}, func(r *protocol.WatchReply) {
			q.stampHandled = q.stampHandled || done
			q.RecordCredit(p.now, time.Duration(r.Credit)*time.Millisecond)
			if credit >= q.Need() {
				p.tokenReports(func(reports []client.TokenReport) { p.lift(q, reports, r.Time) })
			}
		})
	})
}

// sendWatch takes part in a quarantine. If that is over, it sends a hello and does not call then.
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

// lift ends a quarantine that has lasted long enough, if the reports of the others allow that.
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
		p.counts.add("quarantine: end left to others")
	case client.LiftRefused:
		p.counts.add("quarantine: kept up for want of counters")
		p.stuck = p.stuck || p.healed
	case client.LiftLater:
		p.counts.add("quarantine: end put off")
	case client.LiftNow:
		p.sendWatch(q, protocol.Watch{
			Lift: true, Need: q.Need().Milliseconds(), Conf: p.cfg.conf().String(), Floor: floor, ByClock: byClock,
		}, func(*protocol.WatchReply) {})
	}
}

// tokenReports asks all other nodes for the largest number that they have given out.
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
