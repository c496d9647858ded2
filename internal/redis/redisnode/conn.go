package redisnode

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// reconn connects on first use, and reconnects on the next use after a connection ends.
type reconn struct {
	target target
	// route finds the server. It is nil if the server is at the target's address.
	route    *route
	lifetime context.Context
	cancel   context.CancelCauseFunc

	mu           sync.Mutex    // guards what follows, up to awaitingDial
	pipe         *pipe         // the newest, nil before the first use
	dialEnded    chan struct{} // is closed once the last dial has sent or failed its requests
	dialing      bool          // the next connection is being made
	awaitingDial []request     // the requests that wait for it
	goroutines   sync.WaitGroup
	conns        connSet
	visits       visits

	// keys is the keyspace of the last hello. It is nil for a sentinel.
	keys         atomic.Pointer[protocol.Keyspace]
	replacing    sync.Mutex // lets one replaceIfDropped run at a time, and guards lastReplaced
	lastReplaced time.Time
}

func newConn(t target) *reconn {
	c := &reconn{target: t, conns: connSet{live: make(map[*connection]bool)}}
	c.lifetime, c.cancel = context.WithCancelCause(context.Background())
	return c
}

// send sends r over the connection, or queues it for the next one. All requests that come
// while a dial is in progress share that dial.
func (c *reconn) send(r request) {
	c.mu.Lock()
	if c.lifetime.Err() != nil {
		c.mu.Unlock()
		r.fail(notSent(errClosed))
		return
	}
	p := c.pipe
	session, open := c.session()
	if !open {
		if !c.dialing {
			c.startDial(session)
		}
		c.awaitingDial = append(c.awaitingDial, r)
		c.mu.Unlock()
		return
	}
	c.mu.Unlock()
	if !p.send(session, r) {
		c.send(r)
	}
}

// session returns the session of c.pipe or nil, and whether the next request can use it. c.mu is held.
func (c *reconn) session() (s *session, open bool) {
	if c.dialing || c.pipe == nil {
		return nil, false
	}
	return c.pipe.currentSession()
}

// startDial makes the next connection. It first waits for the requests of the previous dial and of the session
// last, which may be nil, because these must not be overtaken. c.mu is held.
func (c *reconn) startDial(last *session) {
	old, previousDial, dialEnded := c.pipe, c.dialEnded, make(chan struct{})
	c.dialing = true
	c.dialEnded = dialEnded
	c.goroutines.Go(func() {
		if previousDial != nil {
			<-previousDial
		}
		if last != nil {
			<-last.Done()
		}
		p := c.dial(old)
		close(dialEnded)
		if p != nil {
			c.serve(p)
		}
	})
}

// openPipe returns the connection that the next request takes, or nil if that has to be made first.
func (c *reconn) openPipe() *pipe {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, open := c.session(); !open {
		return nil
	}
	return c.pipe
}

// lastPipe returns the newest pipe, even if it has ended, or nil.
func (c *reconn) lastPipe() *pipe {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pipe
}

// hangUp makes the next request dial again. Requests in flight get their answers.
func (c *reconn) hangUp() {
	if p := c.lastPipe(); p != nil {
		p.retire()
	}
}

// address returns the address of the server that commands were last sent to, or "".
func (c *reconn) address() string {
	if p := c.lastPipe(); p != nil {
		return p.conn.address
	}
	return ""
}

// user is the user of the newest connection. It is empty if there is none, or if a proxy logs in for it.
func (c *reconn) user() string {
	if p := c.lastPipe(); p != nil && p.conn.proxy == noProxy {
		return p.conn.user
	}
	return ""
}

// remote is the IP address and port that commands went to last, or the zero value.
func (c *reconn) remote() (remote netip.AddrPort) {
	if p := c.lastPipe(); p != nil {
		remote, _ = netip.ParseAddrPort(p.conn.RemoteAddr().String())
	}
	return remote
}

// withdraw reports whether r has not been sent, and will not be.
func (c *reconn) withdraw(r request) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.Index(c.awaitingDial, r)
	if i >= 0 {
		c.awaitingDial = slices.Delete(c.awaitingDial, i, i+1)
	}
	return i >= 0
}

// dial connects, and sends the requests that wait for that. It returns nil if it has made no new pipe.
// old is the previous pipe, or nil. It still has its socket only if it has stalled.
func (c *reconn) dial(old *pipe) *pipe {
	conn, err := c.connectToNode(c.lifetime, !c.target.login.Sentinel)
	if old.hasSocket() && (err != nil || conn.address == old.conn.address) && c.returnTo(old) {
		if err == nil {
			c.conns.remove(conn)
			conn.Close()
		}
		return nil
	}
	if err != nil {
		for _, r := range c.dialed(nil) {
			r.fail(notSent(err))
		}
		return nil
	}
	if old.hasSocket() {
		c.conns.endIf(errReplaced, func(other *connection) bool { return other != conn })
	}
	p := newPipe(conn)
	p.encoder.Proxied = conn.proxy != noProxy
	p.overdue = func(received int64) { c.replaceIfDropped(p, received) }
	context.AfterFunc(conn.lifetime, func() { p.end(context.Cause(conn.lifetime)) })
	if c.route != nil {
		c.useForCommands(conn)
	}
	c.arrive(c.lifetime, p, conn.runID)
	c.dialed(p)
	return p
}

// serve reads the replies of p, and returns when its connection has ended.
func (c *reconn) serve(p *pipe) {
	conn := p.conn
	err := p.read(conn.r)
	session, _ := p.currentSession()
	defer session.end()
	defer c.conns.remove(conn)
	if err == errReplaced { // dial has ended the other connections
		return
	}
	if err == errDropped && c.route != nil && c.route.dropped != nil {
		c.route.dropped()
	}
	// A subscription would notice a dropped connection late, and a demoted master never. Without a run_id
	// the next connection cannot tell whether the address leads elsewhere by then.
	if err == errWrongServer || err == errDropped || conn.runID == "" {
		stalled := p.isStalled() // after a stall, a new connection for commands may already exist, and must stay
		c.conns.endIf(errWrongServer, func(other *connection) bool { return !stalled || other.subscribes.Load() })
	}
}

// dialed ends a dial, and returns the requests that waited for it. If there is a connection they
// leave in order, and before anything newer: a release must not overtake its acquire.
func (c *reconn) dialed(p *pipe) []request {
	c.mu.Lock()
	defer c.mu.Unlock()
	waiting := c.awaitingDial
	if p != nil || !c.pipe.hasSocket() {
		c.pipe = p
	}
	c.dialing = false
	c.awaitingDial = nil
	if p != nil {
		p.start(waiting)
	}
	return waiting
}

// Close closes the connections. Commands in flight fail.
func (c *reconn) Close() error {
	c.mu.Lock()
	c.cancel(errClosed)
	c.mu.Unlock()
	c.goroutines.Wait()
	return nil
}

// track registers a task that makes connections of its own. Close waits until the task calls end.
// taskCtx is cancelled when ctx is done or c is closed.
func (c *reconn) track(ctx context.Context) (taskCtx context.Context, end func(), err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lifetime.Err() != nil {
		return nil, nil, notSent(errClosed)
	}
	c.goroutines.Add(1)
	taskCtx, cancel := context.WithCancel(c.lifetime)
	stop := context.AfterFunc(ctx, cancel)
	return taskCtx, func() {
		stop()
		cancel()
		c.goroutines.Done()
	}, nil
}
