package redisnode

import (
	"context"
	"crypto/x509"
	"errors"
	"net"
	"net/netip"
)

// route finds the server of a node that moves between servers: sentinel.go and cluster.go have one each.
type route struct {
	// find connects to the server that has the node now.
	find func(context.Context) (*connection, error)
	// replaced, unless nil, reports whether the node has since moved away from address.
	replaced func(address string) bool
	// monitor, unless nil, runs for as long as each connection for commands lasts.
	monitor func(context.Context)
	// dropped, unless nil, is told when the network has dropped the connection for commands.
	dropped func()
}

// errWrongServer ends a connection to a server that does not have the node any more.
var errWrongServer = errors.New("another server has replaced this server")

// connectByRoute is connectToNode for a node with a route.
func (c *reconn) connectByRoute(ctx context.Context) (*connection, error) {
	conn, err := c.route.find(ctx)
	if err != nil {
		return nil, err
	}
	conn.lifetime, conn.cancel = context.WithCancelCause(ctx)
	c.conns.add(conn)
	if c.route.replaced != nil && c.route.replaced(conn.address) { // the goroutine that found that out may have missed this connection
		c.conns.remove(conn)
		conn.Close()
		return nil, errWrongServer
	}
	return conn, nil
}

// useForCommands records that commands now go over conn. A subscription must be on the server that
// publishes the wakes, so subscriptions at other addresses are restarted. The reverse never happens: a
// subscription does not end the connection for commands, because its address may be just another name
// for the same server.
func (c *reconn) useForCommands(conn *connection) {
	c.conns.endIf(errWrongServer, func(other *connection) bool { return other.address != conn.address || other.runID != conn.runID })
	if c.route.monitor != nil {
		c.goroutines.Go(func() { c.route.monitor(conn.lifetime) })
	}
}

// connectNamed connects to a server whose address came from sentinels or a cluster. They often report IP
// addresses while the certificates have the URL's host name, so a certificate for either is accepted. A
// custom dialer that sets up TLS checks the name itself.
func connectNamed(ctx context.Context, t target, address string) (*connection, error) {
	conn, err := connect(ctx, t.at(address))
	_, otherName := errors.AsType[x509.HostnameError](err)
	if !otherName || t.TLS == nil || t.TLS.ServerName != "" || !hasIP(address) || hasIP(t.Hosts[0]) {
		return conn, err
	}
	listed := t.at(t.Hosts[0])
	listed.Address = address
	return connect(ctx, listed)
}

func hasIP(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	_, err := netip.ParseAddr(host)
	return err == nil
}
