package sim

import (
	"fmt"
	"time"

	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

// pin returns the connection for the reply to a best-effort hello, so that the machine can bind calls to
// it. The machine is notified when the connection closes.
func (c *conn) pin() protocol.Connection {
	c.OnClose(func() { c.machine.HandleClosed(c.now, c.server.index, c) })
	return c
}

// Server implements protocol.Connection.
func (c *conn) Server() string { return fmt.Sprintf("n%d.%d", c.server.index, c.server.failovers) }

// OnClose implements protocol.Connection.
func (c *conn) OnClose(f func()) { c.onClose = f }

// Ping implements protocol.Connection, except that it returns at once: nothing blocks in a simulation.
func (c *conn) Ping() {
	if !c.hungUp {
		query(c, func(*server) bool { return true }, func(reply *bool) {
			c.counts.addEither(reply != nil, "ping: answered", "ping: failed")
		})
	}
}

// WasDropped implements protocol.Connection.
func (c *conn) WasDropped() bool { return c.orphaned }

// reportClosed tells the machine that a pinned connection has ended. A real host does that in
// another goroutine, so the machine may write to the connection first.
func (c *conn) reportClosed() {
	if c.onClose != nil {
		c.after(c.closeLag+c.upTo(c.cfg.Latency), c.onClose)
	}
}

// write sends a batch, unless it is pinned to a connection that has ended.
func (p *peer) write(b *client.Batch) {
	switch c, pinned := b.Call.Connection.(*conn); {
	case !pinned:
		p.conn().sendBatch(b)
	case c.hungUp:
		const sent = false
		p.counts.add("batch: its connection had ended")
		p.noteFailed(p.noteWritten(p.node, &b.Call), sent)
		p.machine.HandleFailure(p.now, b, &client.Fault{Kind: client.FaultDown}, sent)
	default:
		c.sendBatch(b)
	}
}

// redialDelay is the back-off after a hello that has failed.
func (p *peer) redialDelay() time.Duration {
	if p.machine.Link(p.node).GuardsLeases() {
		return client.RedialInterval
	}
	return redialAfter
}
