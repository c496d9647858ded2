package sim

import (
	"context"

	"example.com/redlock/internal/redis/protocol"
)

// wireConn is one client's connection to a node. It wraps the memnode's session, which all clients
// share, so that a fault can end it for that client alone. A nil *wireConn is closed.
type wireConn struct {
	protocol.Connection
	ctx    context.Context
	cancel context.CancelFunc
}

// OnClose implements protocol.Connection.
func (c *wireConn) OnClose(f func()) { context.AfterFunc(c.ctx, f) }

func (c *wireConn) isOpen() bool { return c != nil && c.ctx.Err() == nil }

func (c *wireConn) close() {
	if c != nil {
		c.cancel()
	}
}

// connect returns the wire's connection within session, and opens one if necessary.
func (w *wire) connect(session protocol.Connection) *wireConn {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.conn.isOpen() || w.conn.Connection != session {
		w.counts.addEither(w.conn == nil, "connected", "reconnected")
		ctx, cancel := context.WithCancel(context.Background())
		session.OnClose(cancel)
		w.conn = &wireConn{Connection: session, ctx: ctx, cancel: cancel}
	}
	return w.conn
}

func (w *wire) connection() *wireConn {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.conn
}
