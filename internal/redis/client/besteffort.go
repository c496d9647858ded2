package client

import (
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// readTrailerBestEffort is readTrailer for a best-effort client. It checks neither the incarnation nor
// the clock, and uses only the configuration and the floor from the guard.
func (m *Machine) readTrailerBestEffort(now Instant, b *Batch, r *protocol.Reply) protocol.Guard {
	if r.Time == 0 {
		b.requireHello(now)
		return protocol.Guard{}
	}
	m.ReadClock(now, b.link.node, b.sent, r.Time)
	b.recordCounters(r) // these keep the tokens of this client in order
	shown := protocol.Heeded(r.Guard)
	if shown != b.guard {
		b.requireHello(now)
	}
	return shown
}

// TooLongError means that a best-effort lease is longer than the MaxTTL of the binding configuration
// on the node.
type TooLongError struct{ MaxTTL time.Duration }

func (e *TooLongError) Error() string {
	return "the TTL is above " + e.MaxTTL.String() + ", the max TTL that is stored on the server"
}

// exceedsMaxTTL reports whether a task would store or extend a lease for longer than the node's
// MaxTTL. Checked clients would cut such a lease short.
func (l *Link) exceedsMaxTTL(t *task) bool {
	setsExpiry := t.msg.Kind.Stores() || t.msg.Kind == protocol.Extend
	return l.declaredMaxTTL != 0 && setsExpiry && t.attempt != nil && t.attempt.req.TTL > l.declaredMaxTTL
}
