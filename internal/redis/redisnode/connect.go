package redisnode

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/codec"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
)

// loginTimeout bounds the login, and the first answer.
const loginTimeout = time.Second

// connection is a socket to a server that has accepted the login.
type connection struct {
	net.Conn
	r         *bufio.Reader // reads from the server
	address   string        // the address that was dialled
	user      string        // the user that has logged in
	runID     string        // empty if the server does not report a run_id
	isReplica bool          // at the login; always false in best-effort mode
	proxy     proxyKind
	// target makes another connection like this one.
	target    target
	loginTook time.Duration
	lifetime  context.Context
	cancel    context.CancelCauseFunc // ends lifetime, with the reason
	// subscribes is set if the connection carries a subscription, and inUse once it has carried a hello.
	subscribes, inUse atomic.Bool
	// abandoned is set if the server was still answering as a master when the address led to another one.
	abandoned atomic.Bool
	// metReplica is set once a later connection has reached a replica. connSet.mu guards it.
	metReplica bool
}

// Close closes the socket immediately. Closing the TLS connection would first send an alert, which
// blocks for seconds if the network has stopped accepting data.
func (c *connection) Close() error {
	if secure, ok := c.Conn.(*tls.Conn); ok {
		return secure.NetConn().Close()
	}
	return c.Conn.Close()
}

// emptyWrite returns a write that changes nothing, for roundTrip. A replica refuses it.
func (c *connection) emptyWrite(keys protocol.Keyspace) []string {
	write := []string{"DEL", keys.Nothing()}
	if c.proxy != noProxy {
		return codec.AtKey(keys.Guard(), write)
	}
	return write
}

// connectOnce makes a connection to t and logs in. proxy is what the address is already known to lead to.
func connectOnce(ctx context.Context, t target, as backend.Credentials, proxy proxyKind) (*connection, error) {
	made := t.dialer.dial(ctx, t)
	if made.err != nil {
		return nil, made.handshake.advise(t, made.err)
	}
	c := &connection{Conn: made.conn, r: bufio.NewReader(made.conn), address: t.Address, proxy: proxy, target: t}
	began := time.Now()
	if err := c.logIn(ctx, t, as); err != nil {
		c.Close()
		if t.detectsProxy && proxy == noProxy && isHangUp(err) && (t.wasTwemproxy || isTwemproxy(ctx, t)) {
			return connectOnce(ctx, t, as, twemproxy)
		}
		return nil, made.handshake.advise(t, err)
	}
	c.loginTook = time.Since(began)
	return c, nil
}

// roundTrip sends commands on a connection that is not shared yet. After an error it returns the replies
// that it has read so far.
func (c *connection) roundTrip(ctx context.Context, commands ...[]string) (replies []any, err error) {
	stop := context.AfterFunc(ctx, func() { c.Close() })
	defer stop()
	var out []byte
	for _, args := range commands {
		out = resp.AppendCommand(out, args)
	}
	if err := c.SetDeadline(time.Now().Add(loginTimeout)); err != nil {
		return nil, err
	}
	// If the write fails, reading may show the reason: in TLS 1.3 a server checks the client's certificate
	// after the client has begun to write.
	_, _ = c.Write(out)
	for _, args := range commands {
		reply, err := resp.Read(c.r)
		if err != nil {
			return replies, fmt.Errorf("%s: %w", args[0], err)
		}
		replies = append(replies, reply)
	}
	return replies, c.SetDeadline(time.Time{})
}
