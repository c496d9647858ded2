package sim

import (
	"strings"
	"time"

	"example.com/redlock/internal/redis/guard"
	"example.com/redlock/internal/redis/nodemodel"
	"example.com/redlock/internal/redis/protocol"
)

// BestEffortConfig makes the configuration of a run in which some clients, or all, lock with best
// effort. Only in the wild ones do nodes forget.
func BestEffortConfig(seed uint64) Config {
	c := GenerateConfig(seed)
	rnd := stream(seed, streamVariant)
	c.BestEffort, c.BeyondAssumptions = 1+rnd.IntN(c.Clients), rnd.IntN(3) == 0
	c.Floor = pick[uint64](rnd, 0, epoch+uint64((24*time.Hour).Microseconds()))
	return c
}

// bestEffort reports whether a client locks with best effort.
func (c Config) bestEffort(client int) bool {
	return c.BestEffort > 0 && client >= c.Clients-c.BestEffort
}

// maxTTL is the one that a client is configured with. With best effort it need not match the nodes'.
func (c Config) maxTTL(client int) time.Duration {
	if c.bestEffort(client) {
		return c.MinTTL
	}
	return c.MaxTTL
}

// longestTTL is the longest that any client asks for.
func (c Config) longestTTL() time.Duration {
	if c.BestEffort > 0 && !c.Reclaims {
		return 2 * c.MaxTTL
	}
	return c.MaxTTL
}

// setFloor gives the node the floor that an earlier quarantine has left.
func (s *server) setFloor(guardText string) {
	g, _ := protocol.ParseGuard(guardText)
	g.Floor = s.cfg.Floor
	s.model.Set(keyspace.Guard(), nodemodel.Value{Text: g.String()})
}

// checkDeclaredLimits demands that a winner has heeded what the nodes were declared with, if they still know it.
func (k *caller) checkDeclaredLimits() {
	switch ttl := k.attempt.Request().TTL; {
	case k.script.losesData():
	case ttl > k.cfg.MaxTTL:
		k.violation("max TTL: %v was granted for %v", k.hold, ttl)
	case k.hold.Token <= k.cfg.Floor:
		k.violation("floor: %v is not above %d", k.hold, k.cfg.Floor)
	}
}

// protectedState is what a client with best effort has to leave alone on a node.
type protectedState struct {
	records guard.State
	leases  []nodemodel.Value // by name
}

func (s *server) protectedState() protectedState {
	read, _ := s.model.Store(keyspace, s.clock()).Read() // it never fails
	p := protectedState{records: read.State}
	for _, name := range lockNames {
		lease, _ := s.model.Get(keyspace.Lease(name), s.clock())
		p.leases = append(p.leases, lease)
	}
	return p
}

// checkPreserved demands that a step with best effort has changed no record, and cut no lease. The
// key of readers ends sooner when one of them leaves.
func (s *server) checkPreserved(before protectedState) {
	if s.needsQuarantine {
		s.counts.add("best effort: served by a node that forgot")
	}
	after := s.protectedState()
	if after.records != before.records {
		s.violation("best effort: the records of n%d have changed from %+v to %+v", s.index, before.records, after.records)
	}
	for i, was := range before.leases {
		is, shared := after.leases[i], strings.HasSuffix(was.Text, protocol.SharedHolder)
		if is.Text == was.Text && !shared && is.Expires < was.Expires {
			s.violation("best effort: n%d has cut %s by %d ms", s.index, lockNames[i], was.Expires-is.Expires)
		}
	}
}
