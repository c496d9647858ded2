package redlock

import (
	"context"
	"fmt"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/oneline"
	"example.com/redlock/quorum"
	"example.com/redlock/redisnode"
)

// Open returns a Locker over the Redis masters at urls, such as
// redis://user:password@host:6379/0, rediss:// for TLS, unix:///path, or
// host:port. redis+sentinel://h1,h2,h3/mymaster is one master behind Sentinel.
// redis+cluster://h1,h2 is a Redis Cluster, and must be the only URL. Package redisnode
// describes them.
//
// Open checks urls and o, and sends nothing, so a node that is down is not an error
// here. Open fails if ctx has ended, and does not use it otherwise.
func Open(ctx context.Context, urls []string, o *Options) (*Locker, error) {
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("redlock: open: %w", context.Cause(ctx))
	}
	if o == nil {
		o = &Options{}
	}
	nodes, err := openList(urls, o)
	if err != nil {
		return nil, err
	}
	return newOverNodes(nodes, o)
}

// OpenNodes is Open for nodes that the caller has opened, for instance with a dial function or
// with credentials that change: see redisnode.Hooks. The Locker owns the nodes, and an error
// closes them. o.TLS is an ErrBadOption, because it belongs to the nodes.
func OpenNodes(nodes []*redisnode.Node, o *Options) (*Locker, error) {
	if o == nil {
		o = &Options{}
	}
	if o.TLS != nil {
		return nil, oneline.Join(backend.BadOption("TLS cannot be set here, because the nodes are already open"), closeNodes(nodes))
	}
	return newOverNodes(nodes, o)
}

func newOverNodes(nodes []*redisnode.Node, o *Options) (*Locker, error) {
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
func newBackend(nodes []*redisnode.Node, o *Options) (*quorum.Backend, error) {
	b, err := quorum.New(asQuorum(nodes), &quorum.Config{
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

func openList(urls []string, o *Options) ([]*redisnode.Node, error) {
	return openEach(urls, func(string) *redisnode.Options { return &redisnode.Options{TLS: o.TLS, BestEffort: o.BestEffort} })
}

// openEach opens the nodes at each URL, with the options for it.
func openEach(urls []string, options func(url string) *redisnode.Options) ([]*redisnode.Node, error) {
	var all []*redisnode.Node
	for i, url := range urls {
		nodes, err := redisnode.OpenAll(url, options(url))
		if err != nil {
			return nil, oneline.Join(backend.BadOption("node %d: %v", i+1, err), closeNodes(all))
		}
		all = append(all, nodes...)
	}
	return all, nil
}

func asQuorum(nodes []*redisnode.Node) []quorum.Node {
	all := make([]quorum.Node, len(nodes))
	for i, n := range nodes {
		all[i] = n
	}
	return all
}

func closeNodes(nodes []*redisnode.Node) error {
	var errs []error
	for _, n := range nodes {
		errs = append(errs, n.Close())
	}
	return oneline.Join(errs...)
}

// NodeState is what one node says of itself.
type NodeState = backend.NodeState

// Nodes asks every node for its state, and whether it accepts this Locker's
// configuration. It changes nothing.
func (lk *Locker) Nodes(ctx context.Context) []NodeState {
	return lk.backend.Nodes(ctx)
}

// Finding is what one check of Doctor found.
type Finding = backend.Finding

// Severity says what a Finding means.
type Severity = backend.Severity

// The severities; package backend describes each.
const (
	SeverityOK      = backend.SeverityOK
	SeverityHint    = backend.SeverityHint
	SeverityWarning = backend.SeverityWarning
	SeverityFailure = backend.SeverityFailure
)

// Doctor runs every check on every node, and reports what is wrong and what to do about it.
// On Redis it changes nothing, and takes a second or two: it looks at the nodes' clocks
// twice. On PostgreSQL, etcd and ZooKeeper it takes and releases a lock with a random name.
// If the nodes could grant no lock at present, the error is an ErrNoQuorum with the reasons.
// The findings are returned with it.
func (lk *Locker) Doctor(ctx context.Context) ([]Finding, error) {
	if lk.isClosed() {
		return nil, ErrClosed
	}
	return lk.backend.Doctor(ctx)
}

// InitOptions says how Init declares nodes. The zero value, or nil, is right for
// new ones.
type InitOptions = backend.InitOptions

// Init prepares a new store. The error joins those of all nodes that do not vote.
//
// On PostgreSQL it makes or upgrades the schema, and may run at every start. etcd and ZooKeeper
// need no Init.
//
// On Redis it declares new nodes: empty ones take this Locker's configuration, and vote from now
// on. Call it once in the life of the nodes, as redlock init does, and never whenever a program
// starts. Servers that restarted without their data look new. If they were declared, they
// would grant a lease that somebody still holds.
//
// Init recognises some such servers. An empty node among others that are in use has lost its
// data, and one among others that do not answer may have. Such a node is put in quarantine,
// and votes when that is over.
func (lk *Locker) Init(ctx context.Context, o *InitOptions) ([]NodeState, error) {
	if o == nil {
		o = &InitOptions{}
	}
	states := lk.backend.Init(ctx, *o)
	var errs []error
	for _, s := range states {
		if s.Err != nil {
			errs = append(errs, fmt.Errorf("redlock: init %s: %w", s.Node, s.Err))
		}
	}
	return states, oneline.Join(errs...)
}

// Reconfigure changes the configuration of Redis nodes: their list, the quorum, MaxTTL or the
// kind of keys. Afterwards they accept a Locker that is opened with urls and o.
//
// oldURLs has the nodes that are left behind. Nodes that cannot be reached may be left out,
// as long as they are too few for a quorum of the old configuration. If one is listed and
// Reconfigure cannot prove that, it fails with ErrNoQuorum. Options.TLS applies to the old nodes
// whose URL is rediss://. If Options.Cluster is set, replacing a node needs a new name.
//
// Leases may be held meanwhile. Their holders cannot extend them any more, and get
// ErrLost at the end of their validity. Clients of the old configuration get
// ErrMismatch, and those of the new one wait, for at least one and a half times the
// larger MaxTTL, until no old lease is left.
//
// If Reconfigure fails, run it again: it goes on where it was, and until it has
// succeeded the new configuration grants nothing that the old one could. To reverse the
// change instead, pass the previous urls and options, and the added nodes as oldURLs. The states
// are those of the nodes at urls, then of the old ones that are left behind.
func Reconfigure(ctx context.Context, urls []string, o *Options, oldURLs []string) ([]NodeState, error) {
	if o == nil {
		o = &Options{}
	}
	old, err := openEach(oldURLs, func(url string) *redisnode.Options {
		if redisnode.UsesTLS(url) {
			return &redisnode.Options{TLS: o.TLS}
		}
		return nil // the change may be the one to TLS
	})
	if err != nil {
		return nil, err
	}
	nodes, err := openList(urls, o)
	if err != nil {
		return nil, oneline.Join(err, closeNodes(old))
	}
	b, err := newBackend(nodes, o)
	if err != nil {
		return nil, oneline.Join(err, closeNodes(old))
	}
	states, err := b.Reconfigure(ctx, asQuorum(old))
	return states, oneline.Join(err, b.Close(ctx), closeNodes(old))
}
