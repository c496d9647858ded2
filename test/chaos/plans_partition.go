package main

import (
	"context"
	"slices"

	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/test/internal/setup"
)

// partitionPlans returns the plans with real partitions. They need root, and have no proxies.
func partitionPlans() []plan { return []plan{splitClusterPlan(), splitSentinelPlan()} }

var processFaults = track{1, []fault{clientSuspended, clientKilled}}

func splitClusterPlan() plan {
	p := redisPlan("split-cluster", "")
	p.start = func(ctx context.Context, _ string) (*setup.Setup, error) {
		return setup.StartClusterOnHosts(ctx, redisserver.ClusterOptions{Replicas: 1})
	}
	oneOut := slices.Concat(on("master", master, cutFromClient), on("replica", replica, isolated))
	failing := append(on("master", master, isolatedWithClient, cutFromServers, takenOver, restartedCutOff), splitAtRandom)
	p.stretches = []stretch{
		allSparesOut(1, track{2, oneOut}),
		{beyondKept, []track{{3, failing}, processFaults}},
	}
	return p
}

func splitSentinelPlan() plan {
	p := redisPlan("split-sentinel", "")
	p.start = func(ctx context.Context, _ string) (*setup.Setup, error) {
		return setup.StartSentinelOnHosts(ctx, redisserver.SentinelOptions{})
	}
	harmless := slices.Concat(on("sentinel", sentinel, isolated, cutFromClient), on("replica", replica, isolated))
	failing := append(on("master", master, isolated, isolatedWithClient, cutFromServers), splitAtRandom)
	p.stretches = []stretch{
		{withinPromises, []track{{2, harmless}, processFaults}},
		{beyondKept, []track{{3, failing}, processFaults}},
	}
	return p
}
