package redisnode

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

const (
	// connectTimeout bounds the TCP and TLS handshakes. A server or network that
	// comes back is noticed when the current try ends: so this is also about
	// how long recovery takes. No node that needs longer can vote within
	// NodeTimeout.
	connectTimeout = time.Second
	// loginTimeout bounds the login behind them, and the first answer.
	loginTimeout = time.Second
	// credentialsTimeout bounds the user's function, which may ask a service for a token.
	credentialsTimeout = 10 * time.Second
)

// keepAlive makes the kernel probe an idle connection, so that one that the network
// has lost is not found out by the first command after a pause.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: time.Second, Count: 3}

// connection is a socket to a server that has accepted the login.
type connection struct {
	net.Conn
	r       *bufio.Reader // reads from the server
	address string        // that was dialled
	server  string        // its run_id, empty if the server does not report it
	life    context.Context
	end     context.CancelCauseFunc // says why
}

// Close ends the connection at once. TLS would say goodbye first, and wait for seconds where
// the network takes nothing any more.
func (c *connection) Close() error {
	if secure, ok := c.Conn.(*tls.Conn); ok {
		return secure.NetConn().Close()
	}
	return c.Conn.Close()
}

// connect makes a connection to t and logs in.
func connect(ctx context.Context, t target) (*connection, error) {
	t, err := t.withCredentials(ctx)
	if err != nil {
		return nil, err
	}
	var h handshake
	conn, err := dial(ctx, t, &h)
	if err != nil {
		return nil, h.advise(t, err)
	}
	c := &connection{Conn: conn, r: bufio.NewReader(conn), address: t.address}
	if err := c.logIn(ctx, t); err != nil {
		conn.Close()
		return nil, h.advise(t, err)
	}
	return c, nil
}

// withCredentials returns t with the credentials that are valid now.
func (t target) withCredentials(ctx context.Context) (target, error) {
	if t.credentials == nil {
		return t, nil
	}
	var err error
	ctx, cancel := context.WithTimeout(ctx, credentialsTimeout)
	defer cancel()
	t.user, t.password, err = t.credentials(ctx)
	if err != nil {
		return t, outage(fmt.Errorf("redisnode: credentials: %w", err))
	}
	return t, nil
}

// outage keeps the error of a user's function from being read as a server's refusal, whatever it says.
func outage(err error) error { return &protocol.CallError{Err: err} }

// dialPlain makes a connection without TLS.
func (t target) dialPlain(ctx context.Context) (net.Conn, error) {
	switch {
	case !t.isUrgent():
		return t.dialOnce(ctx)
	case t.dial != nil:
		return dialOverlapping(ctx, hookOverlapInterval, t.dialOnce)
	}
	return dialOverlapping(ctx, overlapInterval, t.dialOnce)
}

// isUrgent reports whether a holder is waiting to reclaim its leases.
func (t target) isUrgent() bool { return t.urgent != nil && t.urgent.Load() > 0 }

func (t target) dialOnce(ctx context.Context) (net.Conn, error) {
	if t.dial == nil {
		return (&net.Dialer{KeepAliveConfig: keepAlive}).DialContext(ctx, t.network, t.address) // it resolves the name on every dial
	}
	conn, err := t.dial(ctx, t.network, t.address)
	if err != nil {
		return nil, outage(err)
	}
	return conn, nil
}

func dial(ctx context.Context, t target, h *handshake) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	conn, err := t.dialPlain(ctx)
	if err != nil || t.tls == nil {
		return conn, err
	}
	secure := tls.Client(conn, h.watch(t.tls))
	if err := secure.HandshakeContext(ctx); err != nil {
		conn.Close()
		return nil, err
	}
	h.done = true
	return secure, nil
}

// roundTrip sends commands on a connection that nobody else uses yet. With an error it returns the
// replies that came before it.
func (c *connection) roundTrip(ctx context.Context, commands ...[]string) (replies []any, err error) {
	stop := context.AfterFunc(ctx, func() { c.Close() })
	defer stop()
	var out []byte
	for _, args := range commands {
		out = appendCommand(out, args)
	}
	if err := c.SetDeadline(time.Now().Add(loginTimeout)); err != nil {
		return nil, err
	}
	// If it fails, the reason may have arrived: in TLS 1.3 a server judges the client's
	// certificate after the client has begun to write.
	_, _ = c.Write(out)
	for _, args := range commands {
		reply, err := readReply(c.r)
		if err != nil {
			return replies, fmt.Errorf("redisnode: %s: %w", args[0], err)
		}
		replies = append(replies, reply)
	}
	return replies, c.SetDeadline(time.Time{})
}
