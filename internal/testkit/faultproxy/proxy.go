// Package faultproxy, for Redlock's own tests, is a TCP proxy that injects network faults between
// clients and one server: delays, black holes, lost replies, resets, refused connections and duplicated
// requests.
//
// All methods work on a running proxy and are safe for concurrent use. Unless noted otherwise, a
// setting applies to both existing and future connections.
package faultproxy

import (
	"fmt"
	"net"
	"sync"
	"time"

	"example.com/redlock/internal/testkit/internal/loopback"
)

// Direction is one of the two ways through a proxy.
type Direction int

// The directions.
const (
	ToServer Direction = iota
	ToClient
)

// Mode determines what happens to the data that travels in one direction.
type Mode int

// Hold and Swallow never close or reset a connection. They also hide from each side that the other side
// has closed it.
const (
	// Pass delivers the data.
	Pass Mode = iota
	// Hold buffers the data until the mode is Pass again, like a network that recovers before either side
	// times out.
	Hold
	// Swallow discards the data. Because a stream cannot continue after a gap, a connection that has lost
	// data is cut when the mode changes.
	Swallow
)

// Stats holds the totals since Start. Bytes and commands are counted when they reach the proxy, even if
// they are never delivered.
type Stats struct {
	Accepted   int   // connections
	Open       int   // connections now
	BytesIn    int64 // from clients
	BytesOut   int64 // from the server
	Commands   int64 // from clients, complete; means nothing if they do not speak RESP
	Duplicated int64 // commands that the server answered twice
}

// Proxy forwards connections to its upstream server. It injects no faults by default.
type Proxy struct {
	port loopback.Port
	work sync.WaitGroup // all goroutines but the accepting one

	life      sync.Mutex // serializes Refuse and Close
	listener  net.Listener
	accepting sync.WaitGroup
	closed    bool

	mu         sync.Mutex
	upstream   string
	lanes      [2]lane // by Direction
	duplicates int     // commands still to be sent twice
	sessions   map[*session]struct{}
	stats      Stats
}

// lane is what the controls say about one direction.
type lane struct {
	mode    Mode
	changed chan struct{} // closed when the mode changes
	delay   time.Duration
	cut     int64 // bytes until a cut; negative: none
}

// Start starts a proxy on a free loopback port for the server at upstream, given as host:port. Call
// Close to stop it.
func Start(upstream string) (*Proxy, error) {
	port, l, err := loopback.Listen(0)
	if err != nil {
		return nil, fmt.Errorf("faultproxy: start: %w", err)
	}
	p := &Proxy{
		port:     port,
		upstream: upstream,
		sessions: map[*session]struct{}{},
	}
	for d := range p.lanes {
		p.lanes[d] = lane{changed: make(chan struct{}), cut: -1}
	}
	p.accept(l)
	return p, nil
}

// Addr returns host:port, for clients.
func (p *Proxy) Addr() string { return p.port.Addr() }

// URL returns the address in the form that redlock.Open takes.
func (p *Proxy) URL() string { return "redis://" + p.Addr() }

// SetDelay delays the data that arrives from now on. It adds latency without limiting bandwidth.
func (p *Proxy) SetDelay(d Direction, delay time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lanes[d].delay = delay
}

// SetMode sets what happens to data in one direction from now on. For example, with Swallow and
// ToClient the server executes requests, but its replies are lost.
func (p *Proxy) SetMode(d Direction, m Mode) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := &p.lanes[d]
	if l.mode == m {
		return
	}
	l.mode = m
	close(l.changed)
	l.changed = make(chan struct{})
	for s := range p.sessions {
		if s.holed[d] {
			s.closeLocked(true)
		}
	}
}

// CutAfter lets n more bytes pass in the given direction, counted over all connections, and then resets
// both ends of the connection that carries the next byte. For example, with ToClient and n = 0 the
// server executes a request, but the client gets a reset instead of the reply. A negative n cancels the
// cut.
func (p *Proxy) CutAfter(d Direction, n int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lanes[d].cut = n
}

// Cut resets both ends of every connection.
func (p *Proxy) Cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for s := range p.sessions {
		s.closeLocked(true)
	}
}

// Abandon simulates a power failure on the server's host: existing connections receive nothing more,
// and are not closed. If reset is true, a client that sends data gets a reset, as from a host that has
// rebooted. Otherwise the data is lost. New connections are not affected.
func (p *Proxy) Abandon(reset bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for s := range p.sessions {
		s.abandoned = [2]fate{ToServer: mute, ToClient: mute}
		if reset {
			s.abandoned[ToServer] = cut
		}
	}
}

// Duplicate sends each of the next n commands to the server twice in a row. The client sees only the
// second reply. Connections with subscriptions are not affected.
func (p *Proxy) Duplicate(n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.duplicates = n
}

// Retarget forwards new connections to a different server. Existing connections are not affected, so
// call Cut to make their clients reconnect.
func (p *Proxy) Retarget(upstream string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.upstream = upstream
}

// Stats returns the counts so far.
func (p *Proxy) Stats() Stats {
	p.mu.Lock()
	defer p.mu.Unlock()
	st := p.stats
	st.Open = len(p.sessions)
	return st
}

// Refuse sets whether the port refuses new connections, as if no server were listening. It returns an
// error if the port cannot be reopened.
func (p *Proxy) Refuse(on bool) error {
	p.life.Lock()
	defer p.life.Unlock()
	switch {
	case p.closed:
		return fmt.Errorf("faultproxy: %s is closed", p.Addr())
	case on:
		p.stopAccepting()
	case p.listener == nil:
		l, err := p.port.ListenAgain()
		if err != nil {
			return fmt.Errorf("faultproxy: accept again: %w", err)
		}
		p.accept(l)
	}
	return nil
}

// Close closes all connections and stops the proxy. It is safe to call more than once.
func (p *Proxy) Close() error {
	p.life.Lock()
	defer p.life.Unlock()
	p.closed = true
	p.stopAccepting()
	p.Cut()
	p.work.Wait()
	p.port.Release()
	return nil
}

func (p *Proxy) accept(l net.Listener) {
	p.listener = l
	p.accepting.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			p.begin(conn.(*net.TCPConn))
		}
	})
}

func (p *Proxy) stopAccepting() {
	if p.listener == nil {
		return
	}
	_ = p.listener.Close()
	p.accepting.Wait()
	p.listener = nil
}

func (p *Proxy) duplicating() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.duplicates > 0
}

// takeDuplicate tells whether the session may send a command twice, and makes a
// note of the reply to take out.
func (p *Proxy) takeDuplicate(s *session, reply int64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.duplicates <= 0 {
		return false
	}
	p.duplicates--
	s.surplus = append(s.surplus, reply)
	return true
}

// takeOut tells whether a reply is one that the client does not expect.
func (p *Proxy) takeOut(s *session, reply int64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(s.surplus) == 0 || s.surplus[0] != reply {
		return false
	}
	s.surplus = s.surplus[1:]
	p.stats.Duplicated++
	return true
}

func (p *Proxy) count(add func(*Stats)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	add(&p.stats)
}

func (p *Proxy) delay(d Direction) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lanes[d].delay
}

// admit waits while the direction holds. Then it tells how many of n bytes may
// go on, and what becomes of the connection after them.
func (p *Proxy) admit(s *session, d Direction, n int) (pass int, then fate) {
	for {
		p.mu.Lock()
		pass, then, changed := p.admitLocked(s, d, n)
		p.mu.Unlock()
		if changed == nil {
			return pass, then
		}
		select {
		case <-changed:
		case <-s.ctx.Done():
			return 0, mute
		}
	}
}

// admitLocked is one look of admit. It returns the channel to wait for if the
// direction holds.
func (p *Proxy) admitLocked(s *session, d Direction, n int) (pass int, then fate, changed <-chan struct{}) {
	l := &p.lanes[d]
	switch {
	case s.abandoned[d] != live:
		return 0, s.abandoned[d], nil
	case l.mode == Hold:
		return 0, mute, l.changed
	case l.mode == Swallow:
		s.holed[d] = true
		return 0, mute, nil
	case l.cut >= 0 && int64(n) > l.cut:
		pass, l.cut = int(l.cut), -1
		return pass, cut, nil
	case l.cut >= 0:
		l.cut -= int64(n)
	}
	return n, live, nil
}
