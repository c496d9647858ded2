package monitor

import (
	"net"
	"net/netip"
	"net/url"
	"strconv"
	"strings"

	"example.com/redlock/cmd/redlock/internal/exit"
)

// CheckAddress returns a usage error unless address is HOST:PORT. It does no I/O.
func CheckAddress(address string) error {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return exit.Usagef("--listen %q is not HOST:PORT, such as 127.0.0.1:7100 or :7100", address)
	}
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return exit.Usagef("--listen %q: the port must be a number from 0 to 65535", address)
	}
	if _, err := netip.ParseAddr(host); err != nil && !isHostName(host) {
		return exit.Usagef("--listen %q: the host is neither a name nor an IP address", address)
	}
	return nil
}

// isHostName accepts the empty name, which stands for all interfaces. It refuses 127.0.0.256 and the like.
func isHostName(host string) bool {
	const digits = "0123456789."
	legal := strings.Trim(strings.ToLower(host), digits+"abcdefghijklmnopqrstuvwxyz-_") == ""
	numeric := host != "" && strings.Trim(host, digits) == ""
	return legal && !numeric
}

// Listener is where a Monitor serves.
type Listener struct {
	net.Listener
	// host is the one that the user has given.
	host string
}

// Listen listens on an address that has passed CheckAddress.
func Listen(address string) (Listener, error) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return Listener{}, exit.Configf("%v: choose another address with --listen", err)
	}
	host, _, _ := net.SplitHostPort(address)
	return Listener{l, host}, nil
}

func (l Listener) tcpAddr() *net.TCPAddr { return l.Addr().(*net.TCPAddr) }

// IsLoopback reports whether only this machine can connect.
func (l Listener) IsLoopback() bool { return l.tcpAddr().IP.IsLoopback() }

// URL returns the address of the page. On all interfaces it is the one for this machine.
func (l Listener) URL() string {
	host := l.host
	if l.tcpAddr().IP.IsUnspecified() {
		host = "localhost"
	}
	u := url.URL{Scheme: "http", Host: net.JoinHostPort(host, strconv.Itoa(l.tcpAddr().Port)), Path: "/"}
	return u.String()
}

// accepts reports whether a request with this Host header is served. On loopback other names are
// refused: a web site can point its own name at 127.0.0.1, and then read the page in a visitor's browser
// (DNS rebinding). The port does not matter, because a tunnel changes it.
func (l Listener) accepts(hostHeader string) bool {
	if !l.IsLoopback() {
		return true
	}
	host := (&url.URL{Host: hostHeader}).Hostname()
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.IsLoopback()
	}
	return strings.EqualFold(host, "localhost") || strings.EqualFold(host, l.host)
}
