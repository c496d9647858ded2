package driver

import (
	"context"
	"net"
	"net/netip"

	"example.com/redlock/internal/shared/netdial"
)

// Dialer connects to the servers of a store. Unlike a net.Dialer, it does not wait long for an address
// that is silent, and it remembers the addresses of each name in case a nameserver goes down.
// So a store should keep one Dialer. The zero value is ready for use, and it is safe for concurrent use.
type Dialer struct{ dialer netdial.Dialer }

// DialContext is like [net.Dialer.DialContext]. Only ctx limits how long it takes.
func (d *Dialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return d.dialer.DialContext(ctx, network, address)
}

// Lookup returns the addresses of a host, or its last addresses while the resolver is slow or unavailable.
func (d *Dialer) Lookup(ctx context.Context, host string) ([]netip.Addr, error) {
	return d.dialer.Lookup(ctx, host)
}
