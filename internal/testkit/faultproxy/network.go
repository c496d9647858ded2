package faultproxy

import (
	"errors"
	"time"
)

// Network is a proxy for each server of one client. It is a backendtest.Network.
type Network []*Proxy

// StartNetwork starts a proxy for each upstream server. Call Close to stop the proxies.
func StartNetwork(upstreams ...string) (Network, error) {
	var n Network
	for _, upstream := range upstreams {
		p, err := Start(upstream)
		if err != nil {
			return nil, errors.Join(err, n.Close())
		}
		n = append(n, p)
	}
	return n, nil
}

// Addrs returns host:port of each proxy, in the order of the upstreams.
func (n Network) Addrs() []string {
	addrs := make([]string, len(n))
	for i, p := range n {
		addrs[i] = p.Addr()
	}
	return addrs
}

// SetRoundTrip delays each direction by half of d.
func (n Network) SetRoundTrip(d time.Duration) {
	for _, p := range n {
		p.SetDelay(ToServer, d/2)
		p.SetDelay(ToClient, d/2)
	}
}

// SetDown resets all connections and refuses new ones, or accepts them again.
func (n Network) SetDown(down bool) error {
	var err error
	for _, p := range n {
		err = errors.Join(err, p.Refuse(down))
		if down {
			p.Cut()
		}
	}
	return err
}

// SetSilent sets whether the proxies discard all data.
func (n Network) SetSilent(silent bool) {
	mode := Pass
	if silent {
		mode = Swallow
	}
	for _, p := range n {
		p.SetMode(ToServer, mode)
		p.SetMode(ToClient, mode)
	}
}

// Close stops all proxies.
func (n Network) Close() error {
	var err error
	for _, p := range n {
		err = errors.Join(err, p.Close())
	}
	return err
}
