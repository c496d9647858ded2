package netdial

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// askAllAfter is how long the system's resolver may take before each nameserver is asked directly.
	// The resolver itself waits 5 s for a dead one, and again for each search domain. This is the shortest
	// timeout that resolv.conf allows, because a later nameserver may know less than the first.
	askAllAfter = time.Second
	// maxNameservers is how many lines of resolv.conf count.
	maxNameservers = 3
)

// resolver looks names up without waiting long for a nameserver that is down.
type resolver struct{ system *net.Resolver }

// resolve returns at least one address, or an error. Only the system's resolver can say that a name
// does not exist.
func (r resolver) resolve(ctx context.Context, host string) ([]netip.Addr, error) {
	type answer struct {
		ips []netip.Addr
		err error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan answer, 1+maxNameservers)
	ask := func(by *net.Resolver) {
		if ips, err := lookUp(ctx, by, host); err == nil || by == r.system {
			answers <- answer{ips, err}
		}
	}
	go ask(r.system)
	askAll := time.AfterFunc(askAllAfter, func() {
		var servers nameservers
		for i := range maxNameservers {
			go ask(r.only(&servers, i))
		}
	})
	defer askAll.Stop()
	first := <-answers
	return first.ips, first.err
}

func lookUp(ctx context.Context, by *net.Resolver, host string) ([]netip.Addr, error) {
	found, err := by.LookupIPAddr(ctx, host) // unlike LookupNetIP, it keeps the zone of a link-local address
	var ips []netip.Addr
	for _, address := range found {
		if ip, ok := netip.AddrFromSlice(address.IP); ok {
			ips = append(ips, ip.Unmap().WithZone(address.Zone))
		}
	}
	if err == nil && len(ips) == 0 {
		err = &net.DNSError{Name: host, Err: "no such host", IsNotFound: true}
	}
	return ips, err
}

var errSkipped = errors.New("another lookup asks this nameserver")

// only returns a resolver that asks one of the system's nameservers. Go does not list them, but it
// dials one after the other.
func (r resolver) only(servers *nameservers, index int) *net.Resolver {
	dial := r.system.Dial
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		if servers.index(address) != index {
			return nil, errSkipped
		}
		return dial(ctx, network, address)
	}}
}

// nameservers numbers the nameservers in the order in which they were first seen.
type nameservers struct {
	mu   sync.Mutex // guards seen
	seen []string
}

func (s *nameservers) index(address string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Contains(s.seen, address) {
		s.seen = append(s.seen, address)
	}
	return slices.Index(s.seen, address)
}
