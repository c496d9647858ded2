package netns

import (
	"context"
	"fmt"
	"net"
	"net/netip"
)

// Host is a machine of a Network, with one address. A nil Host represents the loopback interface of the
// real machine, so that servers and clients are started in the same way on both.
type Host struct {
	ns namespace
	ip string
	// hostsFile and resolvConf are the texts that its programs find in /etc/hosts and /etc/resolv.conf.
	// Empty means the machine's own file.
	hostsFile, resolvConf string
}

// IP returns the host's address.
func (h *Host) IP() string {
	if h == nil {
		return "127.0.0.1"
	}
	return h.ip
}

// Resolving returns the same host, on which the programs from Command resolve name to the addresses
// of hosts, in that order. h must not be nil.
func (h *Host) Resolving(name string, hosts ...*Host) *Host {
	with := *h
	for _, other := range hosts {
		with.hostsFile += other.ip + " " + name + "\n"
	}
	return &with
}

// WithNameservers returns the same host, on which the programs from Command ask these nameservers, in
// that order. h must not be nil.
func (h *Host) WithNameservers(servers ...*Host) *Host {
	with := *h
	for _, server := range servers {
		with.resolvConf += "nameserver " + server.ip + "\n"
	}
	return &with
}

// withFile returns a command line on which argv finds text at path, unless text is empty. It uses a
// private mount namespace, so the machine's file stays as it is.
func withFile(path, text string, argv []string) []string {
	if text == "" {
		return argv
	}
	script := `file=$(mktemp) && printf %s "$0" >"$file" && mount --no-mtab --bind "$file" ` + path + ` && rm "$file" && exec "$@"`
	return append([]string{"unshare", "--mount", "--propagation", "private", "sh", "-c", script, text}, argv...)
}

// Command returns a command line that runs argv on the host. The program keeps the process id of
// that command, so signals reach it.
func (h *Host) Command(argv ...string) []string {
	if h == nil {
		return argv
	}
	argv = withFile("/etc/hosts", h.hostsFile, argv)
	argv = withFile("/etc/resolv.conf", h.resolvConf, argv)
	return h.ns.command(argv...)
}

// Dial connects from the host to an IP address and port. It refuses a name, because Go would resolve
// and dial that on other threads, which are in the machine's network.
func (h *Host) Dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	if _, err := netip.ParseAddrPort(address); err != nil {
		return nil, fmt.Errorf("netns: dial %s: %w", address, err)
	}
	var d net.Dialer
	if h == nil {
		return d.DialContext(ctx, network, address)
	}
	err = h.ns.do(func() (err error) {
		conn, err = d.DialContext(ctx, network, address)
		return err
	})
	return conn, err
}

// Listen listens on a TCP port of the host. h must not be nil.
func (h *Host) Listen(port int) (l net.Listener, err error) {
	err = h.ns.do(func() (err error) {
		l, err = net.Listen("tcp", fmt.Sprint(h.ip, ":", port))
		return err
	})
	return l, err
}
