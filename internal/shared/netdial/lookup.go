package netdial

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"time"
)

const (
	// lookupPatience is how long after the start of a lookup dials wait for it, if the name has earlier addresses.
	lookupPatience = 200 * time.Millisecond
	// lateAnswerLasts is how long an answer that took longer is used without another lookup. Otherwise
	// every dial would have to use the addresses of the lookup before its own.
	lateAnswerLasts = 2 * time.Second
	// lookupTimeout bounds a lookup, which outlasts the dial that began it so that the next dial benefits.
	lookupTimeout = 15 * time.Second
)

// name is what a Dialer knows of a host name. Dialer.mu guards it.
type name struct {
	// ips is the last answer, or nil. It is replaced, and never changed.
	ips        []netip.Addr
	freshUntil time.Time
	// lookup is nil unless one is running. All dials share it.
	lookup *lookup

	silent      []netip.Addr
	silentUntil time.Time
}

// lookup is one question to the resolver. ips and err may be read once running has ended.
type lookup struct {
	began   time.Time
	running context.Context
	ips     []netip.Addr
	err     error
}

// answered reports whether the resolver has listed the addresses, or has said that there are none.
func (l *lookup) answered() bool {
	failure, ok := errors.AsType[*net.DNSError](l.err)
	return l.err == nil || ok && failure.IsNotFound
}

func (l *lookup) rulesOut(ip netip.Addr) bool { return l.answered() && !slices.Contains(l.ips, ip) }

// Lookup returns the addresses of a host, or its last addresses while the resolver is slow or unavailable.
func (d *Dialer) Lookup(ctx context.Context, host string) ([]netip.Addr, error) {
	ips, _, err := d.addresses(ctx, host)
	return slices.Clone(ips), err
}

// addresses is Lookup. If it has not waited for the lookup, it returns that too.
func (d *Dialer) addresses(ctx context.Context, host string) (ips []netip.Addr, unfinished *lookup, err error) {
	last, l := d.beginLookup(ctx, host)
	if l == nil {
		return last, nil, nil
	}
	var impatient <-chan time.Time
	if last != nil {
		impatient = time.After(lookupPatience - time.Since(l.began))
	}
	select {
	case <-l.running.Done():
		if last != nil && !l.answered() {
			return last, nil, nil
		}
		return l.ips, nil, l.err
	case <-impatient:
		return last, l, nil
	case <-ctx.Done():
		timedOut := errors.Is(ctx.Err(), context.DeadlineExceeded)
		return nil, nil, &net.DNSError{Name: host, Err: "no nameserver has answered", UnwrapErr: ctx.Err(), IsTimeout: timedOut}
	}
}

// beginLookup returns the last addresses of a host, and a running lookup unless they are fresh.
func (d *Dialer) beginLookup(ctx context.Context, host string) ([]netip.Addr, *lookup) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.names == nil {
		d.names = make(map[string]*name)
	}
	n := d.names[host]
	if n == nil {
		n = new(name)
		d.names[host] = n
	}
	if n.lookup == nil && !time.Now().Before(n.freshUntil) {
		running, end := context.WithCancel(context.WithoutCancel(ctx))
		l := &lookup{began: time.Now(), running: running}
		n.lookup = l
		resolve := lookUp
		if d.testResolve != nil {
			resolve = d.testResolve
		}
		go func() {
			defer end()
			bounded, cancel := context.WithTimeout(running, lookupTimeout)
			defer cancel()
			l.ips, l.err = resolve(bounded, host)
			d.endLookup(n, l)
		}()
	}
	return n.ips, n.lookup
}

// lookUp returns at least one address, or an error.
func lookUp(ctx context.Context, host string) (ips []netip.Addr, err error) {
	found, err := net.DefaultResolver.LookupIPAddr(ctx, host) // unlike LookupNetIP, it keeps the zone of a link-local address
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

func (d *Dialer) endLookup(n *name, l *lookup) {
	d.mu.Lock()
	defer d.mu.Unlock()
	n.lookup = nil
	if l.answered() {
		n.ips = l.ips
	}
	if l.err == nil && time.Since(l.began) >= lookupPatience {
		n.freshUntil = time.Now().Add(lateAnswerLasts)
	}
}
