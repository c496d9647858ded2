package sim

import (
	"slices"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

// FailoverConfig makes the configuration of a run in which replicas replace masters that keep running:
// one node behind Sentinel, or three slots of a cluster.
func FailoverConfig(seed uint64) Config {
	c := GenerateConfig(seed)
	c.Placement, c.Nodes = protocol.BehindSentinel, 1
	if seed%2 == 0 {
		c.Placement, c.Nodes = protocol.InCluster, 3
		c.ClusterTimeout = c.MaxTTL / 4 << (seed / 2 % 4)
	}
	c.Quorum, c.NodeOffset = client.Majority(c.Nodes), slices.Repeat(c.NodeOffset, c.Nodes)[:c.Nodes]
	return c
}

// oldMasterGrantWindow is for how long after a failover a grant of the old master may still count.
func (c Config) oldMasterGrantWindow() time.Duration {
	if c.Placement == protocol.InCluster {
		return 3 * c.ClusterTimeout / 2
	}
	return c.MaxTTL / 2
}

// oldMasterLifetime is for how long after a failover clients may still use the old master.
func (c Config) oldMasterLifetime() time.Duration {
	sentinel := c.Placement == protocol.BehindSentinel
	switch {
	case c.Reclaims && sentinel:
		return time.Second + holderLag
	case c.Reclaims:
		return holderLag
	case sentinel:
		return 3 * c.MaxTTL
	}
	return c.oldMasterGrantWindow()
}

func (g *generator) failover() {
	g.addDataLoss(Fault{Verb: Failover, From: g.client(), For: g.snapshotAge()})
}

func (g *generator) failback() { g.addDataLoss(Fault{Verb: Failback, For: g.snapshotAge()}) }

// failOver returns the replica that takes the place of s. The clients that stay keep using s until
// that stops: in a cluster by itself, and behind Sentinel when it is told to.
func (s *server) failOver(stay Target) *server {
	s.frozen.open(s.net.rnd)
	next := *s
	next.model, next.conns = s.model.Clone(), nil
	next.failovers++
	next.promotedAt = s.now
	next.model.Restart(next.nextRunID(), true)
	next.model.Promote(s.model.Life())
	s.servers[s.index], s.replacedAt = &next, s.now
	for _, c := range s.clients {
		if !stay.matches(c.index) {
			s.disconnect(Target{'c', c.index})
		} else if c.oldMasters[s.index] == nil {
			c.oldMasters[s.index] = s
		}
	}
	longest := s.cfg.oldMasterLifetime()
	s.eventQueue.after(min(pick(s.net.rnd, longest, s.net.upTo(longest)), s.cfg.FaultPeriod-s.now.Sub(0)), s.stepDown)
	return &next
}

// stepDown ends an old master.
func (s *server) stepDown() {
	s.notef("steps down as the old master")
	s.disconnect(Target{'c', -1})
	for _, c := range s.clients {
		if c.oldMasters[s.index] == s {
			c.oldMasters[s.index] = nil
		}
	}
}

// namedAgo is the Trailer.NamedAgo of the server. The sentinels have named an old master last
// at the worst moment: as they replaced it.
func (s *server) namedAgo() time.Duration {
	if s.replacedAt == 0 || s.cfg.Placement != protocol.BehindSentinel {
		return 0
	}
	return s.now.Sub(s.replacedAt)
}

// capPromise cuts a promise of an old master to the time for which its successor keeps rivals out.
func (s *server) capPromise(until monotime.Instant) monotime.Instant {
	if s.replacedAt == 0 {
		return until
	}
	s.counts.add("failover: the old master has promised")
	return min(until, s.replacedAt.Add(s.cfg.MaxTTL+s.cfg.oldMasterGrantWindow()))
}

// oldMasterMayGrant reports whether a master that the server has replaced may still grant its names. A
// stamp that misleads may have ended the quarantine by then.
func (s *server) oldMasterMayGrant() bool {
	return s.lastLoss == string(Failover) && s.now.Sub(s.lastLossAt) < s.cfg.oldMasterGrantWindow() && !s.misledByStamp
}

// unknownLeaseWindow is for how long after its last loss there may be leases that the server does not know.
func (s *server) unknownLeaseWindow() time.Duration {
	if s.lastLoss == string(Failover) && s.cfg.Placement == protocol.InCluster {
		return s.cfg.oldMasterGrantWindow() + s.cfg.MaxTTL
	}
	return s.cfg.MaxTTL
}
