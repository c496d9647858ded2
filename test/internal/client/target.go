package client

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"

	"example.com/redlock"
	"example.com/redlock/etcd"
	"example.com/redlock/internal/testkit/netns"
	"example.com/redlock/postgres"
	"example.com/redlock/test/internal/setup"
	"example.com/redlock/zookeeper"
)

// Target is how one client reaches a set-up.
type Target struct {
	Store setup.Store
	// URLs have the servers' own addresses, in the form that Open of the store takes.
	URLs []string
	// Routes has the address that the client dials in place of each server's. A client process on a Host
	// has none, because its network leads nowhere else. It resolves and dials as any program does.
	Routes map[string]string
	// Host is where the client is, if the set-up has a network.
	Host *netns.Host `json:"-"`
}

// Direct returns the Target of a client whose connections suffer no faults.
func Direct(s *setup.Setup) Target {
	routes := make(map[string]string)
	for _, n := range s.Nodes {
		routes[n.Addr()] = n.Addr()
	}
	return Target{s.Store, s.URLs, routes, s.Operator}
}

// Dial connects to a server by its route. It also works for an address that a sentinel or a member
// of a Cluster has named. An address without a route is no server of the set-up, and is refused.
func (t Target) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	route, ok := t.Routes[address]
	if !ok {
		return nil, fmt.Errorf("%s is not in the set-up", address)
	}
	return t.Host.Dial(ctx, network, route)
}

// Open returns this project's lock. It logs nothing, unless o has a Logger.
func (t Target) Open(ctx context.Context, o redlock.Options) (*redlock.Locker, error) {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	switch t.Store {
	case setup.Postgres:
		return postgres.Open(ctx, t.routedURL(), &o)
	case setup.Etcd:
		return etcd.Open(ctx, t.routedURL(), &o)
	case setup.ZooKeeper:
		return zookeeper.Open(ctx, t.routedURL(), &o)
	}
	if t.Routes != nil || t.Host != nil {
		o.Dial = t.Dial
	}
	return redlock.Open(ctx, t.URLs, &o)
}

// routedURL is for the stores whose clients dial only what their one URL lists.
func (t Target) routedURL() string {
	var pairs []string
	for address, route := range t.Routes {
		pairs = append(pairs, address, route)
	}
	return strings.NewReplacer(pairs...).Replace(t.URLs[0])
}
