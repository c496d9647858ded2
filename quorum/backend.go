// Package quorum is the backend of redlock over N independent Redis masters: a
// lease is held while a quorum of them agrees.
//
// The package is the shell around internal/redis/client, which makes the decisions. run.go steps that
// machine under one lock, writes what it wants written, and keeps its timer. acquire.go,
// waiter.go and lease.go are the callers' side, votes.go words their errors, and listen.go hears
// wakes. internal/shared/report keeps the user's Logger and Observer from holding anything up.
//
// internal/redis/membership has the rules for which nodes vote. This package applies them over time:
// hello.go greets the nodes, clock.go watches their clocks, and quarantine.go their quarantines.
//
// internal/redis/admin does what operators ask for. admin.go passes those methods on.
package quorum

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/monotime/hostclock"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/oneline"
	"example.com/redlock/internal/shared/option"
	"example.com/redlock/internal/shared/report"
	"example.com/redlock/internal/shared/wait"
)

// Backend is a quorum of nodes. Make it with New.
type Backend struct {
	cfg     Config
	longest time.Duration // of any lease
	report  *report.Reporter
	keys    protocol.Keyspace
	peers   []*peer
	roster  *membership.Roster
	clock   *hostclock.Clock
	id      string           // that nodes wake
	wall    func() time.Time // no lease depends on it
	// watching has the watches over quarantines under way, and the subscriptions.
	watching sync.WaitGroup
	// ctx ends when the backend is closed, after everything else.
	ctx    context.Context
	cancel context.CancelFunc
	// closing ends, with backend.ErrClosed, when Close begins.
	closing context.Context
	close   context.CancelCauseFunc

	// met: the first caller has waited for every node to be greeted.
	met atomic.Bool
	// quorumMet is closed when greetedOnce reaches a quorum.
	quorumMet chan struct{}

	// mu guards what follows, and the peers and leases. It is taken by lock and released by
	// unlock. Nothing waits, and no callback of the user's runs, while it is held.
	mu     sync.Mutex
	now    monotime.Instant // when it was taken
	client *client.Machine
	// timer runs tick at due, unless that is zero.
	timer *time.Timer
	due   monotime.Instant
	// writing tells that a goroutine is the writer. There is one at a time, so flights keep their order.
	writing  bool
	listener listener
	survey   *clockSurvey // under way
	// greetedOnce is how many nodes have had their first greeting.
	greetedOnce int
	// chores is how much Close waits for, beside what the machine does. idle is closed when all has ended.
	chores int
	idle   chan struct{}
}

var _ backend.Backend = (*Backend)(nil)

// New returns a backend over nodes, which it then owns. All options are checked
// here; nothing is sent before the first use.
func New(nodes []Node, c *Config) (*Backend, error) {
	cfg, err := c.withDefaults(len(nodes))
	if err != nil {
		return nil, err
	}
	if err := checkNodes(nodes, cfg); err != nil {
		return nil, err
	}
	reporter := report.New(cfg.Logger, cfg.Observer)
	cfg.Logger = reporter.Logger
	b := &Backend{
		cfg:       cfg,
		longest:   cfg.MaxTTL,
		report:    reporter,
		keys:      protocol.Keyspace{Namespace: cfg.Namespace, Plain: cfg.PlainKeys},
		clock:     hostclock.New(),
		wall:      time.Now,
		id:        membership.NewID(),
		quorumMet: make(chan struct{}),
	}
	if cfg.BestEffort && c.MaxTTL == 0 {
		b.longest = option.LongestTTL // no quarantine has to outlast it
	}
	b.ctx, b.cancel = context.WithCancel(context.Background())
	b.closing, b.close = context.WithCancelCause(context.Background())
	b.client = client.NewMachine(client.Config{
		Client: b.id, Keys: b.keys, Nodes: len(nodes), Quorum: cfg.Quorum, Drift: cfg.drift(),
		MaxTTL: cfg.MaxTTL, NodeTimeout: cfg.NodeTimeout, ConnectWait: cfg.ConnectWait, BestEffort: cfg.BestEffort,
		InCluster: slices.ContainsFunc(nodes, inCluster),
	}, host{b})
	b.timer = time.AfterFunc(time.Hour, b.tick)
	b.timer.Stop()
	b.roster = &membership.Roster{
		Keys: b.keys, Conf: cfg.conf(nodes), Cluster: cfg.Cluster, MaxTTL: cfg.MaxTTL, DriftRate: cfg.DriftRate,
		CounterOnly: cfg.CounterOnly, BestEffort: cfg.BestEffort, Logger: cfg.Logger,
	}
	for i, n := range nodes {
		p := &peer{node: n, backend: b, link: b.client.Link(i), greeting: greeting{met: make(chan struct{})}}
		p.Member = b.roster.Add(n, p.recheck)
		b.peers = append(b.peers, p)
	}
	if len(nodes)%2 == 0 {
		cfg.Logger.Info("redlock: with an even number of nodes no more may fail than with one node fewer",
			"nodes", len(nodes), "quorum", cfg.Quorum)
	}
	return b, nil
}

// CheckName reports whether name can be locked: 1 to 512 bytes that do not
// begin with the namespace and a colon, which is where the keys of the service
// itself live.
func (b *Backend) CheckName(name string) error { return b.roster.CheckName(name) }

// Limits says what can be asked for. Plain keys are for clients of other kinds, which know no kept names.
func (b *Backend) Limits() backend.Limits {
	limits := backend.Limits{MinTTL: MinTTL, MaxTTL: b.longest}
	if !b.cfg.PlainKeys {
		limits.MaxKeep = protocol.MaxKeep * time.Millisecond
	}
	return limits
}

// Close ends renewals and waits, up to ctx, until every operation under way has
// been answered or has fallen silent. Then it closes the connections. What watches
// over quarantines have to tell is waited for up to ctx, too.
func (b *Backend) Close(ctx context.Context) error {
	now := b.lock()
	if b.isClosed() {
		b.unlock()
		return nil
	}
	b.close(backend.ErrClosed)
	b.client.Close(now)
	b.releaseUnclaimed()
	idle := make(chan struct{})
	b.idle = idle
	b.unlock()

	var err error
	select {
	case <-idle:
	case <-ctx.Done():
		err = fmt.Errorf("redlock: close: operations have not ended: %w", ctx.Err())
	}
	b.claimLast(ctx)
	b.shut()
	for _, p := range b.peers {
		err = oneline.Join(err, p.node.Close())
	}
	wait.Group(ctx, &b.watching) // their ctx has ended
	b.report.Flush(ctx)
	return err
}

// releaseUnclaimed releases the leases that were won for a caller that has not looked yet. It may
// look only when the connections are closed. The lock is held.
func (b *Backend) releaseUnclaimed() {
	for _, a := range b.client.Holders() {
		if a.Caller.(*lease).waiter != nil {
			b.client.Do(b.now, a, client.EventRelease)
		}
	}
}

// shut ends all that runs in the background. Only leases that were not released still have a timer.
func (b *Backend) shut() {
	now := b.lock()
	defer b.unlock()
	b.cancel()
	b.client.Shutdown(now)
	b.timer.Stop()
	b.due = 0
	stopTimer(&b.listener.linger)
	for _, p := range b.peers {
		stopTimer(&p.greeter)
		stopTimer(&p.watcher)
	}
}

// stopTimer stops a timer, if there is one, and forgets it.
func stopTimer(t **time.Timer) {
	if *t != nil {
		(*t).Stop()
		*t = nil
	}
}

func (b *Backend) isClosed() bool { return b.closing.Err() != nil }

func (b *Backend) isShut() bool { return b.ctx.Err() != nil }

// addChores counts what Close is to wait for.
func (b *Backend) addChores(n int) {
	b.lock()
	b.chores += n
	b.unlock()
}
