package redisnode

import (
	"context"
	"crypto/tls"
	"net"
	"strconv"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/redisnode/internal/redisurl"
)

// Options configures [Open]. A nil pointer selects all defaults.
type Options struct {
	// TLS configures connections to rediss URLs. If it is nil, the certificate is verified against
	// the system's root certificates and the URL's host.
	TLS *tls.Config
	// Dial is redlock.Options.Dial. It may set up TLS itself, as go-redis's dialer does.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// FromClient reports that the URL was derived from a go-redis client, so that the user has never seen it.
	FromClient bool
	// BestEffort opens the node for a best-effort client, and a client in checked mode rejects such
	// a node. New connections then need no INFO and do not need a majority of the sentinels.
	BestEffort bool
	// Authenticator, if not nil, supplies the credentials for each login. It is closed with the node,
	// or with the last of a Cluster's nodes.
	Authenticator backend.Authenticator
}

// Open returns the node at rawURL, or for a Redis Cluster three nodes, each on its own hash slot. docs/redis.md#urls
// lists the forms of a URL, and the error for an invalid one never contains credentials.
//
// Open does no I/O, because a node connects on first use. While the server is down, each use returns an error.
func Open(rawURL string, o *Options) ([]*Node, error) {
	if o == nil {
		o = &Options{}
	}
	parse := redisurl.Parse
	if o.Authenticator != nil {
		parse = redisurl.ParseForAuthenticator
	}
	u, err := parse(rawURL, o.TLS)
	if err != nil {
		return nil, err
	}
	t := newTarget(u, o)
	t.login.URL = rawURL
	nodes := nodesOf(t)
	if o.Authenticator != nil {
		closeWithLast(o.Authenticator, nodes)
	}
	return nodes, nil
}

func nodesOf(t target) []*Node {
	if t.Slots == nil {
		return []*Node{openServer(t)}
	}
	var nodes []*Node
	for _, s := range slotsOf(t) {
		c := newConn(t)
		c.route = &route{find: s.find}
		s.identity.connections = append(s.identity.connections, &c.conns)
		n := newNode(c, "slot:"+strconv.Itoa(s.number))
		n.slot = s
		nodes = append(nodes, n)
	}
	return nodes
}

func openServer(t target) *Node {
	c := newConn(t)
	n := newNode(c, t.Name)
	if t.Master != "" {
		n.sentinels = newSentinels(t, &c.conns)
		c.route = &route{find: n.sentinels.find, replaced: n.sentinels.replaced, monitor: n.sentinels.poll, dropped: n.sentinels.reconnect}
	}
	return n
}

// UsesTLS reports whether the scheme of rawURL asks for TLS, as rediss does.
// Only such a URL may be opened with Options.TLS.
func UsesTLS(rawURL string) bool { return redisurl.UsesTLS(rawURL) }
