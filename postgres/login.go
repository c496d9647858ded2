package postgres

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"

	"github.com/jackc/pgx/v5"

	"example.com/redlock/internal/shared/netdial"
)

// loginFunc connects to the one host of a configuration.
type loginFunc func(context.Context, *pgx.ConnConfig) (*pgx.Conn, error)

// network opens the connections for a URL. It races the addresses of a host name, because pgx would try
// them in sequence and spend the whole ConnectTimeout on each unresponsive address.
type network struct {
	dialer netdial.Dialer
	// plainPassword is set if the password may be sent without TLS.
	plainPassword bool
}

func newNetwork(config *pgx.ConnConfig) *network {
	return &network{plainPassword: allowsPlainPassword(config)}
}

// login is a loginFunc. It begins with the address that answers first, and falls back to the other
// addresses if that server is unsuitable, for example because target_session_attrs rules it out.
func (n *network) login(ctx context.Context, config *pgx.ConnConfig) (*pgx.Conn, error) {
	if isSocket(config) {
		return pgx.ConnectConfig(ctx, config)
	}
	ips, err := n.dialer.Lookup(ctx, config.Host) // here a slow lookup does not count toward ConnectTimeout
	if err != nil {
		return nil, err
	}
	conn, reached, err := n.loginAt(ctx, config, config.Host)
	if err == nil || !reached.IsValid() {
		return conn, err
	}
	// The addresses that were dialled earlier but lost the race are probably unresponsive, so try them last.
	if i := slices.Index(ips, reached); i >= 0 {
		ips = slices.Concat(ips[i+1:], ips[:i])
	}
	failures := err
	for _, ip := range ips {
		// pgx stops at these errors too. Repeating a wrong password may lock the account.
		if slices.Contains([]string{invalidPassword, noSuchDatabase, insufficientPrivilege}, sqlState(err)) {
			break
		}
		conn, _, err = n.loginAt(ctx, config, ip.String())
		if err == nil {
			return conn, nil
		}
		failures = fmt.Errorf("%w; %w", failures, err)
	}
	return nil, failures
}

// loginAt logs in to one address of host, which is a name or an IP address. It also returns the address
// that accepted the TCP connection, even if the login then failed.
func (n *network) loginAt(ctx context.Context, config *pgx.ConnConfig, host string) (*pgx.Conn, netip.Addr, error) {
	var reached atomic.Pointer[net.TCPAddr]
	var loggedIn atomic.Bool
	defer loggedIn.Store(true)
	var withheld []byte
	if !n.plainPassword {
		withheld = plainPasswordMessage(config.Password)
	}
	config = config.Copy()
	config.LookupFunc = func(context.Context, string) ([]string, error) { return []string{host}, nil }
	config.DialFunc = func(ctx context.Context, kind, address string) (net.Conn, error) {
		if same := reached.Load(); same != nil { // sslmode=prefer dials again, without TLS
			address = same.String()
		}
		conn, err := n.dialer.DialContext(ctx, kind, address)
		if err != nil {
			return nil, err
		}
		remote, _ := conn.RemoteAddr().(*net.TCPAddr)
		reached.Store(remote)
		return loginConn{conn, &loggedIn, withheld}, nil
	}
	conn, err := pgx.ConnectConfig(ctx, config)
	return conn, reached.Load().AddrPort().Addr().Unmap(), err
}

// loginConn hides a failed write during the login, so that the read which follows says why the server has hung up.
// With TLS 1.3, a server rejects a client's certificate only after the client has finished its handshake. Its alert
// and its reset then race with the client's first message.
type loginConn struct {
	net.Conn
	loggedIn *atomic.Bool
	// withheld, unless nil, is the message with the plain password. It shows here only if the attempt has no TLS.
	withheld []byte
}

func (c loginConn) Write(p []byte) (int, error) {
	if c.withheld != nil && !c.loggedIn.Load() && bytes.Contains(p, c.withheld) {
		return 0, errPasswordWithheld
	}
	n, err := c.Conn.Write(p)
	if err != nil && !c.loggedIn.Load() {
		return len(p), nil
	}
	return n, err
}
