package redisnode

import (
	"errors"
	"io"
	"sync/atomic"
	"time"

	"example.com/redlock/internal/shared/wait"
)

// A NAT or a firewall may drop a connection without telling either end. That looks like a slow server,
// but a new connection tells the two apart, because a slow server is slow there too.

const (
	// silenceTimeout is how long a subscription may be quiet before a ping, and again after it.
	silenceTimeout = time.Second
	// giveUpAfter is how long a server may stay silent before the pending requests fail. The kernel would wait
	// for minutes if packets are being dropped.
	giveUpAfter = 2 * time.Second
	// overdueAfter, plus a round trip, is the silence after which a new connection is tried. Together
	// with replaceGrace it outlasts the 200 ms after which TCP sends a lost packet again.
	overdueAfter = 190 * time.Millisecond
	// slownessWindow is how long a slow answer raises the threshold for overdue answers, so that an
	// overloaded server does not get a new connection for each request.
	slownessWindow = 5 * time.Second
	// replaceGrace, plus one round trip, is how long the old connection has after the new one has answered.
	// A server that wakes up answers its connections in any order.
	replaceGrace = 50 * time.Millisecond
	// replaceInterval is the minimum time between replacements, so that a slow request gets through at its next try.
	replaceInterval = giveUpAfter
	// silenceTick is the step in which silence is counted. Counting steps leaves out the time for which
	// this process was suspended.
	silenceTick = 25 * time.Millisecond
)

var (
	errNoAnswer = errors.New("the server does not answer")
	errDropped  = errors.New("the network has dropped the connection")
)

// silence measures how long a server has been silent while a reply was pending. pipe.mu guards it.
type silence struct {
	timer    *time.Timer // calls checkSilence
	armed    bool
	length   time.Duration
	received int64 // pipe.received when it began
	reported bool  // pipe.overdue was told of it

	// slowest is the longest of the recent silences that an answer has ended. It counts until slowUntil.
	slowest   time.Duration
	slowUntil time.Time
}

// restart ends a silence, because more bytes have arrived.
func (s *silence) restart(received int64) {
	if s.length >= overdueAfter {
		s.slowest = max(s.recentSlowness(), s.length)
		s.slowUntil = time.Now().Add(slownessWindow)
	}
	s.length = 0
	s.received = received
	s.reported = false
}

func (s *silence) recentSlowness() time.Duration {
	if time.Now().After(s.slowUntil) {
		return 0
	}
	return s.slowest
}

// watch arms the timer that notices a silent server. p.mu is held.
func (p *pipe) watch() {
	s := &p.silence
	if s.armed {
		return
	}
	s.armed = true
	if s.timer == nil {
		s.timer = time.AfterFunc(silenceTick, p.checkSilence)
	} else {
		s.timer.Reset(silenceTick)
	}
}

func (p *pipe) checkSilence() {
	p.mu.Lock()
	defer p.mu.Unlock()
	s, received := &p.silence, p.received.Load()
	if p.err != nil || p.pending.len() == 0 {
		s.restart(received)
		s.armed = false
		return
	}
	s.length += silenceTick
	overdue := overdueAfter + max(p.conn.loginTook, 2*s.recentSlowness())
	switch {
	case received != s.received:
		s.restart(received)
	case s.length >= giveUpAfter:
		p.stall()
		s.armed = false
		return
	case p.overdue != nil && s.length >= overdue && !s.reported:
		s.reported = true
		go p.overdue(s.received)
	}
	s.timer.Reset(silenceTick)
}

// countingReader counts bytes, because a large reply that is still arriving is a sign of life too.
type countingReader struct {
	io.Reader
	count *atomic.Int64
}

func (r countingReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	r.count.Add(int64(n))
	return n, err
}

// endIfSilentSince ends the connection unless it has received more by now, and reports whether it did.
func (p *pipe) endIfSilentSince(received int64, why error) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	silent := p.received.Load() == received
	if silent {
		p.fail(why)
	}
	return silent
}

// replaceIfDropped ends p if the server answers on a new connection while p stays silent. The next
// request then dials as usual, with all the checks of its route.
func (c *reconn) replaceIfDropped(p *pipe, received int64) {
	ctx, end, err := c.track(p.conn.lifetime)
	if err != nil {
		return
	}
	defer end()
	if received == 0 || !c.replacing.TryLock() { // without any answer, p is a new connection itself
		return
	}
	defer c.replacing.Unlock()
	if time.Since(c.lastReplaced) < replaceInterval {
		return
	}
	conn, err := connect(ctx, p.conn.target)
	if err != nil {
		return
	}
	// A proxy may answer the login itself, and a master that pauses writes for a failover answers it too.
	if keys := c.keys.Load(); keys != nil {
		_, err = conn.roundTrip(ctx, conn.emptyWrite(*keys))
	}
	conn.Close()
	if err != nil {
		return
	}
	if wait.Sleep(ctx, replaceGrace+p.conn.loginTook) {
		if p.endIfSilentSince(received, errDropped) {
			c.lastReplaced = time.Now()
		}
	}
}
