package redisnode

import (
	"context"
	"errors"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// pingTimeout is how long a server may be silent after a ping. A holder must give a dead connection
// up sooner than its rivals, which wait for giveUpAfter unless they find that it was dropped.
const pingTimeout = time.Second

var errConnectionEnded = errors.New("redisnode: the connection has ended")

// pinnedConn is a protocol.Connection: one pipe, which is not dialled again when it ends.
type pinnedConn struct {
	pipe *pipe
	// unusedKey is a key of the namespace that never exists.
	unusedKey string
}

// pin returns the connection that commands went to last. It may have ended since.
func (c *reconn) pin(keys protocol.Keyspace) (protocol.Connection, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pipe == nil {
		return nil, outage(errConnectionEnded)
	}
	return pinnedConn{pipe: c.pipe, unusedKey: keys.Nothing()}, nil
}

func (c pinnedConn) send(r request) {
	if !c.pipe.send(r) {
		r.fail(notSent(errConnectionEnded))
	}
}

// Server implements protocol.Connection.
func (c pinnedConn) Server() string { return c.pipe.conn.address }

// WasDropped implements protocol.Droppable.
func (c pinnedConn) WasDropped() bool {
	c.pipe.mu.Lock()
	defer c.pipe.mu.Unlock()
	return c.pipe.err == errDropped
}

// OnClose implements protocol.Connection.
func (c pinnedConn) OnClose(f func()) { context.AfterFunc(c.pipe.conn.life, f) }

// Ping implements protocol.Connection. A master that was replaced still answers PING. So this is
// a write that changes nothing, whose READONLY or MOVED ends the pipe.
func (c pinnedConn) Ping() {
	before := c.pipe.answers()
	ping := &commandBatch{commands: [][]string{{"DEL", c.unusedKey}}, ended: make(chan error, 1)}
	c.send(ping)
	select {
	case <-ping.ended:
	case <-time.After(pingTimeout):
		c.pipe.endIfSilentSince(before, errQuiet)
	}
}
