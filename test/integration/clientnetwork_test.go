package integration

import (
	"bytes"
	"cmp"
	"context"
	"net"
	"slices"
	"sync"
)

// clientNetwork carries the connections of one client, and can cut it off. A proxy would not
// do: sentinels and clusters say where the client connects.
type clientNetwork struct {
	mu   sync.Mutex // guards what follows
	open map[*clientConn]bool
	// side has the addresses that can be reached. Nil means all.
	side []string
	// news, unless nil, is what the client is not to hear. The cut to nextSide comes in its place.
	news     []byte
	nextSide []string
	// leadsTo has the addresses that another server has taken over.
	leadsTo map[string]string
}

type clientConn struct {
	net.Conn
	address string
	network *clientNetwork
}

func (n *clientNetwork) dial(ctx context.Context, network, address string) (net.Conn, error) {
	n.mu.Lock()
	server := cmp.Or(n.leadsTo[address], address)
	n.mu.Unlock()
	conn, err := new(net.Dialer).DialContext(ctx, network, server)
	if err != nil {
		return nil, err
	}
	c := &clientConn{conn, address, n}
	if !n.admit(c) {
		conn.Close()
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return c, nil
}

func (n *clientNetwork) admit(c *clientConn) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.reaches(c.address) {
		return false
	}
	if n.open == nil {
		n.open = make(map[*clientConn]bool)
	}
	n.open[c] = true
	return true
}

func (n *clientNetwork) reaches(address string) bool {
	return n.side == nil || slices.Contains(n.side, address)
}

// cut leaves the client no other addresses than these.
func (n *clientNetwork) cut(side ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.side, n.news = side, nil
	for c := range n.open {
		if !n.reaches(c.address) {
			c.Conn.Close()
		}
	}
}

// reassign gives an address to another server, and ends the connections to the one before.
func (n *clientNetwork) reassign(address, server string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.leadsTo == nil {
		n.leadsTo = make(map[string]string)
	}
	n.leadsTo[address] = server
	for c := range n.open {
		if c.address == address {
			c.Conn.Close()
		}
	}
}

// cutBeforeItHears puts the cut off until a sentinel names the server at address.
func (n *clientNetwork) cutBeforeItHears(address string, side ...string) {
	_, port, _ := net.SplitHostPort(address)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.news, n.nextSide = []byte("\r\n"+port+"\r\n"), side
}

func (n *clientNetwork) heal() { n.cut() }

// connected returns the address of each connection that the client has not closed.
func (n *clientNetwork) connected() (addresses []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.open {
		addresses = append(addresses, c.address)
	}
	return addresses
}

func (c *clientConn) Read(p []byte) (int, error) {
	size, err := c.Conn.Read(p)
	n := c.network
	n.mu.Lock()
	isNews := n.news != nil && !slices.Contains(n.nextSide, c.address) && bytes.Contains(p[:size], n.news)
	side, reached := n.nextSide, n.reaches(c.address)
	n.mu.Unlock()
	if isNews {
		n.cut(side...)
	}
	if isNews || !reached {
		return 0, net.ErrClosed
	}
	return size, err
}

func (c *clientConn) Close() error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	delete(c.network.open, c)
	return c.Conn.Close()
}
