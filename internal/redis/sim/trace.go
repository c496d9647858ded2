package sim

import (
	"maps"
	"slices"
	"strings"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// ClockJumpsConfig generates the configuration of a run in which any number of nodes' clocks jump ahead, so that only
// traces keep leases exclusive. The clients either share a machine whose wall clock may jump too, or have clocks that agree.
func ClockJumpsConfig(seed uint64) Config {
	c := GenerateConfig(seed)
	rnd := stream(seed, streamVariant)
	c.ClockJumps, c.BeyondAssumptions, c.CounterOnly = true, false, false
	c.setNodes(pick(rnd, 1, 1, 3))
	c.BestEffort = pick(rnd, 0, c.Clients)
	if c.OneMachine = rnd.IntN(2) == 0; !c.OneMachine {
		clear(c.ClientOffset)
	}
	return c
}

// jumpingClocks returns the kinds of fault for a run with ClockJumps.
func (g *generator) jumpingClocks() []func() {
	kinds := append(g.subset(1, g.partition, g.messageFault, g.slow, g.suspend, g.crash, g.hangUp), g.jumpAhead, g.jumpAhead)
	if g.OneMachine {
		kinds = append(kinds, g.wall)
	}
	return kinds
}

// jumpAhead makes the clock of one node or of all nodes jump ahead. The jumps of a run add up to less than TraceSpare.
func (g *generator) jumpAhead() {
	amount := pick(g.rnd, g.MinTTL/2, g.MaxTTL, 10*time.Minute)
	g.add(0, Fault{Verb: Step, To: pick(g.rnd, g.node(), Target{'n', -1}), For: g.upTo(amount)})
}

// hasTraceWithoutUptime reports whether a dispute has dropped the uptime of the clients' common machine, for the sake of clones.
// The manual says that a further step can then give two holders.
func (s *server) hasTraceWithoutUptime() bool {
	return slices.ContainsFunc(s.model.Keys(s.clock()), func(key string) bool {
		value, _ := s.model.Get(key, s.clock())
		texts := append(slices.Collect(maps.Keys(s.model.Scores(key))), value.Text)
		return isTrace(key) && slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(text, " m 0 1 ") })
	})
}

func isTrace(key string) bool {
	return strings.HasSuffix(key, "}:trace") || strings.HasSuffix(key, "}:traces")
}

// isBoundedTrace reports whether key has traces, and expires in time. A lease leaves one if its release is lost.
func (s *server) isBoundedTrace(key string) bool {
	if !isTrace(key) {
		return false
	}
	s.counts.add("trace: left by a lease that was not released")
	value, _ := s.model.Get(key, s.clock())
	expires := max(value.Expires, s.model.Expiry(key))
	return expires != 0 && expires <= s.clock()/1000+protocol.TraceSpare+protocol.MaxTraceLead
}
