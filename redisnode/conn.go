package redisnode

import (
	"bufio"
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock/redisnode/internal/resp"
)

// reconn is a Conn that connects on first use, and reconnects on the next use after a connection ends.
type reconn struct {
	target target
	// route finds the server. It is nil if the server is at the target's address.
	route    *route
	lifetime context.Context
	cancel   context.CancelCauseFunc

	mu           sync.Mutex    // guards what follows, up to awaitingDial
	pipe         *pipe         // the newest, nil before the first use
	ended        chan struct{} // is closed once that pipe has finished all its requests
	dialing      bool          // the next connection is being made
	awaitingDial []request     // the requests that wait for it
	goroutines   sync.WaitGroup
	conns        connSet

	// unusedKey is a key of the last hello's namespace that never exists. It is nil for a sentinel.
	unusedKey    atomic.Pointer[string]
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
	if c.needsDial() {
		before := c.ended
		ended := make(chan struct{})
		c.dialing = true
		c.ended = ended
		c.goroutines.Go(func() {
			defer close(ended)
			if before != nil { // it may still have requests, and these must not be overtaken
				<-before
			}
			c.open()
		})
	}
	if c.dialing {
		c.awaitingDial = append(c.awaitingDial, r)
		c.mu.Unlock()
		return
	}
	p := c.pipe
	c.mu.Unlock()
	if !p.send(r) {
		c.send(r)
	}
}

// needsDial reports whether there is no usable connection, and no dial in progress. c.mu is held.
func (c *reconn) needsDial() bool {
	if c.dialing {
		return false
	}
	return c.pipe == nil || c.pipe.isClosed()
}

// openPipe returns the connection that the next request takes, or nil if that has to be made first.
func (c *reconn) openPipe() *pipe {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.dialing || c.needsDial() {
		return nil
	}
	return c.pipe
}

// hangUp makes the next request dial again. Requests in flight get their answers.
func (c *reconn) hangUp() {
	c.mu.Lock()
	p := c.pipe
	c.mu.Unlock()
	if p != nil {
		p.retire()
	}
}

// address returns the address of the server that commands were last sent to, or "".
func (c *reconn) address() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pipe == nil {
		return ""
	}
	return c.pipe.conn.address
}

// remote is the IP address and port that commands went to last, or the zero value.
func (c *reconn) remote() netip.AddrPort {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pipe == nil {
		return netip.AddrPort{}
	}
	remote, _ := netip.ParseAddrPort(c.pipe.conn.RemoteAddr().String())
	return remote
}

// withdraw reports whether r has not been sent, and will not be.
func (c *reconn) withdraw(r request) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return remove(&c.awaitingDial, r)
}

// open connects, and returns when that connection has ended.
func (c *reconn) open() {
	conn, err := c.connectToNode(c.lifetime)
	if err != nil {
		for _, r := range c.dialed(nil) {
			r.fail(notSent(err))
		}
		return
	}
	defer c.conns.remove(conn)
	p := newPipe(conn)
	p.overdue = func(answers int64) { c.replaceIfDropped(p, answers) }
	forget := context.AfterFunc(conn.lifetime, func() { p.end(context.Cause(conn.lifetime)) })
	defer forget()
	if c.route != nil {
		c.useForCommands(conn)
	}
	c.dialed(p)
	// Only a pipe gets the large buffer, and only while it reads. Most other connections send one request.
	err = p.read(bufio.NewReaderSize(conn.r, resp.BufferSize))
	if err == errDropped && c.route != nil && c.route.dropped != nil {
		c.route.dropped()
	}
	// A subscription would notice a dropped connection late, and a demoted master never. Without a run_id
	// the next connection cannot tell whether the address leads elsewhere by then.
	if err == errWrongServer || err == errDropped || conn.runID == "" {
		c.conns.endAll(errWrongServer)
	}
}

// dialed ends a dial, and returns the requests that waited for it. If there is a connection they
// leave in order, and before anything newer: a release must not overtake its acquire.
func (c *reconn) dialed(p *pipe) []request {
	c.mu.Lock()
	defer c.mu.Unlock()
	waiting := c.awaitingDial
	c.pipe = p
	c.dialing = false
	c.awaitingDial = nil
	if p != nil {
		p.start(waiting)
	}
	return waiting
}

// Close implements Conn.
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
