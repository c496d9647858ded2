//go:build linux

package budget

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/replay"
	"example.com/redlock/test/internal/stage"
)

// fault is what a port does to its connections.
type fault string

const (
	none            fault = ""
	refuses         fault = "refuses"
	closes          fault = "accepts and closes"
	silent          fault = "is silent"
	refusesLogin    fault = "refuses the login"
	reachesReplica  fault = "also reaches a replica"
	dropsAfterLogin fault = "drops connections after the login"
	dropsAtOnce     fault = "drops connections at once"
	dropsSoon       fault = "drops connections soon"
	closesMost      fault = "closes most connections and drops the rest"
)

// lifetimes says how long a connection works under the faults that drop it by time. The shorter time is enough for
// a few requests. With the longer one, a client that always reconnects immediately would still log in too often.
// Each lifetime starts once the server has replied and the client has sent a login or a request, because on a busy machine
// either half of gRPC's handshake can take longer.
var lifetimes = map[fault]time.Duration{dropsAtOnce: shortLifetime, closesMost: shortLifetime, dropsSoon: 1500 * time.Millisecond}

const shortLifetime = 20 * time.Millisecond

type cost struct{ connections, logins, requests float64 }

func (c cost) per(minutes float64) cost {
	return cost{c.connections / minutes, c.logins / minutes, c.requests / minutes}
}

func (c cost) exceeds(limit cost) bool {
	return c.connections > limit.connections || c.logins > limit.logins || c.requests > limit.requests
}

func (c cost) String() string {
	return fmt.Sprintf("%.0f connections, %.0f logins and %.0f requests", c.connections, c.logins, c.requests)
}

// network is the ports of one client, in the order of the store's servers.
type network []*port

// dial is a redlock.Options.Dial. Its connections are in memory, so that they work in virtual time.
func (n network) dial(ctx context.Context, _, address string) (net.Conn, error) {
	for _, p := range n {
		if p.server.address != address {
			continue
		}
		stage.Sleep(ctx, time.Millisecond) // requests share a dial only while it lasts
		if p.countIfRefused(1) {
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
		}
		near, far := net.Pipe()
		p.accept(far)
		return near, nil
	}
	return nil, fmt.Errorf("%s is no server of the store", address)
}

// port stands between one client and one server. It injects a fault, and counts what the client sends.
type port struct {
	t      *testing.T
	store  *store
	server server
	// front is where the client connects over TCP, under the name hostPort. It is nil for Redis.
	front    *faultproxy.Proxy
	hostPort string
	serving  sync.WaitGroup

	mu    sync.Mutex // guards what follows
	fault fault
	cost  cost
	// accepted counts all connections, so that the servers behind a balancer can take turns.
	accepted int
	// cut is closed to end the connections so far.
	cut chan struct{}
}

func newPort(t *testing.T, s *store, to server) *port {
	p := &port{t: t, store: s, server: to, cut: make(chan struct{})}
	t.Cleanup(func() {
		close(p.cut)
		p.serving.Wait()
	})
	return p
}

// named has the ports that listen, by the first label of their host names.
var named struct {
	sync.Map
	count atomic.Int64
}

// serveNames lets the ports count refused connections. The kernel tells a port nothing of these, but a client looks
// its host name up for each.
func serveNames(t *testing.T) {
	fixture.ServeNames(t, func(label string) netip.Addr {
		found, known := named.Load(label)
		if !known {
			return netip.Addr{}
		}
		p := found.(*port)
		p.countIfRefused(p.store.dialsPerLookup / 2) // a lookup has two questions
		return netip.MustParseAddr("127.0.0.1")
	})
}

// listen makes the port available over TCP, and returns its host:port.
func (p *port) listen() string {
	if p.hostPort != "" {
		return p.hostPort
	}
	l := fixture.Listen(p.t)
	p.serving.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			p.accept(conn)
		}
	})
	p.front = fixture.Proxy(p.t, l.Addr().String())
	label := fmt.Sprint("port", named.count.Add(1))
	named.Store(label, p)
	p.hostPort = fmt.Sprint(label, ".test:", netip.MustParseAddrPort(p.front.Addr()).Port())
	return p.hostPort
}

// inject begins a fault, or ends it with none. That ends the connections, except that silence tells the client nothing.
func (p *port) inject(f fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if f == p.fault {
		return
	}
	p.fault = f
	if p.front != nil {
		if err := p.front.Refuse(f == refuses); err != nil {
			p.t.Error(err)
		}
	}
	if f != silent {
		close(p.cut)
		p.cut = make(chan struct{})
	}
}

// takeCost returns the cost since the last call.
func (p *port) takeCost() (taken cost) {
	p.mu.Lock()
	defer p.mu.Unlock()
	taken, p.cost = p.cost, cost{}
	return taken
}

func (p *port) countIfRefused(connections float64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.fault == refuses {
		p.cost.connections += connections
	}
	return p.fault == refuses
}

// countMessage returns the fault that applies to the message. One that reaches no server is no login and no request.
func (p *port) countMessage(m message) fault {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.fault == closes || p.fault == silent:
	case m.isLogin():
		p.cost.logins++
	case m.isRequest:
		p.cost.requests++
	}
	return p.fault
}

func (p *port) accept(client net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cost.connections++
	p.accepted++
	if p.fault == closesMost && p.accepted%4 != 0 { // as a balancer does whose other three servers are down
		client.Close()
		return
	}
	address, cut, lifetime := p.server.address, p.cut, lifetimes[p.fault]
	if p.fault == reachesReplica && p.accepted%3 != 0 { // as with two replicas
		address = p.server.replica
	}
	p.serving.Go(func() { p.serve(client, address, cut, lifetime) })
}

// serve forwards one connection to address, until either side closes it, cut is closed or its lifetime is over.
// A lifetime of zero is unlimited.
func (p *port) serve(client net.Conn, address string, cut <-chan struct{}, lifetime time.Duration) {
	server, err := net.Dial("tcp", address)
	if err != nil {
		p.t.Error(err)
		client.Close()
		return
	}
	ctx, hangUp := context.WithCancel(context.Background())
	defer hangUp()
	p.serving.Go(func() {
		select {
		case <-cut:
		case <-ctx.Done():
		}
		client.Close()
		server.Close()
	})
	beginLifetime := func() {
		if lifetime != 0 {
			time.AfterFunc(lifetime, hangUp)
		}
	}
	used, markUsed := context.WithCancel(ctx)
	defer markUsed()
	send := server.Write
	if p.store.clock != nil {
		beginLifetime() // replies take no time
		send = p.inLockstep(ctx, client, server)
	} else {
		p.serving.Go(func() {
			defer hangUp()
			replies := bufio.NewReader(server)
			// The first reply goes out before the lifetime begins. After an error, io.Copy fails too and ends the connection.
			_, _ = replies.Peek(1)
			_, _ = io.CopyN(unlessSilent{p, client}, replies, int64(replies.Buffered()))
			context.AfterFunc(used, beginLifetime)
			_, _ = io.Copy(unlessSilent{p, client}, replies)
		})
	}
	var sawLogin, loggedIn bool
	for requests := bufio.NewReader(client); ; {
		m, err := p.store.readMessage(requests)
		if err != nil {
			return
		}
		if m.isRequest || m.isLogin() {
			markUsed()
		}
		switch p.countMessage(m) {
		case closes:
			return
		case dropsAfterLogin:
			if loggedIn {
				return
			}
			sawLogin = sawLogin || m.isLogin()
			loggedIn = sawLogin && requests.Buffered() == 0 // what is sent with the login is part of it
		case silent:
			continue
		case refusesLogin:
			m.bytes = bytes.ReplaceAll(m.bytes, []byte(user), []byte(unknownUser))
		}
		if _, err := send(m.bytes); err != nil {
			return
		}
	}
}

// inLockstep returns a function that sends a command to Redis at the virtual time, and waits for the reply. Virtual
// time stands still while a goroutine reads from a socket, so none may wait there for anything else.
func (p *port) inLockstep(ctx context.Context, client, server net.Conn) func([]byte) (int, error) {
	// A connection in memory has no buffer, and the client may write again before it reads.
	unread := make(chan string, 1024)
	p.serving.Go(func() {
		for {
			select {
			case reply := <-unread:
				_, _ = io.WriteString(client, reply) // the next read fails too
			case <-ctx.Done():
				return
			}
		}
	})
	replies := bufio.NewReader(server)
	return func(command []byte) (int, error) {
		p.store.setClock(time.Now())
		n, err := server.Write(command)
		reply, _ := replay.Read(replies)
		if reply == "" {
			return n, cmp.Or(err, io.EOF)
		}
		unread <- reply
		return n, nil
	}
}

// unlessSilent drops what a server sends unasked during the fault.
type unlessSilent struct {
	port   *port
	client net.Conn
}

func (w unlessSilent) Write(b []byte) (int, error) {
	w.port.mu.Lock()
	drop := w.port.fault == silent
	w.port.mu.Unlock()
	if drop {
		return len(b), nil
	}
	return w.client.Write(b)
}
