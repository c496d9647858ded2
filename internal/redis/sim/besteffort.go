package sim

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"example.com/redlock/internal/redis/guard"
	"example.com/redlock/internal/redis/nodemodel"
	"example.com/redlock/internal/redis/protocol"
)

// BestEffortConfig generates the configuration of a run in which some or all clients lock in
// best-effort mode. Nodes lose data only in the runs that are BeyondAssumptions.
func BestEffortConfig(seed uint64) Config {
	c := GenerateConfig(seed)
	rnd := stream(seed, streamVariant)
	c.BestEffort, c.BeyondAssumptions = 1+rnd.IntN(c.Clients), rnd.IntN(3) == 0
	c.Floor = pick[uint64](rnd, 0, epoch+uint64((24*time.Hour).Microseconds()))
	return c
}

// bestEffort reports whether a client locks in best-effort mode.
func (c Config) bestEffort(client int) bool {
	return c.BestEffort > 0 && client >= c.Clients-c.BestEffort
}

// maxTTL returns a client's configured MaxTTL. In best-effort mode, it may differ from the nodes' MaxTTL.
func (c Config) maxTTL(client int) time.Duration {
	if c.bestEffort(client) {
		return c.MinTTL
	}
	return c.MaxTTL
}

// longestTTL returns the longest TTL that any client requests.
func (c Config) longestTTL() time.Duration {
	if c.BestEffort > 0 && !c.Reclaims {
		return 2 * c.MaxTTL
	}
	return c.MaxTTL
}

// setFloor stores Config.Floor in the node's guard, as if an earlier quarantine had left it there.
func (s *server) setFloor(guardText string) {
	g, _ := protocol.ParseGuard(guardText)
	g.Floor = s.cfg.Floor
	s.model.Set(keyspace.Guard(), nodemodel.Value{Text: g.String()})
}

// checkDeclaredLimits checks that a new lease respects the MaxTTL and the token floor stored on the nodes.
// It does not apply to runs with data loss, where the nodes may no longer know them.
func (k *caller) checkDeclaredLimits() {
	switch ttl := k.attempt.Request().TTL; {
	case k.script.losesData():
	case ttl > k.cfg.MaxTTL:
		k.violation("max TTL: %v was granted for %v", k.hold, ttl)
	case k.hold.Token <= k.cfg.Floor:
		k.violation("floor: %v is not above %d", k.hold, k.cfg.Floor)
	}
}

// protectedState is the part of a node's data that a best-effort client must leave alone.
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

// checkPreserved checks that a step of a best-effort client has neither changed the node's records nor
// shortened a lease. Shared leases are exempt, because their key expires sooner when a reader leaves.
func (s *server) checkPreserved(before protectedState) {
	if s.needsQuarantine {
		s.counts.add("best effort: served by a node that lost data")
	}
	after := s.protectedState()
	if after.records != before.records {
		s.violation("best effort: the records of n%d have changed from %+v to %+v", s.index, before.records, after.records)
	}
	for i, was := range before.leases {
		is, shared := after.leases[i], strings.HasSuffix(was.Text, protocol.SharedHolder)
		if is.Text == was.Text && !shared && is.Expires < was.Expires {
			s.violation("best effort: n%d has shortened %s by %d ms", s.index, lockNames[i], was.Expires-is.Expires)
		}
	}
}

// leaseToken finds the token in the value of an exclusive lease.
var leaseToken = regexp.MustCompile(`^[^:]+:(\d+)`)

// spares reports whether a node with this value of the key adopted never shortens the lease, because that may
// belong to a best-effort client.
func spares(adopted, lease string) bool {
	lastSpared, sparesAny := protocol.ParseNumber(adopted)
	var token uint64 // readers store none
	if match := leaseToken.FindStringSubmatch(lease); match != nil {
		token, _ = protocol.ParseNumber(match[1])
	}
	return sparesAny && token <= lastSpared
}

// hasSparedLease reports whether the node's clock has gone back, and has left a long lease that no client may shorten.
func (s *server) hasSparedLease() bool {
	adopted, _ := s.model.Get(keyspace.Adopted(), s.clock())
	return s.script.setsClockBack(s.index) && slices.ContainsFunc(lockNames[:], func(name string) bool {
		lease, _ := s.model.Get(keyspace.Lease(name), s.clock())
		return lease.Expires > s.clock()/1000+s.cfg.MaxTTL.Milliseconds() && spares(adopted.Text, lease.Text)
	})
}
