package redisnode

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"strconv"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/redisnode/internal/redisurl"
	"example.com/redlock/internal/shared/login"
)

// Options configures [Open] and [OpenAll]. A nil pointer selects all defaults.
type Options struct {
	// TLS configures connections to rediss URLs. If it is nil, the certificate is verified against
	// the system's root certificates and the URL's host.
	TLS *tls.Config
	// Hooks, if not nil, customises how each connection is made.
	Hooks *Hooks
	// BestEffort opens the node for a best-effort client, and a client in checked mode rejects such
	// a node. New connections then need no INFO and do not need a majority of the sentinels.
	BestEffort bool
	// Authenticator, if not nil, supplies the credentials for each login. It is closed with the node,
	// or with the last of a Cluster's nodes.
	Authenticator backend.Authenticator
}

// Hooks holds functions that are called for each new connection, from any goroutine.
type Hooks struct {
	// Dial opens a connection to a server or a sentinel, and must return when ctx is done. For a
	// rediss URL, the node runs TLS over the returned connection, which must support deadlines. If
	// Dial is nil, the node uses a dialer that skips unresponsive addresses, and reuses the last addresses
	// while DNS is down.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Open returns the node at rawURL. It does no I/O, because the node connects on first use. While
// the server is down, each use returns an error. The error for an invalid URL never contains
// credentials.
//
// A URL has one of these forms:
//
//	redis://user:password@host:6379/0
//	rediss://host (with TLS)
//	unix:///run/redis.sock?db=0
//	unix://user:password@/run/redis.sock
//	host:6379
//	redis+sentinel://user:password@h1:26379,h2,h3/mymaster/0?sentinel_password=secret
//
// The default port is 6379 and the default database is 0. A port without a host, as in :6379, means
// localhost. The schemes valkey and valkeys are synonyms for redis and rediss. The user and
// password may contain any character, and are percent-decoded where the encoding is valid. A colon
// in the user name must be encoded. You can also give the credentials and the database as
// parameters, as in ?username=u&password=p&db=1. A user needs a password, unless there is an
// Authenticator.
//
// Tuning parameters of other Redis clients are ignored. Security parameters are either honoured or
// rejected, and unknown parameters are rejected. See docs/redis.md#urls-written-for-other-clients.
func Open(rawURL string, o *Options) (*Node, error) {
	nodes, err := OpenAll(rawURL, o)
	if err != nil {
		return nil, err
	}
	if len(nodes) > 1 { // nothing runs yet that would have to be closed
		return nil, errors.New("redisnode: a cluster is three nodes: use OpenAll")
	}
	return nodes[0], nil
}

// OpenAll is like [Open], but also accepts the URL of a Redis Cluster, for which it returns three
// nodes, each on its own hash slot:
//
//	redis+cluster://user:password@h1:6379,h2?slots=1000,8500,15500
func OpenAll(rawURL string, o *Options) ([]*Node, error) {
	if o == nil {
		o = &Options{}
	}
	if err := login.Check(o.Authenticator); err != nil {
		return nil, err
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
