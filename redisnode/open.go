package redisnode

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"strconv"
	"sync/atomic"
)

// Options are the choices of Open. Nil means all defaults.
type Options struct {
	// TLS is for rediss URLs. Nil means the system's roots and the host of the
	// URL as the name to verify.
	TLS *tls.Config
	// Hooks take part in making each connection. Nil means none.
	Hooks *Hooks
	// BestEffort is for a node of a client with best effort, and no other client accepts it. A new
	// connection then sends no INFO, and needs no majority of the sentinels.
	BestEffort bool
}

// Hooks are called for each new connection, from any goroutine. They are no fields of Options,
// which programs may compare.
type Hooks struct {
	// Dial makes the connection, also to sentinels, and must return when ctx ends. For a rediss
	// URL TLS is spoken over what it returns, which must support deadlines. Nil means our own
	// dialer, which does not wait long for a dead nameserver or a silent address.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Credentials replaces those of the URL, but not those of the sentinels.
	// It must return when ctx ends. An empty password means no login. An error is an outage of
	// the node, and must not quote a secret.
	Credentials func(ctx context.Context) (user, password string, err error)
}

// Open returns the node at rawURL. It does no I/O: the first use connects, and
// a server that is down is an error of each use until it is back. A bad URL is
// an error that quotes no credentials.
//
// These are URLs:
//
//	redis://user:password@host:6379/0
//	rediss://host                      TLS
//	unix:///run/redis.sock?db=0        unix://user:password@/run/redis.sock
//	host:6379
//	redis+sentinel://user:password@h1:26379,h2,h3/mymaster/0?sentinel_password=secret
//
// The port is 6379 by default, the database 0. valkey and valkeys mean redis and rediss.
// User and password are percent-decoded where they are validly encoded, and
// may contain any character; a colon in the user must be encoded. They may also be
// parameters, like the database: ?username=u&password=p&db=1.
//
// Parameters by which other clients are tuned have no effect. One that concerns security is
// honoured or refused, and so is an unknown one. docs/redis.md has the lists.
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

// OpenAll is Open for any URL, also that of a Redis Cluster. That stands for three nodes, which
// are hash slots:
//
//	redis+cluster://user:password@h1:6379,h2?slots=1000,8500,15500
func OpenAll(rawURL string, o *Options) ([]*Node, error) {
	if o == nil {
		o = &Options{}
	}
	t, err := parseURL(rawURL, o.TLS)
	if err != nil {
		return nil, err
	}
	t.bestEffort = o.BestEffort
	t.urgent = new(atomic.Int32)
	t.dialer = newDialer()
	if o.Hooks != nil {
		t.dial = o.Hooks.Dial
		t.credentials = o.Hooks.Credentials
	}
	if t.slots == nil {
		return []*Node{openServer(t)}, nil
	}
	var nodes []*Node
	for _, s := range slotsOf(t) {
		c := newConn(t)
		c.route = &route{find: s.find}
		s.identity.connections = append(s.identity.connections, &c.servers)
		n := newNode(c, "slot:"+strconv.Itoa(s.number))
		n.slot = s
		nodes = append(nodes, n)
	}
	return nodes, nil
}

func openServer(t target) *Node {
	c := newConn(t)
	n := newNode(c, t.name)
	if t.master != "" {
		n.sentinels = newSentinels(t, &c.servers)
		c.route = &route{find: n.sentinels.find, replaced: n.sentinels.replaced, beside: n.sentinels.poll, dropped: n.sentinels.reconnect}
	}
	return n
}
