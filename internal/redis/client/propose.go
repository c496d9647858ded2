package client

import (
	"math"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// updateOffset moves the offset as little as is needed to lie within the reading.
func (l *Link) updateOffset(r ClockReading) {
	if l.offset == 0 || l.offset > r.Hi {
		l.offset = r.Lo
	}
	l.offset = max(l.offset, r.Lo)
}

// Time is what the node's clock shows at now, or a little less, in microseconds since 1970.
func (l *Link) Time(now Instant) int64 { return (now.Sub(0) + l.offset).Microseconds() }

// OwnClockMoved records that our own clock moved, and not those of the nodes. The host has put it
// forward by skipped.
func (m *Machine) OwnClockMoved(now Instant, skipped time.Duration) {
	for i := range m.links {
		l := &m.links[i]
		if l.Clock.Suspect(now) > 0 { // its offset has followed the movement
			l.offset -= skipped
		}
		l.Clock.Forget()
	}
}

// Propose implements Proposer. The time is one that a majority of the nodes' clocks has reached.
// So all clients agree on it, whatever their own clocks show, and a minority cannot make tokens
// leap. While fewer clocks are known, it is the earliest of them and ours.
func (m *Machine) Propose(now Instant, name string) (micros, highest uint64) {
	const unknown = math.MinInt64
	shard := protocol.Shard(name)
	earliest := int64(math.MaxInt64)
	for i := range m.links {
		if l := &m.links[i]; l.ready {
			highest = max(highest, l.seen[shard], l.guard.Floor)
			earliest = min(earliest, l.Time(now))
		}
	}
	offset := m.kthSmallest(m.cfg.Nodes-Majority(m.cfg.Nodes), func(l *Link) time.Duration {
		if !l.ready {
			return unknown
		}
		return l.offset
	})
	at := (now.Sub(0) + offset).Microseconds()
	if offset == unknown {
		at = min(earliest, m.host.Wall())
	}
	micros = uint64(min(max(at, 1), protocol.MaxExact-1))
	// Callers keep their order, unless the clocks have gone back by more than a reading can err.
	if micros <= m.proposed && m.proposed-micros < uint64(slowestAnswer.Microseconds()) {
		micros = m.proposed + 1
	}
	m.proposed = micros
	return micros, highest
}
