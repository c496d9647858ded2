package quorum

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/engine"
	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/monotime/hostclock"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/lists"
	"example.com/redlock/internal/shared/nodetext"
	"example.com/redlock/internal/shared/option"
	"example.com/redlock/internal/shared/random"
	"example.com/redlock/internal/shared/report"
)

// Backend acquires leases on a quorum of nodes. Create it with [New]. It is safe for concurrent use.
type Backend struct {
	cfg Config
	// longestTTL is the longest TTL that a caller may ask for.
	longestTTL time.Duration
	// reporter keeps a slow Logger or Observer from blocking the backend.
	reporter *report.Reporter
	// uncount removes the backend from the count of open Lockers.
	uncount func()
	keys    protocol.Keyspace
	peers   []*peer
	roster  *membership.Roster
	clock   *hostclock.Clock
	// id names this backend in the queue. Nodes address their wake-up messages to it.
	id string
	// redialFactor is a random factor that adds jitter to the redials in the background, because all clients of a
	// server lose their connections at the same moment.
	redialFactor float64
	// wall returns the time of day. No lease ends early because of it.
	wall func() time.Time

	// closing ends when Close begins, with the cause lockerr.ErrClosed.
	closing    context.Context
	beginClose context.CancelCauseFunc
	// waits ends at EndWaits, or when Close begins.
	waits    context.Context
	endWaits context.CancelFunc
	// ctx bounds all background work. It ends when Close has waited for the requests in flight.
	ctx    context.Context
	cancel context.CancelFunc
	// background tracks the goroutines of subscriptions, peek requests, pings and quarantine polls.
	background sync.WaitGroup

	// longestGranted (best effort) is the longest TTL of a lease so far, in milliseconds. It changes under mu.
	longestGranted atomic.Int64
	// askedForLock is set by the first Acquire or Resume, or by a ping that finds a quarantine.
	askedForLock atomic.Bool
	// firstHellosAwaited is set once a caller has completed awaitFirstHellos.
	firstHellosAwaited atomic.Bool
	// quorumContacted is closed when contacted reaches the quorum.
	quorumContacted chan struct{}

	// mu guards the fields below, and those of peers, leases and waiters that say so. Take it with
	// lockAndReadClock and release it with flushAndUnlock. Nothing blocks while it is held, and no
	// callback of the user's runs.
	mu sync.Mutex
	// now is the time at which mu was taken.
	now     monotime.Instant
	machine *client.Machine
	// timer runs tick.
	timer *time.Timer
	// timerDue is when timer fires, or zero if it has to be set again.
	timerDue monotime.Instant
	// alarm shows whether a suspension has delayed timer. It is read without mu.
	alarm atomic.Pointer[hostclock.Alarm]
	// writing is set while a goroutine is the writer. There is one at a time, so that batches keep their order.
	writing  bool
	listener listener
	// clockCheck is the check in progress, or nil.
	clockCheck *clockCheck
	// contacted counts the nodes whose first hello has ended, with or without a reply.
	contacted int
	// tracked counts the work outside the machine that Close waits for: admin calls, and clock
	// records that are still to be stored.
	tracked int
	// drained is made by Close. It is closed once tracked is zero and the machine awaits no reply.
	drained chan struct{}
}

var _ engine.Backend = (*Backend)(nil)

// New returns a Backend that uses nodes and takes ownership of them. It validates all options, but
// sends nothing until the first use.
func New(nodes []Node, c *Config) (*Backend, error) {
	cfg, err := c.withDefaults(len(nodes))
	if err != nil {
		return nil, err
	}
	if err := checkNodes(nodes, cfg); err != nil {
		return nil, err
	}
	reporter := report.New(nodetext.For(len(nodes)).Logger(cfg.Logger), cfg.Observer)
	cfg.Logger = reporter.Logger
	b := &Backend{
		cfg:             cfg,
		longestTTL:      cfg.MaxTTL,
		reporter:        reporter,
		keys:            protocol.Keyspace{Namespace: cfg.Namespace, Plain: cfg.PlainKeys},
		clock:           hostclock.New(),
		wall:            time.Now,
		id:              membership.NewID(),
		redialFactor:    1 - random.Float64()/4,
		quorumContacted: make(chan struct{}),
	}
	if cfg.BestEffort && c.MaxTTL == 0 {
		b.longestTTL = option.LongestTTL // best effort has no quarantine that would have to outlast the TTL
	}
	b.ctx, b.cancel = context.WithCancel(context.Background())
	b.closing, b.beginClose = context.WithCancelCause(context.Background())
	b.waits, b.endWaits = context.WithCancel(b.closing)
	b.timer = time.AfterFunc(time.Hour, b.tick)
	b.timer.Stop() // armTimer starts it once the machine has a deadline
	b.machine = b.newMachine(nodes)
	b.roster = b.newRoster(nodes)
	for _, n := range nodes {
		b.addPeer(n)
	}
	names := lists.Map(nodes, Node.Name)
	slices.Sort(names)
	b.uncount = reporter.CountLocker(strings.Join(names, ","))
	if len(nodes)%2 == 0 {
		cfg.Logger.Info("redlock: an even number of nodes tolerates no more failures than one node fewer would",
			"nodes", len(nodes), "quorum", cfg.Quorum)
	}
	return b, nil
}

// newMachine returns the state machine for b's settings, with b as its host.
func (b *Backend) newMachine(nodes []Node) *client.Machine {
	m := client.NewMachine(client.Config{
		Client:      b.id,
		Keys:        b.keys,
		Nodes:       len(nodes),
		Quorum:      b.cfg.Quorum,
		Drift:       b.cfg.drift(),
		MaxTTL:      b.cfg.MaxTTL,
		NodeTimeout: b.cfg.NodeTimeout,
		ConnectWait: b.cfg.ConnectWait,
		FailFast:    b.cfg.FailFast,
		BestEffort:  b.cfg.BestEffort,
		InCluster:   slices.ContainsFunc(nodes, inCluster),
	}, host{b})
	m.OnValidity = publishValidity
	return m
}

// newRoster returns a roster for b's settings. It has no members until addPeer adds them.
func (b *Backend) newRoster(nodes []Node) *membership.Roster {
	return &membership.Roster{
		Keys:        b.keys,
		Conf:        b.cfg.conf(nodes),
		Cluster:     b.cfg.Cluster,
		MaxTTL:      b.cfg.MaxTTL,
		DriftRate:   b.cfg.DriftRate,
		CounterOnly: b.cfg.CounterOnly,
		BestEffort:  b.cfg.BestEffort,
		Logger:      b.cfg.Logger,
		Commands:    b.cfg.commands(len(nodes)),
		Clocks:      host{b}.Clocks,
	}
}

// addPeer adds a node. It gets the same index in b.peers, in the roster and in the machine.
func (b *Backend) addPeer(n Node) {
	p := &peer{node: n, backend: b, link: b.machine.Link(len(b.peers))}
	p.hello.firstDone = make(chan struct{})
	p.address.due = b.clock.Now().Add(b.addressInterval())
	p.Member = b.roster.Add(n, p.lockAndStartHello)
	b.peers = append(b.peers, p)
}

// CheckName returns an error if name is not a valid name for a lock. A name has 1 to 512 bytes. It
// must not begin with the namespace and a colon, because the library's own keys use that prefix.
func (b *Backend) CheckName(name string) error { return b.roster.CheckName(name) }

// Limits returns the supported TTLs and minimum holds. Plain keys do not support minimum holds,
// because the other libraries that share those keys would ignore them.
func (b *Backend) Limits() backend.Limits {
	limits := backend.Limits{MinTTL: MinTTL, MaxTTL: b.longestTTL}
	if !b.cfg.PlainKeys {
		limits.MaxKeep = protocol.MaxKeep * time.Millisecond
	}
	return limits
}

// Reporter implements engine.Backend.
func (b *Backend) Reporter() (*report.Reporter, report.Clock) { return b.reporter, b.clock }
