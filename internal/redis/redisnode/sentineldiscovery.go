package redisnode

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// forgetSentinelAfter is how long a discovered sentinel stays connected without being asked.
	forgetSentinelAfter = time.Minute
	// lookupInterval is how often a listed name is resolved while its addresses are needed.
	lookupInterval = 5 * time.Second
)

// askUnlisted extends a round with the sentinels that can be found through the listed sentinels that
// agree on master: the other addresses of their host names, and their peers. Both ways are needed,
// because the user may not be allowed to list peers, and a host name may belong to a load balancer.
func (s *sentinels) askUnlisted(ctx context.Context, round *sentinelRound, master masterTerm) {
	ask := func(through vote, address string) {
		round.ask(ctx, s.discovered.get(s.target, through.Sentinel, address))
	}
	agreeing := slices.DeleteFunc(slices.Clone(round.received), func(v vote) bool { return !v.names(master) })
	for _, v := range agreeing {
		for _, address := range v.from.aliases.get(ctx, v.from.conn) {
			if round.mayAsk(address) {
				round.aliases[address] = true
				ask(v, address)
			}
		}
	}
	for _, v := range agreeing {
		for _, peer := range v.peers {
			if round.mayAsk(peer.address) && !slices.ContainsFunc(agreeing, func(other vote) bool { return other.id == peer.id }) {
				ask(v, peer.address)
			}
		}
	}
}

// discoveredSentinels keeps the connections to sentinels that the URL does not list. Each round decides
// again which of them count.
type discoveredSentinels struct {
	mu        sync.Mutex // guards what follows
	byAddress map[string]discoveredSentinel
	closed    bool
}

type discoveredSentinel struct {
	*sentinel
	lastAsked time.Time
}

// get returns the sentinel at an address. Its certificate may be for the listed host that has led to it.
func (d *discoveredSentinels) get(t target, listedHost, address string) *sentinel {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.byAddress == nil {
		d.byAddress = make(map[string]discoveredSentinel)
	}
	s := d.byAddress[address].sentinel
	if s == nil {
		t.Address = address
		t.Hosts = []string{listedHost}
		s = newSentinel(t)
		s.discovered = true
		s.conn.route = &route{find: func(ctx context.Context) (*connection, error) { return connectNamed(ctx, s.conn.target, address) }}
	}
	d.byAddress[address] = discoveredSentinel{s, time.Now()}
	d.prune()
	return s
}

func (d *discoveredSentinels) all() (list []*sentinel) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range d.byAddress {
		list = append(list, s.sentinel)
	}
	return list
}

func (d *discoveredSentinels) close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closed = true
	d.prune()
}

func (d *discoveredSentinels) closeIdle() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.prune()
}

// prune closes the sentinels that are no longer needed. d.mu is held.
func (d *discoveredSentinels) prune() {
	for address, s := range d.byAddress {
		if d.closed || time.Since(s.lastAsked) > forgetSentinelAfter {
			s.close()
			delete(d.byAddress, address)
		}
	}
}

// aliasCache has the IP addresses of a listed host name. It keeps them if DNS fails, as it may in a partition.
type aliasCache struct {
	mu         sync.Mutex // guards what follows
	ips        []netip.Addr
	lastLookup time.Time
	// firstDone is closed when the first lookup has ended.
	firstDone chan struct{}
}

// get returns the addresses of c's host, except the address that c is connected to. It skips the other
// IP version, which leads to the same sentinels. With a custom dialer it returns nothing, because that dialer
// resolves names itself.
func (a *aliasCache) get(ctx context.Context, c *reconn) (addresses []string) {
	if c.target.dial != nil || hasIP(c.target.Address) {
		return nil
	}
	select {
	case <-a.refresh(c):
	case <-ctx.Done():
	}
	connected := c.remote()
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, ip := range a.ips {
		if ip.BitLen() == connected.Addr().BitLen() && ip != connected.Addr() {
			addresses = append(addresses, netip.AddrPortFrom(ip, connected.Port()).String())
		}
	}
	return addresses
}

// refresh begins a lookup if one is due, and returns a.firstDone.
func (a *aliasCache) refresh(c *reconn) <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	if time.Since(a.lastLookup) < lookupInterval {
		return a.firstDone
	}
	a.lastLookup = time.Now()
	done := make(chan struct{})
	if a.firstDone == nil {
		a.firstDone = done
	}
	go func() {
		defer close(done)
		ctx, cancel := context.WithTimeout(c.lifetime, firstDialLimit)
		defer cancel()
		host, _, _ := net.SplitHostPort(c.target.Address)
		if ips, err := c.target.dialer.tcp.Lookup(ctx, host); err == nil {
			a.mu.Lock()
			defer a.mu.Unlock()
			a.ips = ips
		}
	}()
	return a.firstDone
}
