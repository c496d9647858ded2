package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

// Config describes the nodes, clients and workload of one run. GenerateConfig derives it from a seed.
type Config struct {
	Seed            uint64
	Nodes, Quorum   int
	Clients, Names  int
	Workers         int // per client
	MinTTL, MaxTTL  time.Duration
	NodeTimeout     time.Duration // if 0, derived from the TTL and the round-trip times
	Drift           monotime.Drift
	Latency, Jitter time.Duration // of a link, one way
	MaxHold         time.Duration // the longest time for which a worker wants to hold a lock
	FaultPeriod     time.Duration // how long faults are injected
	// ShortLived is the number of clients whose processes exit after a single attempt to acquire a lock.
	ShortLived int
	// CounterOnly keeps a node in quarantine if its token floor would have to be taken from its clock.
	CounterOnly bool
	// Queued is the fraction of acquires that wait in the queue, and Readers the fraction that are shared.
	Queued, Readers float64
	// BeyondAssumptions allows faults that leases cannot tolerate. See UnsafeFault.
	BeyondAssumptions bool
	// Minority limits the faults to failures of at most N − q nodes at a time.
	Minority bool
	// FrequentLosses makes sure that restarts and flushes are among the generated faults.
	FrequentLosses bool
	// Evictions adds key evictions to the generated faults.
	Evictions bool
	// Placement applies to all nodes. Any value other than AtAddress adds failovers to the generated faults.
	Placement protocol.Placement
	// MovingAddresses adds failovers and moves to the generated faults of nodes that are AtAddress.
	MovingAddresses bool
	// ClusterTimeout is Redis's cluster-node-timeout. It matters only with InCluster.
	ClusterTimeout time.Duration
	// BestEffort is the number of best-effort clients. They have the highest indexes.
	BestEffort int
	// Reclaims limits the faults to data losses after which holders must get their leases back.
	Reclaims bool
	// HidesServerID makes the nodes show best-effort clients no id, like a server without INFO.
	HidesServerID bool
	// PlainKeys uses a lock's name as its key, as other libraries do.
	PlainKeys bool
	// FailFast is set for all clients. Only drills use it.
	FailFast bool
	// Floor is the nodes' initial token floor.
	Floor uint64
	// ClockJumps lets the clocks of any number of nodes jump ahead, and leaves out data losses.
	ClockJumps bool
	// OneMachine runs all clients on the same machine, so that they read the same uptime. Otherwise each has its own, which a crash reboots.
	OneMachine bool
	// NodeOffset and ClientOffset are the initial errors of the wall clocks.
	NodeOffset, ClientOffset []time.Duration
}

// Each part of a run has its own stream of random numbers, so that editing a script changes as little as
// possible of the rest.
const (
	streamConfig = iota
	streamScript
	streamNetwork
	streamHeal
	streamClient // client i uses streamClient + i
)

// streamVariant is for the settings that a variant adds to a configuration. It lies far above the clients' streams.
const streamVariant = 1 << 32

func stream(seed, which uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, which)) }

// GenerateConfig derives a configuration from a seed.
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
		// With this MaxTTL, even the long quarantine of a node that has lost its configuration ends while
		// faults are still being injected. Such a run is long, so it gets fewer clients.
		c.MaxTTL, c.Clients, c.Names, c.Workers = 30*time.Second, 2, 1, 1
	}
	c.MinTTL = pick(rnd, c.MaxTTL/10, c.MaxTTL/3, c.MaxTTL).Truncate(time.Millisecond)
	c.Drift = monotime.Drift{Rate: pick(rnd, 0.01, 0.01, 0.05, 0.1, 0.2), Floor: 2 * time.Millisecond}
	// Limit the jitter so that, without faults, no request times out.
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
		// All clients' wall clocks are decades behind, or as far as their mode allows: see clientOffset.
		for i := range c.ClientOffset {
			c.ClientOffset[i] = -60 * 365 * 24 * time.Hour
		}
	case 2:
		// One wall clock is beyond the largest token. That client's proposals must not exhaust the range of tokens.
		c.ClientOffset[0] = 260 * 365 * 24 * time.Hour
	}
	c.Queued, c.Readers = pick(rnd, 0, 0.5, 1, 1), pick(rnd, 0, 0, 0.3, 0.7)
	return c
}

// clientOffset returns the initial error of a client's wall clock. Only best effort works with a clock that is days behind.
func (c Config) clientOffset(i int) time.Duration {
	if c.bestEffort(i) {
		return c.ClientOffset[i]
	}
	return max(c.ClientOffset[i], -12*time.Hour)
}

// setNodes changes the number of nodes, and makes a majority of them the quorum.
func (c *Config) setNodes(n int) {
	c.Nodes, c.Quorum, c.NodeOffset = n, client.Majority(n), slices.Repeat(c.NodeOffset, n)[:n]
}

// randomClockOffset returns a random error for a wall clock.
func randomClockOffset(rnd *rand.Rand) time.Duration {
	limit := pick(rnd, time.Millisecond, time.Millisecond, time.Second, time.Hour)
	return time.Duration(rnd.Int64N(2*int64(limit))) - limit
}

func pick[T any](rnd *rand.Rand, from ...T) T { return from[rnd.IntN(len(from))] }

// String formats the configuration on one line.
func (c Config) String() string {
	return fmt.Sprintf("seed %d: N=%d q=%d clients=%d×%d shortlived=%d names=%d ttl=%v..%v timeout=%v drift=%v latency=%v+%v hold=%v queued=%v readers=%v counteronly=%v beyondassumptions=%v",
		c.Seed, c.Nodes, c.Quorum, c.Clients, c.Workers, c.ShortLived, c.Names, c.MinTTL, c.MaxTTL, c.NodeTimeout,
		c.Drift.Rate, c.Latency, c.Jitter, c.MaxHold, c.Queued, c.Readers, c.CounterOnly, c.BeyondAssumptions)
}

// ProgressTimeout returns how soon after the heal every client must have acquired every lock.
//
// It allows for the leases of dead processes to expire, which can take another MaxTTL if a refused acquire
// has to shorten them first. Then each client needs its turn, with the longest back-off in between. If a
// node has lost data, its quarantine comes before all that. The quarantine gets extra time, because
// short-lived processes observe only part of it and because lifting it may be postponed.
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

// leftoverTTL returns how long nodes may keep state that no client uses any more: the lease of a process
// that has exited, and places in the queue. They last longest on the slowest clock.
func (c Config) leftoverTTL() time.Duration {
	return time.Duration(float64(c.longestTTL()+queueTTL) / (1 - c.Drift.Rate))
}

// keyspace is where the locks live on the nodes.
var keyspace = protocol.Keyspace{Namespace: "redlock"}

// keys is the keyspace as the clients use it.
func (c Config) keys() protocol.Keyspace {
	keys := keyspace
	keys.Plain = c.PlainKeys
	return keys
}

// conf returns the configuration that all clients send to the nodes.
func (c Config) conf() protocol.Conf {
	return protocol.Conf{
		Epoch: 1, Protocol: protocol.Version, N: c.Nodes, Q: c.Quorum,
		MaxTTL: c.MaxTTL.Milliseconds(), Members: "sim",
	}
}

// minTimeout is the shortest timeout of a node if NodeTimeout is not set.
const minTimeout = 20 * time.Millisecond

// timeout returns the minimum time for which a client waits for a node's reply.
func (c Config) timeout(ttl time.Duration) time.Duration {
	return client.NodeTimeout(c.NodeTimeout, ttl, 0)
}

// machine returns the state machine's configuration for the named process of client index.
func (c Config) machine(index int, name string) client.Config {
	return client.Config{
		Client: name, Keys: c.keys(), Nodes: c.Nodes, Quorum: c.Quorum, Drift: c.Drift, MaxTTL: c.maxTTL(index),
		NodeTimeout: c.NodeTimeout, ConnectWait: time.Second, BestEffort: c.bestEffort(index), FailFast: c.FailFast,
		CheckTransitions: true,
	}
}

// lockNames are the names of the locks. They are in the same shard and so share a token counter, which
// means that each lock finds the counter advanced by the others.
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
