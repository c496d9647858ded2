package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"example.com/redlock/internal/redis/client"
)

// MinorityConfig makes the configuration of a run in which at most N − q nodes are out at any
// time, and nothing else goes wrong. It needs no script.
func MinorityConfig(seed uint64) Config {
	c := GenerateConfig(seed)
	c.Minority, c.BeyondAssumptions, c.CounterOnly, c.ShortLived = true, false, false, 0
	c.MaxHold = pick(stream(seed, streamScript), c.MaxHold, 8*c.MaxTTL)
	c.NodeTimeout = 0 // a rival keeps a node for as long as it waits for a frozen one
	c.FaultPeriod = 12 * c.MaxTTL
	return c
}

// rotation takes one node after the other out, each as soon as the last is back. A script cannot
// do that: only the run shows when a quarantine ends.
type rotation struct {
	*simulation
	rnd *rand.Rand
	// healthy are the nodes that are not out.
	healthy []*server
}

// rotate keeps N − q nodes out, in turns, until the second phase.
func (sim *simulation) rotate() {
	r := &rotation{simulation: sim, rnd: stream(sim.cfg.Seed, streamScript), healthy: slices.Clone(sim.servers)}
	for range sim.cfg.Nodes - sim.cfg.Quorum {
		r.eventQueue.after(r.net.upTo(sim.cfg.MaxTTL), r.takeOut)
	}
}

func (r *rotation) takeOut() {
	if r.healed {
		return
	}
	at := r.rnd.IntN(len(r.healthy))
	s := r.healthy[at]
	r.healthy = slices.Delete(r.healthy, at, at+1)
	f := Fault{Verb: pick(r.rnd, Down, Freeze, Restart, Restore, Promote), To: Target{'n', s.index}}
	f.Forget = f.Verb == Restart && r.rnd.IntN(2) == 0
	r.inject(f)
	if f.Verb == Restore || f.Verb == Promote { // with data from before the leases
		for _, name := range lockNames {
			s.model.Delete(keyspace.Lease(name))
		}
	}
	r.script = append(r.script, f) // the patience of the second phase depends on it
	r.eventQueue.after(r.net.upTo(2*r.cfg.MaxTTL), func() {
		r.inject(Fault{Verb: Up, To: f.To})
		r.inject(Fault{Verb: Thaw, To: f.To})
		r.awaitReturn(s)
	})
}

// awaitReturn continues once all processes know that the node votes, and the rounds that have
// missed it are over.
func (r *rotation) awaitReturn(s *server) {
	misses := func(c *computer) bool {
		p := c.running.peers[s.index]
		return p.quarantine != nil || p.helloPending
	}
	switch {
	case r.healed:
	case s.needsQuarantine || slices.ContainsFunc(r.clients, misses):
		r.eventQueue.after(10*time.Millisecond, func() { r.awaitReturn(s) })
	default:
		r.eventQueue.after(2*redialAfter, func() {
			r.healthy = append(r.healthy, s)
			r.takeOut()
		})
	}
}

// checkEnding demands, while only a minority is out, that a lease that is renewed lasts until it
// is released, and that the release succeeds.
func (k *caller) checkEnding() {
	a := k.attempt
	if !k.cfg.Minority || a.Ending() == 0 || a.Ending() == client.EndingExpired && a.Request().NoRenew {
		return
	}
	taken := slices.ContainsFunc(a.Outcomes(), func(b client.Outcome) bool { return b.Holder != nil })
	if taken && k.now < k.abandonedUntil[k.lock] { // a node with such a key cannot take the lease, so it is out, too
		k.counts.add("beyond a minority: a key that was left behind")
		return
	}
	k.violation("liveness: %s has ended%s, although a quorum votes", shortID(a.ID()), endingNames[a.Ending()])
}
