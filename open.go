package redlock

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"example.com/redlock/internal/redis/quorum"
	"example.com/redlock/internal/redis/redisnode"
	"example.com/redlock/internal/shared/lists"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/login"
	"example.com/redlock/internal/shared/oneline"
)

// Open returns a Locker that uses the Redis masters at urls. A nil o selects the default options.
// The URLs have these forms, which docs/redis.md#urls describes in detail:
//
//	redis://user:password@host:6379/0   one server
//	host:port                           the short form
//	rediss://host                       with TLS
//	unix:///path                        over a Unix socket
//	redis+sentinel://h1,h2,h3/mymaster  one master behind Sentinel
//	redis+cluster://h1,h2               a Redis Cluster; must be the only URL
//
// Open validates urls and o without contacting the servers, so it succeeds even if a node is down.
// It fails if ctx is already done, but the Locker outlives ctx.
func Open(ctx context.Context, urls []string, o *Options) (*Locker, error) {
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("redlock: open: %w", context.Cause(ctx))
	}
	if o == nil {
		o = &Options{}
	}
	shared := &sharedAuthenticator{Authenticator: o.Authenticator, connectWait: o.ConnectWait}
	nodes, err := openEach(urls, shared, o.nodeOptions)
	if err != nil {
		return nil, err
	}
	lk, err := openNodes(nodes, o)
	if err == nil {
		shared.owners.Store(int32(len(urls)))
	}
	return lk, err
}

// sharedAuthenticator lets the nodes of several URLs share an Authenticator, and forwards only the last Close.
type sharedAuthenticator struct {
	Authenticator
	connectWait time.Duration
	// owners counts the URLs whose nodes are open. If it is never set, the Authenticator is not closed.
	owners atomic.Int32
}

func (s *sharedAuthenticator) LogIn(ctx context.Context, l Login, try func(Credentials) error) error {
	return s.Authenticator.LogIn(login.WithConnectWait(ctx, s.connectWait), l, try)
}

func (s *sharedAuthenticator) Close() {
	if s.owners.Add(-1) == 0 {
		s.Authenticator.Close()
	}
}

// openNodes is like Open for nodes that are already open, so it ignores TLS, Dial and Authenticator. The Locker takes
// ownership of the nodes, and they are closed if openNodes fails.
func openNodes(nodes []quorum.Node, o *Options) (*Locker, error) {
	b, err := newBackend(nodes, o)
	if err != nil {
		return nil, err
	}
	lk, err := newLocker(b, o)
	if err != nil {
		return nil, oneline.Join(err, b.Close(context.Background())) // nothing is in flight
	}
	return lk, nil
}

// newBackend closes the nodes if it fails.
func newBackend(nodes []quorum.Node, o *Options) (*quorum.Backend, error) {
	b, err := quorum.New(nodes, &quorum.Config{
		Namespace: o.Namespace, Cluster: o.Cluster, PlainKeys: o.PlainKeys, MaxTTL: o.MaxTTL,
		Quorum: o.Quorum, NodeTimeout: o.NodeTimeout, ConnectWait: o.ConnectWait, FailFast: o.FailFast,
		DriftRate: o.DriftRate, DriftFloor: o.DriftFloor, CounterOnly: o.CounterOnly, BestEffort: o.BestEffort,
		Logger: o.Logger, Observer: o.Observer,
	})
	if err != nil {
		return nil, oneline.Join(err, closeNodes(nodes))
	}
	return b, nil
}

func (o *Options) nodeOptions(string) redisnode.Options {
	return redisnode.Options{TLS: o.TLS, Dial: o.Dial, BestEffort: o.BestEffort}
}

// openEach opens the nodes at each URL, with the options for it.
func openEach(urls []string, shared *sharedAuthenticator, options func(url string) redisnode.Options) ([]quorum.Node, error) {
	if err := login.Check(shared.Authenticator); err != nil {
		return nil, err
	}
	var all []quorum.Node
	for i, url := range urls {
		o := options(url)
		if shared.Authenticator != nil {
			o.Authenticator = shared
		}
		nodes, err := redisnode.Open(url, &o)
		if err != nil {
			return nil, oneline.Join(lockerr.BadOption("address %d: %v", i+1, err), closeNodes(all))
		}
		for _, n := range nodes {
			all = append(all, n)
		}
	}
	return all, nil
}

func closeNodes(nodes []quorum.Node) error {
	return oneline.Join(lists.Map(nodes, quorum.Node.Close)...)
}

// Reconfigure changes the configuration stored on Redis nodes: the list of nodes, the quorum,
// MaxTTL or PlainKeys. Afterwards the nodes accept a Locker opened with urls and o. Reconfigure
// returns the states of the nodes at urls, followed by the states of the removed nodes.
//
// It changes only the namespace of o, so repeat it for every namespace and database when you remove
// a node. Pass the complete Options of your Lockers: as in [Open], an option that o does not set has
// its default. Each option that changes is logged.
//
// List the nodes that you are removing in oldURLs. You may omit unreachable nodes if they are too
// few to form a quorum of the old configuration. If you list an unreachable node and Reconfigure
// cannot prove this condition, it returns [ErrNoQuorum]. [Options.TLS] also applies to old nodes
// with a rediss:// URL. If [Options.Cluster] is set, you must choose a new cluster name to replace
// a node.
//
// You can reconfigure while leases are held, but their holders can no longer renew them and get
// [ErrLost] at their deadline. Clients with the old configuration get [ErrMismatch]. Clients with
// the new configuration wait until all old leases have expired, which takes at least 1.5 times the
// larger MaxTTL from the change.
//
// Reconfigure itself returns only once the leases that were held have expired, so give ctx time for
// the old MaxTTL. If an old node restarts meanwhile, it waits for that long again.
//
// Like Init, it first waits for up to ConnectWait if a node of urls is unreachable or a replica.
// If Reconfigure fails, call it again, and it continues where it stopped. Until it succeeds, the
// new configuration grants no lock that the old configuration could grant. To reverse the change
// instead, pass the previous urls and options, with the added nodes as oldURLs.
func Reconfigure(ctx context.Context, urls []string, o *Options, oldURLs []string) ([]NodeState, error) {
	if o == nil {
		o = &Options{}
	}
	shared := &sharedAuthenticator{Authenticator: o.Authenticator, connectWait: o.ConnectWait}
	old, err := openEach(oldURLs, shared, func(url string) redisnode.Options {
		if redisnode.UsesTLS(url) {
			return redisnode.Options{TLS: o.TLS, Dial: o.Dial}
		}
		return redisnode.Options{Dial: o.Dial} // the reconfiguration may be the switch to TLS
	})
	if err != nil {
		return nil, err
	}
	nodes, err := openEach(urls, shared, o.nodeOptions)
	if err != nil {
		return nil, oneline.Join(err, closeNodes(old))
	}
	b, err := newBackend(nodes, o)
	if err != nil {
		return nil, oneline.Join(err, closeNodes(old))
	}
	states, err := b.Reconfigure(ctx, old)
	return states, oneline.Join(err, b.Close(ctx), closeNodes(old))
}
