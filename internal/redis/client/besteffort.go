package client

import (
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// readUnchecked is readTrailer with best effort.
func (c *Machine) readUnchecked(now Instant, f *Batch, r *protocol.Reply) protocol.Guard {
	if r.Time == 0 {
		f.outdated(now)
		return protocol.Guard{}
	}
	c.ReadClock(now, f.link.node, f.sent, r.Time)
	f.wentBack(r) // what was seen of the counters keeps this client's tokens in order
	shown := protocol.Heeded(r.Guard)
	if shown != f.guard {
		f.outdated(now)
	}
	return shown
}

// TooLongError is why a lease with best effort gets no vote of a node that checked clients use.
type TooLongError struct{ MaxTTL time.Duration }

func (e *TooLongError) Error() string {
	return "the TTL is above " + e.MaxTTL.String() + ", the max TTL that the node was declared with"
}

// tooLong reports whether a task would store or extend a lease that checked clients cut.
func (l *Link) tooLong(t *task) bool {
	lasts := t.msg.Kind.Stores() || t.msg.Kind == protocol.Extend
	return l.declaredMaxTTL != 0 && lasts && t.attempt != nil && t.attempt.req.TTL > l.declaredMaxTTL
}
