package redisnode

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strconv"
	"sync"
	"time"
)

const (
	// connectLimit bounds the TCP and TLS handshakes. A server or network that
	// comes back is noticed when the try under way ends: so this is also about
	// how long recovery takes. No node that needs longer can vote within
	// NodeTimeout.
	connectLimit = time.Second
	// greetLimit bounds the login behind them, and the first answer.
	greetLimit = time.Second
)

// keepAlive has the kernel look after an idle connection, so that one that the network
// has lost is not found out by the first command after a pause.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: time.Second, Count: 3}

// reconn is a Conn that connects on first use and again after each end of a connection.
type reconn struct {
	target target
	life   context.Context
	end    context.CancelCauseFunc

	mu      sync.Mutex // guards what follows, up to early
	pipe    *pipe      // the newest, nil before the first use
	dialing bool       // the next one is on its way
	early   []request  // what has to wait for it
	links   sync.WaitGroup
	servers servers
}

func newConn(t target) *reconn {
	c := &reconn{target: t}
	c.life, c.end = context.WithCancelCause(context.Background())
	return c
}

// send sends r over the connection, or has it wait for the next one. All requests that come
// while a dial is under way share that dial.
func (c *reconn) send(r request) {
	c.mu.Lock()
	if c.life.Err() != nil {
		c.mu.Unlock()
		r.fail(notSent(errClosed))
		return
	}
	if !c.dialing && (c.pipe == nil || c.pipe.over()) {
		c.dialing = true
		c.links.Go(c.open)
	}
	if c.dialing {
		c.early = append(c.early, r)
		c.mu.Unlock()
		return
	}
	p := c.pipe
	c.mu.Unlock()
	p.send(r)
}

// withdraw reports whether r has not been sent, and will not be.
func (c *reconn) withdraw(r request) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return remove(&c.early, r)
}

// open connects, and returns when that connection has ended.
func (c *reconn) open() {
	conn, err := c.reach(c.life)
	if err != nil {
		for _, r := range c.dialed(nil) {
			r.fail(notSent(err))
		}
		return
	}
	defer c.servers.leave(conn)
	p := newPipe(conn)
	forget := context.AfterFunc(conn.life, func() { p.end(context.Cause(conn.life)) })
	defer forget()
	c.dialed(p)
	// Only a pipe gets the large buffer, and only while it reads. Most connections are for one question.
	p.read(bufio.NewReaderSize(conn.r, bufferBytes))
}

// dialed ends a dial, and returns the requests that waited for it. If there is a connection they
// leave in order, and before anything newer: a release must not overtake its acquire.
func (c *reconn) dialed(p *pipe) []request {
	c.mu.Lock()
	defer c.mu.Unlock()
	early := c.early
	c.pipe, c.dialing, c.early = p, false, nil
	if p != nil {
		p.start(early)
	}
	return early
}

// Close implements Conn.
func (c *reconn) Close() error {
	c.mu.Lock()
	c.end(errClosed)
	c.mu.Unlock()
	c.links.Wait()
	return nil
}

// begin has Close wait until end is called, for what makes connections of its own. Its life
// ends with ctx, and with c.
func (c *reconn) begin(ctx context.Context) (life context.Context, end func(), err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.life.Err() != nil {
		return nil, nil, notSent(errClosed)
	}
	c.links.Add(1)
	life, cancel := context.WithCancel(c.life)
	stop := context.AfterFunc(ctx, cancel)
	return life, func() {
		stop()
		cancel()
		c.links.Done()
	}, nil
}

// connection is one to a server that has let us in.
type connection struct {
	net.Conn
	r      *bufio.Reader // what the server says
	server string        // its run_id, empty if it does not tell
	life   context.Context
	end    context.CancelCauseFunc // says why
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
	var h handshake
	conn, err := dial(ctx, t, &h)
	if err != nil {
		return nil, h.advise(t, err)
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	c := &connection{Conn: conn, r: bufio.NewReader(conn)}
	if err = c.greet(t); err != nil {
		conn.Close()
		return nil, h.advise(t, err)
	}
	return c, nil
}

func dial(ctx context.Context, t target, h *handshake) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, connectLimit)
	defer cancel()
	dialer := net.Dialer{KeepAliveConfig: keepAlive} // it resolves names anew
	conn, err := dialer.DialContext(ctx, t.network, t.address)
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

// closedDoor is what a server says to a connection that it then ends: in protected mode, and
// with as many clients as it takes. Without a login it ends it at the first long command.
var closedDoor = []string{"DENIED ", "NOAUTH ", "ERR max number of clients "}

// greet logs in, chooses the database and asks who the server is. Only with an answer is
// it known that the server reads what it is sent.
func (c *connection) greet(t target) error {
	var commands [][]string
	if t.password != "" {
		user := t.user
		if user == "" { // unlike AUTH without a user, this works also where that one needs no password
			user = "default"
		}
		commands = append(commands, []string{"AUTH", user, t.password})
	}
	if t.db != 0 {
		commands = append(commands, []string{"SELECT", strconv.Itoa(t.db)})
	}
	commands = append(commands, []string{"INFO", "server"})
	var out []byte
	for _, args := range commands {
		out = appendCommand(out, args)
	}
	if err := c.SetDeadline(time.Now().Add(greetLimit)); err != nil {
		return err
	}
	// If it fails, the reason may have arrived: in TLS 1.3 a server judges the client's
	// certificate after the client has begun to write.
	_, _ = c.Write(out)
	for _, args := range commands {
		reply, err := readReply(c.r)
		if err != nil {
			return fmt.Errorf("redisnode: %s: %w", args[0], err)
		}
		switch reply := reply.(type) {
		case serverError:
			// INFO is there for any answer. A server that lets nobody in says so and hangs up.
			if args[0] != "INFO" || containsAny(string(reply), closedDoor) {
				return reply
			}
		case string:
			c.server = infoFields(reply)["run_id"]
		}
	}
	return c.SetDeadline(time.Time{})
}
