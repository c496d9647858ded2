package redisnode

import (
	"context"
	"errors"
	"net"
	"time"

	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

// pingOverdueAfter is how long a server may be silent after a ping before new connections are tried, one
// after another. A holder must not wait for giveUpAfter, because other clients may reach the recovered
// server sooner. It must not close the connection either, because the server may only be slow.
const pingOverdueAfter = time.Second

var errConnectionEnded = errors.New("the connection has ended")

// pinnedConn is a protocol.Connection: one session of a pipe, which is not dialled again when it ends.
// Best-effort requests use the one that carried the last hello, so they cannot reach a new server process unnoticed.
type pinnedConn struct {
	pipe    *pipe
	session *session
	keys    protocol.Keyspace
}

// pin returns the connection that commands went to last. It may have ended since.
func (c *reconn) pin(keys protocol.Keyspace) (protocol.Connection, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pipe == nil {
		return nil, outageError(errConnectionEnded)
	}
	c.pipe.conn.inUse.Store(true)
	session, _ := c.pipe.currentSession()
	return pinnedConn{pipe: c.pipe, session: session, keys: keys}, nil
}

func (c pinnedConn) send(r request) {
	if !c.pipe.send(c.session, r) {
		r.fail(notSent(errConnectionEnded))
	}
}

// Server implements protocol.Connection.
func (c pinnedConn) Server() string { return c.pipe.conn.address }

// WasDropped implements protocol.Connection.
func (c pinnedConn) WasDropped() bool {
	c.pipe.mu.Lock()
	defer c.pipe.mu.Unlock()
	_, byNetwork := errors.AsType[*net.OpError](c.pipe.err) // a reset has several codes, and others on Windows
	return byNetwork || c.pipe.err == errDropped
}

// OnClose implements protocol.Connection.
func (c pinnedConn) OnClose(f func()) { context.AfterFunc(c.session, f) }

// Ping implements protocol.Connection. A master that was replaced still answers PING. So this is
// a write that changes nothing, whose READONLY or MOVED ends the pipe.
func (c pinnedConn) Ping() {
	before := c.pipe.received.Load()
	ping := &commandBatch{commands: [][]string{{"DEL", c.keys.Nothing()}}, guard: c.keys.Guard(), ended: make(chan error, 1)}
	c.send(ping)
	for delay := pingOverdueAfter; ; delay = client.RedialInterval {
		select {
		case <-ping.ended:
			return
		case <-time.After(delay):
		}
		if c.pipe.received.Load() != before {
			return
		}
		c.checkUrgently(before)
	}
}

// checkUrgently tries a new connection immediately. If that works while the pinned connection has still
// received only the given number of bytes, it closes the pinned connection.
func (c pinnedConn) checkUrgently(received int64) {
	urgent := c.pipe.conn.target.urgent
	urgent.Add(1)
	defer urgent.Add(-1)
	c.pipe.overdue(received)
}
