package redisnode

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

// A holder may reclaim its lease after a restart, because the previous server is gone. After a move that server may
// still grant the lock to others. Both show another server process at the address, and this file tells them apart.

// visit is a connection for commands, with the id of the server process behind it.
type visit struct {
	pipe     *pipe
	serverID string
}

// visits remembers how a node at a fixed address has changed servers.
type visits struct {
	// last is the newest visit whose server has shown an id, or nil.
	last atomic.Pointer[visit]

	mu sync.Mutex // guards what follows, and is held while last is replaced
	// leftRunning is when the node last left a master that still answered, and leftSilent one whose fate is unknown.
	leftRunning, leftSilent time.Time
}

// currentVisit returns the visit of the connection for commands. It is nil unless that is open, and its server known.
func (c *reconn) currentVisit() *visit {
	if v := c.visits.last.Load(); v != nil && v.pipe.hasSocket() {
		return v
	}
	return nil
}

// arrive records the server that p leads to. If that is another process than before, it finds out what has become of
// the previous one.
func (c *reconn) arrive(ctx context.Context, p *pipe, serverID string) {
	if c.route != nil || serverID == "" {
		return
	}
	vs := &c.visits
	vs.mu.Lock()
	defer vs.mu.Unlock()
	old := vs.last.Swap(&visit{p, serverID})
	if old == nil || old.pipe == p || old.serverID == serverID {
		return
	}
	switch {
	case old.pipe.conn.abandoned.Load():
		vs.leftRunning = time.Now()
	case !old.pipe.wasDismissed():
		vs.leftSilent = time.Now()
	case c.answersAtOldIP(ctx, old, p.conn):
		vs.leftRunning = time.Now()
	}
}

// wasDismissed reports whether the other end has closed or reset the connection, or has turned out to be a replica.
func (p *pipe) wasDismissed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.err == errWrongServer || isHangUp(p.err) || errors.Is(p.err, io.ErrUnexpectedEOF) || errors.Is(p.err, syscall.EPIPE)
}

// answersAtOldIP reports whether the name has moved to another IP address, while the master of old still runs at the
// previous one. It waits only briefly, because holders wait too, and the address of a deleted pod never answers.
func (c *reconn) answersAtOldIP(ctx context.Context, old *visit, next *connection) bool {
	t, keys := old.pipe.conn.target, c.keys.Load()
	if t.dial != nil || keys == nil { // only a custom dialer knows what its connection's address means
		return false
	}
	remote := old.pipe.conn.RemoteAddr().String()
	if remote == next.RemoteAddr().String() {
		return false
	}
	t.dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return t.dialer.tcp.DialContext(ctx, network, remote)
	}
	ctx, cancel := context.WithTimeout(ctx, overdueAfter+t.dialer.allowance()+2*old.pipe.conn.loginTook)
	defer cancel()
	id, _ := masterAt(ctx, t, *keys)
	return id == old.serverID
}

// displaced is protocol.HelloReply.Displaced. It lasts for a quarantine, by when every lease of the previous server has
// ended. Best effort takes a silent server for dead, as it does after a power failure.
func (vs *visits) displaced(h protocol.Hello) bool {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	quarantine := client.QuarantineTime(time.Duration(h.Conf.MaxTTL)*time.Millisecond, 0, false)
	return time.Since(vs.leftRunning) < quarantine || !h.BestEffort && time.Since(vs.leftSilent) < quarantine
}
