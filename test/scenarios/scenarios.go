package main

import (
	"context"
	"time"

	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/test/internal/setup"
)

// scenario is one failure. It does not know which lock it is played against.
type scenario struct {
	// file is the name of its picture.
	file  string
	title string
	// story describes what happens in the scenario, without giving the outcome.
	story   string
	servers servers
	script  func(*play, context.Context) error
	// gated is set if writes go through a gate, provided that the lock issues fencing tokens.
	gated bool
	// unwatched is set if no client that knew the server before the fault uses it afterwards, so there is no bystander.
	unwatched bool
	// mayOverlap is set if even the checked lock does not promise one holder.
	mayOverlap bool
	// ownJob is set if the script itself decides how long A works and whether it renews.
	ownJob bool
	// shown is how much of the play the picture shows, counted from its start.
	shown time.Duration
}

// hasLongJob reports whether the scenario is also played with a job that renews its lock. A gate makes no difference
// to that.
func (s scenario) hasLongJob() bool { return !s.ownJob && !s.gated }

var scenarios = []scenario{
	{
		file:    "restart",
		title:   "A node restarts without its data",
		story:   "A holds the lock on nodes 1 and 2. Node 2 restarts without its data. Then B asks for the lock.",
		servers: threeNodes,
		script:  (*play).nodeRestarts,
		shown:   9 * time.Second,
	},
	{
		file:    "clock",
		title:   "A node's clock jumps",
		story:   "A holds the lock on nodes 1 and 2. The clock of node 2 jumps ahead, so the lock expires there. Then B asks for it.",
		servers: threeNodes,
		script:  (*play).clockJumps,
		shown:   9 * time.Second,
	},
	{
		file:      "single-clock",
		title:     "The only node's clock jumps, and a new client asks",
		story:     "A holds the lock. The server's clock jumps ahead, so the lock expires. Then B starts, and asks for it.",
		servers:   oneNodeWithClock,
		script:    (*play).clockJumpsWithNewcomer,
		unwatched: true,
		shown:     9 * time.Second,
	},
	{
		file:      "single-clock-gate",
		title:     "The only node's clock jumps, with a gate",
		story:     "The server's clock jumps ahead, and B starts and asks for the lock. The resource has a gate, which refuses old fencing tokens.",
		servers:   oneNodeWithClock,
		script:    (*play).clockJumpsWithNewcomer,
		gated:     true,
		unwatched: true,
		shown:     9 * time.Second,
	},
	{
		file:      "single-clock-days",
		title:     "The only node's clock jumps by two days",
		story:     "A holds the lock. The server's clock jumps so far that even the trace of the lock expires. Then B starts, and asks for it.",
		servers:   oneNodeWithClock,
		script:    (*play).clockJumpsFarWithNewcomer,
		unwatched: true,
		shown:     9 * time.Second,
	},
	{
		file:       "single-clock-taker",
		title:      "The clocks of the only node and a new client jump together",
		story:      "A holds the lock. The clocks of the server and of B's machine jump ahead, but A's does not. Then B starts, and asks for the lock.",
		servers:    oneNodeWithClock,
		script:     (*play).clockJumpsWithTaker,
		unwatched:  true,
		mayOverlap: true,
		shown:      9 * time.Second,
	},
	{
		file:    "pause",
		title:   "The holder is suspended past its TTL",
		story:   "A checks its lock, and is paused before it writes. The lock expires after 8 s, and B acquires it and writes. Then A resumes.",
		servers: oneNode,
		script:  (*play).suspendHolder,
		ownJob:  true,
		shown:   14 * time.Second,
	},
	{
		file:    "pause-gate",
		title:   "The holder is suspended past its TTL, with a gate",
		story:   "A is paused before it writes. The resource has a gate, which refuses old fencing tokens. redsync has no tokens.",
		servers: oneNode,
		script:  (*play).suspendHolder,
		ownJob:  true,
		gated:   true,
		shown:   14 * time.Second,
	},
	{
		file:    "late",
		title:   "A majority answers later than the TTL",
		story:   "A asks for the lock. The replies from two nodes arrive after the TTL of 8 s, by which time B has also asked.",
		servers: threeNodes,
		script:  (*play).majorityIsLate,
		ownJob:  true,
		shown:   14 * time.Second,
	},
	{
		file:    "cluster",
		title:   "A Cluster fails over to a lagging replica",
		story:   "A acquires the lock, but a master crashes before its replica has a copy. After the failover B starts and asks for it.",
		servers: cluster,
		script:  (*play).clusterFailsOver,
		shown:   9 * time.Second,
	},
	{
		file:    "sentinel",
		title:   "Sentinel fails over to a lagging replica",
		story:   "A acquires the lock, but the master crashes before its replica has a copy. After the failover B starts and asks for it.",
		servers: sentinel,
		script:  (*play).sentinelFailsOver,
		shown:   9 * time.Second,
	},
	{
		file:    "eviction",
		title:   "A key is evicted",
		story:   "A holds the lock. Cache entries fill the server for a moment, and it evicts the lock's key. Then B asks for it.",
		servers: cache,
		script:  (*play).keyIsEvicted,
		shown:   9 * time.Second,
	},
	{
		file:    "cache",
		title:   "Keys are evicted all the time",
		story:   "A holds the lock. The server fills up and stays full, as a cache does. It evicts the lock's key, and B asks for it.",
		servers: cache,
		script:  (*play).keysAreEvictedAllTheTime,
		shown:   9 * time.Second,
	},
	{
		file:    "flush",
		title:   "The only node is flushed while B waits",
		story:   "A holds the lock, and B waits for it. The server is flushed, which closes no connection.",
		servers: oneNode,
		script:  (*play).flushWithWaiter,
		shown:   9 * time.Second,
	},
	{
		file:    "single",
		title:   "The only node restarts while B waits",
		story:   "A holds the lock, and B waits for it. The server restarts without its data.",
		servers: oneNode,
		script:  (*play).restartWithWaiter,
		shown:   9 * time.Second,
	},
	{
		file:    "single-newcomer",
		title:   "The only node restarts, and a new client comes first",
		story:   "A holds the lock. The server restarts without its data. B starts and asks for the lock, half a second before A can reconnect.",
		servers: oneNode,
		script:  (*play).restartWithNewcomer,
		shown:   9 * time.Second,
	},
	{
		file:    "single-late",
		title:   "The only node restarts, and the holder reconnects late",
		story:   "A holds the lock, and B waits for it. The server restarts without its data, and A cannot reach it for 3 s.",
		servers: oneNode,
		script:  (*play).restartWithLateHolder,
		shown:   9 * time.Second,
	},
	{
		file:    "single-twice",
		title:   "The only node restarts twice while the holder is cut off",
		story:   "A holds the lock but is cut off. The server restarts without its data, and B asks for the lock. It restarts again before A is back.",
		servers: oneNode,
		script:  (*play).twoRestarts,
		shown:   9 * time.Second,
	},
	{
		file:    "rolling-fast",
		title:   "A rolling restart, one node every second",
		story:   "A holds the lock. All nodes restart without their data, one after the other. Then B asks for the lock.",
		servers: threeNodes,
		script:  (*play).fastRollingRestart,
		shown:   9 * time.Second,
	},
	{
		file:    "rolling-slow",
		title:   "A rolling restart, one node every 50 s",
		story:   "A holds the lock and renews it, and B waits for it. All nodes restart without their data, one after the other.",
		servers: threeNodes,
		script:  (*play).slowRollingRestart,
		ownJob:  true,
		shown:   114 * time.Second,
	},
}

// servers describes the Redis deployment that a scenario runs on.
type servers struct {
	name string
	// single is set for one server without a replica.
	single bool
	start  func(context.Context) (*setup.Setup, error)
}

// failureTimeout is how long a master must be silent to count as dead. With the Redis defaults of 15 s and 30 s, the
// lock would expire before the failover completes, although a lock with a longer TTL would suffer the same failure.
const failureTimeout = 1500 * time.Millisecond

var (
	oneNode = servers{name: "one node", single: true, start: func(ctx context.Context) (*setup.Setup, error) {
		return setup.StartRedis(ctx, 1, redisserver.Options{})
	}}
	oneNodeWithClock = servers{name: "one node", single: true, start: func(ctx context.Context) (*setup.Setup, error) {
		return setup.StartRedisWithClocks(ctx, 1, redisserver.Options{})
	}}
	threeNodes = servers{name: "three nodes", start: func(ctx context.Context) (*setup.Setup, error) {
		return setup.StartRedisWithClocks(ctx, 3, redisserver.Options{})
	}}
	cache = servers{name: "one node with `volatile-lru`", single: true, start: func(ctx context.Context) (*setup.Setup, error) {
		return setup.StartRedis(ctx, 1, redisserver.Options{Args: []string{"--maxmemory", "4mb", "--maxmemory-policy", "volatile-lru"}})
	}}
	sentinel = servers{name: "a master and a replica", start: func(ctx context.Context) (*setup.Setup, error) {
		s, err := setup.StartSentinel(ctx, redisserver.SentinelOptions{DownAfter: failureTimeout})
		return named(s, "master", "replica"), err
	}}
	cluster = servers{name: "three shards", start: func(ctx context.Context) (*setup.Setup, error) {
		s, err := setup.StartCluster(ctx, redisserver.ClusterOptions{Replicas: 1, NodeTimeout: failureTimeout})
		return named(s, "master 1", "master 2", "master 3", "replica 1", "replica 2", "replica 3"), err
	}}
)

// named renames the first nodes after their initial roles. s may be nil.
func named(s *setup.Setup, names ...string) *setup.Setup {
	if s == nil {
		return nil
	}
	for i, name := range names {
		s.Nodes[i].Name = name
	}
	return s
}
