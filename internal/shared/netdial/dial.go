// Package netdial makes TCP connections that survive ordinary trouble with names: a nameserver that
// goes down after the first connection, and a name whose first address is silent. A net.Dialer waits for
// seconds in both cases, which is longer than a short lease lasts.
package netdial

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// nextAddressAfter is how long an address may be silent before the next is tried as well, as in RFC 8305.
	nextAddressAfter = 250 * time.Millisecond
	// silentFor is how long an address that was silent is tried last.
	silentFor = time.Minute
)

// keepAlive makes the kernel probe an idle connection. That keeps it in the tables of a NAT, and
// finds a connection that the network has lost before a request does.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: time.Second, Count: 3}

// Dialer makes connections, and remembers what it has learned about each name. The zero value is
// ready for use, and it is safe for concurrent use.
type Dialer struct {
	// Timeout bounds the TCP handshake with each address. It does not include the lookup. Zero means no limit.
	Timeout time.Duration

	// Tests replace these two, so that they can run under a fake clock.
	testResolve func(ctx context.Context, host string) ([]netip.Addr, error)
	testConnect func(ctx context.Context, address string) (net.Conn, error)

	mu    sync.Mutex // guards names, and the fields of each name
	names map[string]*name
}

// DialContext is like that of net.Dialer. If the lookup is slow it uses the name's last addresses,
// and closes the connection later if the name turns out to have moved.
func (d *Dialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if _, notIP := netip.ParseAddr(host); network != "tcp" || err != nil || host == "" || notIP == nil {
		return d.connect(ctx, network, address)
	}
	ips, unfinished, err := d.addresses(ctx, host)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}
	conn, ip, err := d.connectToAny(ctx, host, d.inOrder(host, ips), port)
	if err == nil && unfinished != nil {
		context.AfterFunc(unfinished.running, func() {
			if unfinished.rulesOut(ip) {
				conn.Close()
			}
		})
	}
	return conn, err
}

func (d *Dialer) connect(ctx context.Context, network, address string) (net.Conn, error) {
	if d.testConnect != nil {
		return d.testConnect(ctx, address)
	}
	return (&net.Dialer{Timeout: d.Timeout, KeepAliveConfig: keepAlive}).DialContext(ctx, network, address)
}

// connectToAny tries the addresses side by side, and returns the first connection. If all fail, it
// returns the error of the first address.
func (d *Dialer) connectToAny(ctx context.Context, host string, ips []netip.Addr, port string) (conn net.Conn, ip netip.Addr, err error) {
	type result struct {
		index int
		conn  net.Conn
		err   error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan result)
	errs := make([]error, len(ips))
	for started, ended := 0, 0; ended < started || conn == nil && started < len(ips); {
		if conn == nil && started < len(ips) {
			go func(i int) {
				conn, err := d.connect(ctx, "tcp", net.JoinHostPort(ips[i].String(), port))
				results <- result{i, conn, err}
			}(started)
			started++
		}
		select {
		case r := <-results:
			ended++
			switch {
			case r.err != nil:
				errs[r.index] = r.err
			case conn != nil:
				r.conn.Close()
			default:
				conn = r.conn
				ip = ips[r.index]
				d.noteSilent(host, ips[:r.index], errs)
				cancel()
			}
		case <-time.After(nextAddressAfter):
		}
	}
	if conn == nil {
		return nil, ip, cmp.Or(errs...)
	}
	return conn, ip, nil
}

// noteSilent records the addresses that a later one has overtaken, unless errs shows that they have refused.
func (d *Dialer) noteSilent(host string, overtaken []netip.Addr, errs []error) {
	var silent []netip.Addr
	for i, ip := range overtaken {
		if failed, ok := errs[i].(net.Error); errs[i] == nil || ok && failed.Timeout() {
			silent = append(silent, ip)
		}
	}
	if len(silent) == 0 {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	n := d.names[host]
	n.silent = silent
	n.silentUntil = time.Now().Add(silentFor)
}

// inOrder returns the addresses in the order in which to try them. It keeps the resolver's order,
// but moves one address of the other family to the second place, and the silent ones to the end.
func (d *Dialer) inOrder(host string, ips []netip.Addr) []netip.Addr {
	if i := slices.IndexFunc(ips, func(ip netip.Addr) bool { return ip.Is4() != ips[0].Is4() }); i > 1 {
		ips = slices.Concat(ips[:1], ips[i:i+1], ips[1:i], ips[i+1:])
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	n := d.names[host]
	var first, last []netip.Addr
	for _, ip := range ips {
		if time.Now().Before(n.silentUntil) && slices.Contains(n.silent, ip) {
			last = append(last, ip)
		} else {
			first = append(first, ip)
		}
	}
	return append(first, last...)
}
