package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/test/internal/client"
	"example.com/redlock/test/internal/setup"
)

// plan is a set-up with the faults that its promises cover: see docs/promises.md, docs/redis.md and
// the README of each store.
type plan struct {
	name string
	// program is the path of a Redis server that make deps installs. Empty means the one on PATH.
	program string
	start   func(ctx context.Context, program string) (*setup.Setup, error)
	config  client.Config
	// durable is that of redlock.InitOptions.
	durable bool
	// patience is the longest wait within the promises.
	patience  time.Duration
	stretches []stretch
}

const (
	newestRedis  = "bin/servers/newest-redis/bin/redis-server"
	newestValkey = "bin/servers/newest-valkey/bin/redis-server"
)

// plans returns all that need no root. Those whose servers take longest to start come first.
func plans() []plan {
	return []plan{
		zooKeeperPlan(),
		etcdPlan(),
		postgresPlan(),
		clusterPlan("cluster", ""),
		clusterPlan("newest-cluster", newestRedis),
		sentinelPlan("sentinel", ""),
		sentinelPlan("newest-sentinel", newestRedis),
		sentinelPlan("valkey-sentinel", newestValkey),
		onePlan(),
		quorumPlan("five", "", 5, "volatile-lru"),
		quorumPlan("valkey", newestValkey, 3, "allkeys-lru"),
		persistentPlan("durable", client.Checked),
		persistentPlan("best-effort", client.BestEffort),
	}
}

func planNames(all []plan) string {
	var names []string
	for _, p := range all {
		names = append(names, p.name)
	}
	return strings.Join(names, ", ")
}

// choosePlans returns the plans in a list of names. No names mean all whose program is installed.
func choosePlans(all []plan, names string, out io.Writer) (chosen []plan, err error) {
	if names == "" {
		for _, p := range all {
			if err := p.checkProgram(); err != nil {
				fmt.Fprintln(out, "LEFT OUT:", err)
			} else {
				chosen = append(chosen, p)
			}
		}
		return chosen, nil
	}
	for name := range strings.SplitSeq(names, ",") {
		i := slices.IndexFunc(all, func(p plan) bool { return p.name == name })
		if i < 0 {
			return nil, fmt.Errorf("there is no set-up %q, only %s", name, planNames(all))
		}
		if err := all[i].checkProgram(); err != nil {
			return nil, err
		}
		chosen = append(chosen, all[i])
	}
	return chosen, nil
}

func (p plan) checkProgram() error {
	if _, err := os.Stat(p.program); p.program != "" && err != nil {
		return fmt.Errorf("the set-up %s needs %s, which make deps installs with micromamba", p.name, p.program)
	}
	return nil
}

const (
	// shortTTL makes a quarantine last for 6 s, or for 8 s in a Cluster with testkit's cluster-node-timeout.
	shortTTL = 4 * time.Second
	// etcdTTL is ample for an election.
	etcdTTL = 6 * time.Second
	// zooKeeperTTL is three times the 3 s after which testkit's ZooKeeper gives up a frozen leader. So the
	// election mostly ends within half a TTL. watchElections notices one that does not.
	zooKeeperTTL = 9 * time.Second
	// queueTime is the longest that a stopped process holds up a queue, beyond the end of its lease.
	// Within the promises a stretch has one such fault at most.
	queueTime = 5 * time.Second
	// turnsTime is ample for the callers ahead to do their work.
	turnsTime = 2 * time.Second
)

var (
	clientFaults = []fault{clientSuspended, clientKilled, clientCutOff}
	// A node stays within reach under mild faults of the network. Harsh ones take it out.
	mild    = []fault{distant, reset}
	harsh   = []fault{partitioned, repliesLost, repliesLate, requestsLate}
	network = slices.Concat(mild, harsh)

	oneClient   = track{1, clientFaults}
	twoClients  = track{2, clientFaults}
	someNetwork = track{4, network}
)

// allSparesOut takes out as many nodes as a lease can spare. No client fails meanwhile.
func allSparesOut(spare int, out track) stretch {
	return stretch{withinPromises, slices.Repeat([]track{out}, spare)}
}

// clientOut leaves a spare node for the fault of a client, because a node cannot take a lease while
// it has the key of a rival that stopped in its attempt.
func clientOut(spare int, out track) stretch {
	return stretch{withinPromises, append(slices.Repeat([]track{out}, spare-1), track{4, mild}, oneClient)}
}

func redisPlan(name, program string) plan {
	return plan{
		name:     name,
		program:  program,
		config:   client.Config{Kind: client.Checked, TTL: shortTTL, MaxTTL: shortTTL},
		patience: shortTTL + queueTime + turnsTime,
	}
}

// evictionArgs set the policy from the start, because clients take ten seconds to notice a change.
func evictionArgs(policy string) []string {
	return []string{"--maxmemory", memoryLimit, "--maxmemory-policy", policy}
}

func independent(n int, args ...string) func(context.Context, string) (*setup.Setup, error) {
	start := setup.StartRedisWithClocks
	if n == 1 { // it gets no clock faults, so it needs no C compiler
		start = setup.StartRedis
	}
	return func(ctx context.Context, program string) (*setup.Setup, error) {
		return start(ctx, n, redisserver.Options{Program: program, Args: args})
	}
}

// onePlan has no clock faults: one server is a quorum by itself.
func onePlan() plan {
	p := redisPlan("one", "")
	p.start = independent(1, evictionArgs("volatile-lru")...)
	p.stretches = []stretch{
		{withinPromises, []track{{4, []fault{distant, reset, scriptsFlushed}}, oneClient}},
		{beyondKept, []track{{3, []fault{killed, flushed, restored, evicting, frozen}}, someNetwork, twoClients}},
	}
	return p
}

// quorumPlan is for n servers without persistence.
func quorumPlan(name, program string, n int, policy string) plan {
	p := redisPlan(name, program)
	p.start = independent(n, evictionArgs(policy)...)
	spare := n / 2
	out := slices.Concat(network, []fault{killed, restarted, restored, frozen, scriptsFlushed})
	// These may end a lease that is on no more than a quorum.
	dropping := []fault{flushed, evicting, clockAhead, clockBehind}
	// Tokens may go on from a clock when most nodes forget, so no clock is wrong then.
	anything := slices.Concat(harsh, []fault{killed, restored, frozen, flushed, evicting})
	p.stretches = []stretch{
		allSparesOut(spare, track{4, out}),
		{beyondLiveness, append(slices.Repeat([]track{{1, dropping}}, spare), twoClients)},
		clientOut(spare, track{4, out}),
		{beyondKept, append(slices.Repeat([]track{{2, anything}}, n), twoClients)},
	}
	return p
}

// persistentPlan is for three servers that forget nothing. Only then does best effort promise one holder.
func persistentPlan(name string, kind client.Kind) plan {
	p := redisPlan(name, "")
	p.start = independent(3, "--appendonly", "yes", "--appendfsync", "always")
	p.config.Kind = kind
	p.durable = kind == client.Checked
	out := slices.Concat(network, []fault{killed, restarted, frozen, scriptsFlushed})
	p.stretches = []stretch{
		allSparesOut(1, track{5, out}),
		{beyondLiveness, []track{{4, out}, {4, out}, {4, out}, twoClients}},
		clientOut(1, track{5, out}),
		{beyondLiveness, []track{{1, []fault{allKilled}}, oneClient}},
	}
	return p
}

func sentinelPlan(name, program string) plan {
	p := redisPlan(name, program)
	p.start = func(ctx context.Context, program string) (*setup.Setup, error) {
		return setup.StartSentinel(ctx, redisserver.SentinelOptions{Program: program, Args: evictionArgs("volatile-lru")})
	}
	harmless := slices.Concat(
		on("master", master, distant, reset, scriptsFlushed),
		on("replica", replica, killed),
		on("sentinel", sentinel, killed, partitioned, repliesLate),
	)
	failing := on("master", master, failedOver, killedForGood, cutOffWithClient, frozen, evicting)
	p.stretches = []stretch{
		{withinPromises, []track{{4, harmless}, oneClient}},
		{beyondKept, []track{{2, failing}, {4, on("master", master, network...)}, twoClients}},
	}
	return p
}

func clusterPlan(name, program string) plan {
	p := redisPlan(name, program)
	p.start = func(ctx context.Context, program string) (*setup.Setup, error) {
		return setup.StartCluster(ctx, redisserver.ClusterOptions{Program: program, Replicas: 1, Args: evictionArgs("volatile-lru")})
	}
	oneOut := slices.Concat(
		on("master", master, slotMoved, partitioned, repliesLost, distant, reset),
		on("replica", replica, promoted, killed),
	)
	failing := slices.Concat(
		on("master", master, killedWithLaggingReplica, frozen, flushed, evicting),
		on("replica", replica, promotedByForce),
	)
	p.stretches = []stretch{
		allSparesOut(1, track{3, oneOut}),
		{beyondKept, []track{{2, failing}, someNetwork, twoClients}},
		clientOut(1, track{3, oneOut}),
	}
	return p
}

// postgresPlan has no standby: a promotion pauses locks for longer than a stretch lasts.
func postgresPlan() plan {
	return plan{
		name:     "postgres",
		start:    func(ctx context.Context, _ string) (*setup.Setup, error) { return setup.StartPostgres(ctx) },
		config:   client.Config{Kind: client.Checked, TTL: shortTTL},
		patience: shortTTL + queueTime + turnsTime,
		stretches: []stretch{
			{withinPromises, []track{{4, mild}, oneClient}},
			{beyondLiveness, []track{{3, []fault{killed, restarted, frozen}}, someNetwork, twoClients}},
		},
	}
}

// members is the size of an etcd cluster and of a ZooKeeper ensemble.
const members = 3

// followerFaults are within the promises of etcd and of ZooKeeper.
var followerFaults = on("follower", follower, slices.Concat(network, []fault{killed, frozen})...)

// etcdPlan freezes no leader: before 3.4.31 and 3.5.13 that may revoke leases that are alive.
func etcdPlan() plan {
	return plan{
		name:     "etcd",
		start:    func(ctx context.Context, _ string) (*setup.Setup, error) { return setup.StartEtcd(ctx, members) },
		config:   client.Config{Kind: client.Checked, TTL: etcdTTL},
		patience: etcdTTL + queueTime + turnsTime,
		stretches: []stretch{
			{withinPromises, []track{{4, followerFaults}, oneClient}},
			{beyondLiveness, []track{{3, append(on("leader", leader, killed, restarted), allKilled)}, someNetwork, twoClients}},
		},
	}
}

func zooKeeperPlan() plan {
	leaderFaults := on("leader", leader, killed, frozen)
	return plan{
		name:     "zookeeper",
		start:    func(ctx context.Context, _ string) (*setup.Setup, error) { return setup.StartZooKeeper(ctx, members) },
		config:   client.Config{Kind: client.Checked, TTL: zooKeeperTTL},
		patience: zooKeeperTTL*3/2 + queueTime + turnsTime,
		stretches: []stretch{
			{withinPromises, []track{{4, followerFaults}, oneClient}},
			{beyondLiveness, []track{{2, append(leaderFaults, allKilled)}, someNetwork, twoClients}},
			// No client dies here, because a new leader would give its session the full time again.
			{withinPromises, []track{{2, leaderFaults}}},
		},
	}
}
