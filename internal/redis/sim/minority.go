package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

// MinorityConfig generates the configuration of a run in which at most N − q nodes are unavailable at any
// time, and nothing else goes wrong. Such a run needs no script.
func MinorityConfig(seed uint64) Config {
	c := GenerateConfig(seed)
	c.Minority, c.BeyondAssumptions, c.CounterOnly, c.ShortLived = true, false, false, 0
	c.MaxHold = pick(stream(seed, streamScript), c.MaxHold, 8*c.MaxTTL)
	c.NodeTimeout = 0 // keep it short: a competitor's key blocks a node while the competitor waits for a frozen node
	c.FaultPeriod = 12 * c.MaxTTL
	return c
}

// rotation makes nodes fail in turn, each as soon as the previous one has recovered. A script cannot do
// that, because the end of a quarantine is not known in advance.
type rotation struct {
	*simulation
	rnd *rand.Rand
	// healthy lists the nodes that are currently available.
	healthy []*server
}

// rotate keeps a changing set of N − q nodes unavailable until the second phase.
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
	if f.Verb == Restore || f.Verb == Promote { // simulate a snapshot that is older than the leases
		for _, name := range lockNames {
			s.model.Delete(keyspace.Lease(name))
		}
	}
	r.script = append(r.script, f) // ProgressTimeout depends on the script
	r.eventQueue.after(r.net.upTo(2*r.cfg.MaxTTL), func() {
		r.inject(Fault{Verb: Up, To: f.To})
		r.inject(Fault{Verb: Thaw, To: f.To})
		r.awaitReturn(s)
	})
}

// awaitReturn takes out the next node once all processes know that s votes again, and the rounds that
// started without s have ended.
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

// checkEnding checks, in a Minority run, that a renewed lease lasts until it is released, and that the
// release succeeds.
func (k *caller) checkEnding() {
	a := k.attempt
	if !k.cfg.Minority || a.Ending() == 0 || a.Ending() == client.EndingExpired && a.Request().NoRenew {
		return
	}
	taken := slices.ContainsFunc(a.Outcomes(), func(b client.Outcome) bool { return b.Holder != nil })
	// A node with an abandoned key cannot store the lease, so it is unavailable too. That includes a key whose release the
	// node has missed, and which a client with a wrong clock has put back.
	putBack := slices.ContainsFunc(a.Outcomes(), func(b client.Outcome) bool {
		return b.Holder != nil && b.Holder.Code == protocol.Disputed && b.Holder.Holder != a.ID()
	})
	if putBack || taken && k.now < k.abandonedUntil[k.lock] {
		k.counts.add("excused: lease ended by an abandoned key")
		return
	}
	k.violation("liveness: %s has ended%s, although a quorum votes", shortID(a.ID()), endingNames[a.Ending()])
}
