package sim

import (
	"fmt"
	"math/rand/v2"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

// Config is what one run is about. Draw makes it from a seed.
type Config struct {
	Seed            uint64
	Nodes, Quorum   int
	Clients, Names  int
	Workers         int // of each client
	MinTTL, MaxTTL  time.Duration
	NodeTimeout     time.Duration // 0: by the TTL and the round trips
	Drift           monotime.Drift
	Latency, Jitter time.Duration // of a link, one way
	MaxHold         time.Duration // the longest time a worker wants a name
	FaultPeriod     time.Duration // how long faults strike
	// ShortLived is how many of the clients live for one lease only.
	ShortLived int
	// CounterOnly keeps nodes out that would begin to count at their clock.
	CounterOnly bool
	// Queued is the share of the acquires that wait in the queue, and Readers the share of readers.
	Queued, Readers float64
	// BeyondAssumptions runs go beyond what leases can bear.
	BeyondAssumptions bool
	// Minority runs have no faults but those of N − q nodes at a time.
	Minority bool
	// Evictions are among the faults that are drawn.
	Evictions bool
	// Placement applies to all nodes. Unless they are AtAddress, failovers are drawn.
	Placement protocol.Placement
	// ClusterTimeout (InCluster) is cluster-node-timeout.
	ClusterTimeout time.Duration
	// BestEffort is how many of the clients lock with best effort: the last ones.
	BestEffort int
	// Reclaims runs have no faults but the losses after which holders must get their leases back.
	Reclaims bool
	// PlainKeys stores leases where other libraries do.
	PlainKeys bool
	// FailFast is set for all clients. Only drills use it.
	FailFast bool
	// Floor is the one that the nodes begin with.
	Floor uint64
	// NodeOffset and ClientOffset are how wrong the wall clocks are.
	NodeOffset, ClientOffset []time.Duration
}

// The streams of random numbers of a run: one each, so that an edited script
// changes as little as possible of the rest.
const (
	streamConfig = iota
	streamScript
	streamNetwork
	streamHeal
	streamClient // and those behind it: one per client
)

// streamVariant is for what a variant adds to a configuration. No client has it.
const streamVariant = 1 << 32

func stream(seed, which uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, which)) }

// GenerateConfig makes a configuration from a seed.
func GenerateConfig(seed uint64) Config {
	rnd := stream(seed, streamConfig)
	c := Config{
		Seed:              seed,
		Nodes:             pick(rnd, 5, 5, 5, 3, 3, 4, 2, 1),
		Clients:           2 + rnd.IntN(3),
		Names:             1 + rnd.IntN(2),
		Workers:           1 + rnd.IntN(2),
		MaxTTL:            pick(rnd, 2*time.Second, 2*time.Second, 3*time.Second, 5*time.Second),
		Latency:           time.Duration(50+rnd.IntN(pick(rnd, 500, 5000))) * time.Microsecond,
		BeyondAssumptions: rnd.IntN(5) == 0,
	}
	c.Quorum = client.Majority(c.Nodes)
	if rnd.IntN(4) == 0 {
		c.Quorum += rnd.IntN(c.Nodes - c.Quorum + 1)
	}
	if rnd.IntN(12) == 0 {
		// As long as a node without a configuration stays away: it comes back while
		// the faults still strike. There is much time to try, so fewer do.
		c.MaxTTL, c.Clients, c.Names, c.Workers = 30*time.Second, 2, 1, 1
	}
	c.MinTTL = pick(rnd, c.MaxTTL/10, c.MaxTTL/3, c.MaxTTL).Truncate(time.Millisecond)
	c.Drift = monotime.Drift{Rate: pick(rnd, 0.01, 0.01, 0.05, 0.1, 0.2), Floor: 2 * time.Millisecond}
	// Without faults every answer is in time.
	c.Jitter = min(time.Duration(rnd.Int64N(int64(2*c.Latency))), minTimeout/2-c.Latency-time.Millisecond)
	if rnd.IntN(3) == 0 {
		c.NodeTimeout = c.MinTTL / 4
	}
	c.MaxHold = pick(rnd, c.MaxTTL/50, c.MaxTTL/10, c.MaxTTL/2, 2*c.MaxTTL)
	c.FaultPeriod = 6 * c.MaxTTL
	c.ShortLived = pick(rnd, 0, 0, 0, 1, c.Clients)
	c.CounterOnly = rnd.IntN(8) == 0
	accurate := rnd.IntN(2) == 0
	for range c.Nodes {
		offset := randomClockOffset(rnd)
		if accurate {
			offset = time.Duration(rnd.IntN(1000)) * time.Microsecond
		}
		c.NodeOffset = append(c.NodeOffset, offset)
	}
	for range c.Clients {
		c.ClientOffset = append(c.ClientOffset, randomClockOffset(rnd))
	}
	switch rnd.IntN(8) {
	case 0, 1:
		// No client knows the time of day.
		for i := range c.ClientOffset {
			c.ClientOffset[i] = -60 * 365 * 24 * time.Hour
		}
	case 2:
		// A wall clock beyond the largest token: what it proposes must not use
		// up the numbers.
		c.ClientOffset[0] = 260 * 365 * 24 * time.Hour
	}
	c.Queued, c.Readers = pick(rnd, 0, 0.5, 1, 1), pick(rnd, 0, 0, 0.3, 0.7)
	return c
}

// randomClockOffset draws how far a wall clock is off.
func randomClockOffset(rnd *rand.Rand) time.Duration {
	limit := pick(rnd, time.Millisecond, time.Millisecond, time.Second, time.Hour)
	return time.Duration(rnd.Int64N(2*int64(limit))) - limit
}

func pick[T any](rnd *rand.Rand, from ...T) T { return from[rnd.IntN(len(from))] }

// String is the configuration on one line.
func (c Config) String() string {
	return fmt.Sprintf("seed %d: N=%d q=%d clients=%d×%d brief=%d names=%d ttl=%v..%v timeout=%v drift=%v latency=%v+%v hold=%v queued=%v readers=%v counteronly=%v wild=%v",
		c.Seed, c.Nodes, c.Quorum, c.Clients, c.Workers, c.ShortLived, c.Names, c.MinTTL, c.MaxTTL, c.NodeTimeout,
		c.Drift.Rate, c.Latency, c.Jitter, c.MaxHold, c.Queued, c.Readers, c.CounterOnly, c.BeyondAssumptions)
}

// ProgressTimeout is how long after the heal every client must have had every name:
// until what the dead have left behind is over, which a refusal may cut to a
// MaxTTL once more; then every client's turn, with the longest pauses between. And
// before all that, where a node was made to forget, its quarantine: short-lived
// processes do not see all of it, and the end may be put off.
func (c Config) ProgressTimeout(s Script) time.Duration {
	turns := time.Duration(c.Clients * c.Names * (c.Workers + 1))
	timeout := 4*c.MaxTTL + c.MaxHold + 2*turns*time.Second + c.leftoverTTL()
	var longest time.Duration
	for _, f := range s {
		if loses, blank := f.losesData(); loses || f.Verb == Step { // a node whose clock jumped is quarantined as well
			longest = max(longest, c.quarantineTime(!blank))
		}
	}
	if longest > 0 && c.BestEffort < c.Clients {
		timeout += 3*longest/2 + client.MaxLiftTries*(watchEvery+2*queryTimeout)
	}
	return timeout
}

// leftoverTTL is for how long nodes may keep what no client uses any more: the lease of a process
// that has ended, and places in the queue.
func (c Config) leftoverTTL() time.Duration { return c.longestTTL() + queueTTL }

// keyspace is where the locks live on the nodes.
var keyspace = protocol.Keyspace{Namespace: "redlock"}

// keys is the keyspace as the clients use it.
func (c Config) keys() protocol.Keyspace {
	keys := keyspace
	keys.Plain = c.PlainKeys
	return keys
}

// conf is what all clients tell the nodes.
func (c Config) conf() protocol.Conf {
	return protocol.Conf{
		Epoch: 1, Protocol: protocol.Version, N: c.Nodes, Q: c.Quorum,
		MaxTTL: c.MaxTTL.Milliseconds(), Members: "sim",
	}
}

// minTimeout is the shortest timeout of a node if NodeTimeout is not set.
const minTimeout = 20 * time.Millisecond

// timeout is how long a client waits for one node at least.
func (c Config) timeout(ttl time.Duration) time.Duration {
	return client.NodeTimeout(c.NodeTimeout, ttl, 0)
}

// machine is the configuration of a client's process with that name.
func (c Config) machine(index int, name string) client.Config {
	return client.Config{
		Client: name, Keys: c.keys(), Nodes: c.Nodes, Quorum: c.Quorum, Drift: c.Drift, MaxTTL: c.maxTTL(index),
		NodeTimeout: c.NodeTimeout, ConnectWait: time.Second, BestEffort: c.bestEffort(index), FailFast: c.FailFast,
		CheckTransitions: true,
	}
}

// lockNames are the names of locks. They count tokens in one shard, so that
// each finds the counters moved by the others.
var lockNames = sameShard(2)

func sameShard(n int) []string {
	names := []string{"x0"}
	for i := 1; len(names) < n; i++ {
		if name := fmt.Sprintf("x%d", i); protocol.Shard(name) == protocol.Shard(names[0]) {
			names = append(names, name)
		}
	}
	return names
}
