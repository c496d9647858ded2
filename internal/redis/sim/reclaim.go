package sim

import (
	"time"

	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

const (
	// holderLag is how much later than its rivals a holder may reconnect after a loss that they
	// notice. The rest of their pause is for its round trips.
	holderLag = 700 * time.Millisecond
	// longestOutage leaves a lease that was about to be renewed the time to be reclaimed.
	longestOutage = 3 * time.Second
)

// ReclaimsConfig makes the configuration of a run within what best effort promises: all clients
// keep running, all clocks are right, and leases outlast an outage.
func ReclaimsConfig(seed uint64) Config {
	c := GenerateConfig(seed)
	rnd := stream(seed, streamVariant)
	c.Reclaims, c.BestEffort, c.BeyondAssumptions, c.ShortLived = true, c.Clients, false, 0
	c.Nodes, c.Placement = pick(rnd, 1, 1, 3, 5), protocol.AtAddress
	if c.Nodes == 1 {
		c.Placement = pick(rnd, protocol.AtAddress, protocol.BehindSentinel, protocol.InCluster)
	}
	c.Quorum = client.Majority(c.Nodes)
	c.MinTTL, c.MaxTTL, c.NodeTimeout, c.Drift.Rate = 8*time.Second, 10*time.Second, 0, 0.01
	c.ClusterTimeout = c.MaxTTL
	c.MaxHold, c.FaultPeriod = pick(rnd, c.MaxTTL/20, c.MaxTTL/3, c.MaxTTL), 3*c.MaxTTL
	c.NodeOffset, c.ClientOffset = make([]time.Duration, c.Nodes), make([]time.Duration, c.Clients)
	return c
}

// reclaimableLosses draws losses of one node or all, each after the clients have recovered from the last.
func (d *drawer) reclaimableLosses() Script {
	const apart = 4 * time.Second
	for d.now = apart; d.now < d.FaultPeriod-apart; d.now += apart + d.upTo(apart) {
		all := Target{'n', -1}
		switch nodes, kind := pick(d.rnd, all, all, d.node()), d.rnd.IntN(4); {
		case kind == 0:
			d.add(0, Fault{Verb: Restore, To: nodes, For: d.ago()})
		case kind == 1 && d.Placement != protocol.AtAddress:
			d.add(0, Fault{Verb: Failover, From: d.client(), To: nodes, For: d.ago()})
		default:
			d.add(0, Fault{Verb: pick(d.rnd, Down, Vanish), To: nodes})
			d.now += pick(d.rnd, 0, d.upTo(longestOutage))
			d.add(0, Fault{Verb: Restart, To: nodes, Forget: true})
			d.add(0, Fault{Verb: Up, To: nodes})
		}
	}
	return d.script
}

// checkLoss demands, in a Reclaims run, that a lease ends only at its expiry, and only if it is not renewed.
func (k *caller) checkLoss() {
	a := k.attempt
	expired := a.Request().NoRenew && k.now >= k.hold.Deadline
	if k.cfg.Reclaims && !k.directed && !expired {
		k.violation("reclaim: %s has ended%s", short(a.ID()), endingNames[a.Ending()])
	}
}

// checkReclaim demands that a lease is reclaimed only with best effort, and only where it was stored before.
func (k *caller) checkReclaim(node int) {
	switch id := k.attempt.ID(); {
	case !k.cfg.bestEffort(k.index):
		k.violation("reclaim: %s is reclaimed in the checked mode", short(id))
	case k.promises[node].id != id:
		k.violation("reclaim: n%d has never had %s", node, short(id))
	}
}
