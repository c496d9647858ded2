package client

import (
	"math"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// readOffset moves the offset by as little as the reading asks for.
func (l *Link) readOffset(r ClockReading) {
	if l.offset == 0 || l.offset > r.Hi {
		l.offset = r.Lo
	}
	l.offset = max(l.offset, r.Lo)
}

// Time is what the node's clock shows at now, or a little less, in microseconds since 1970.
func (l *Link) Time(now Instant) int64 { return (now.Sub(0) + l.offset).Microseconds() }

// OwnClockMoved takes in that it was our clock that moved, and that it was put forward by skipped.
func (c *Machine) OwnClockMoved(now Instant, skipped time.Duration) {
	for i := range c.links {
		l := &c.links[i]
		if l.Clock.Suspect(now) > 0 { // its offset has followed the movement
			l.offset -= skipped
		}
		l.Clock.Forget()
	}
}

// Propose implements Proposer. The time is one that a majority of the nodes' clocks has reached.
// So all clients agree on it, whatever their own clocks show, and a minority cannot make tokens
// leap. While fewer clocks are known it is the earliest of them and ours.
func (c *Machine) Propose(now Instant, name string) (micros, highest uint64) {
	const unknown = math.MinInt64
	shard, earliest := protocol.Shard(name), int64(math.MaxInt64)
	offset := c.quantile(c.cfg.Nodes-Majority(c.cfg.Nodes), func(l *Link) time.Duration {
		if !l.ready {
			return unknown
		}
		highest, earliest = max(highest, l.seen[shard], l.guard.Floor), min(earliest, l.Time(now))
		return l.offset
	})
	at := (now.Sub(0) + offset).Microseconds()
	if offset == unknown {
		at = min(earliest, c.host.Wall())
	}
	micros = uint64(min(max(at, 1), protocol.MaxExact-1))
	// Callers keep their order, unless the clocks have gone back by more than a reading errs.
	if micros <= c.proposed && c.proposed-micros < uint64(slowestAnswer.Microseconds()) {
		micros = c.proposed + 1
	}
	c.proposed = micros
	return micros, highest
}
