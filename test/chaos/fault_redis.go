package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"example.com/redlock/internal/testkit/redisserver"
	redisfault "example.com/redlock/test/internal/fault"
	"example.com/redlock/test/internal/setup"
	"example.com/redlock/test/internal/stage"
)

// memoryLimit is that of each Redis, except while it is made to evict.
const memoryLimit = "256mb"

var (
	flushed = fault{label: "flushed", apply: func(ctx context.Context, in injection) error {
		return redisfault.Flush(ctx, in.node.Redis)
	}}
	scriptsFlushed = fault{label: "forgets scripts", apply: func(ctx context.Context, in injection) error {
		_, err := in.node.Redis.Do(ctx, "SCRIPT", "FLUSH")
		return err
	}}
	evicting = fault{label: "evicts", apply: func(ctx context.Context, in injection) error {
		return redisfault.Evict(ctx, in.node.Redis, in.length/20)
	}}
	restored = fault{label: "restarted with old data", apply: func(ctx context.Context, in injection) error {
		restore, err := redisfault.Snapshot(ctx, in.node.Redis)
		if err != nil {
			return err
		}
		stage.Sleep(ctx, in.length)
		return restore(ctx)
	}}

	clockAhead  = clockFault("clock ahead", 1)
	clockBehind = clockFault("clock behind", -1)
)

// clockFault returns a jump of a node's clock, which is put right later. Smaller jumps than these,
// and those that nobody has time to see, are outside of the promises.
func clockFault(label string, sign time.Duration) fault {
	return fault{label: label, apply: func(ctx context.Context, in injection) error {
		jump := sign * between(in.random, 2*time.Second, 3*in.config.TTL)
		err := redisfault.JumpClock(ctx, in.node, jump)
		stage.Sleep(ctx, in.longer())
		err = errors.Join(err, redisfault.JumpClock(ctx, in.node, -jump))
		stage.Sleep(ctx, noticeTime)
		return err
	}}
}

// slots are the three nodes of a Cluster, by docs/redis.md.
var slots = []int{1000, 8500, 15500}

// master is the role of the master behind Sentinel, or of one in a Cluster.
func master(ctx context.Context, in injection) (*setup.Node, error) {
	server, err := in.masterOf(ctx, pick(in.random, slots))
	if err != nil {
		return nil, err
	}
	return in.NodeOf(server), nil
}

func (r *run) masterOf(ctx context.Context, slot int) (*redisserver.Server, error) {
	if r.Sentinel != nil {
		return r.Sentinel.Master(ctx)
	}
	return r.Cluster.Master(ctx, slot)
}

// replica is the role of a master's only replica.
func replica(ctx context.Context, in injection) (*setup.Node, error) {
	m, err := master(ctx, in)
	if err != nil {
		return nil, err
	}
	return in.replicaOf(ctx, m)
}

func (in injection) replicaOf(ctx context.Context, m *setup.Node) (*setup.Node, error) {
	if in.Sentinel != nil {
		servers := in.Sentinel.Servers()
		if servers[0] == m.Redis {
			return in.NodeOf(servers[1]), nil
		}
		return in.NodeOf(servers[0]), nil
	}
	replicas, err := in.Cluster.Replicas(ctx, m.Redis)
	if len(replicas) == 0 {
		return nil, errors.Join(fmt.Errorf("%s has no replica", m.Name), err)
	}
	return in.NodeOf(replicas[0]), nil
}

func sentinel(_ context.Context, in injection) (*setup.Node, error) {
	return in.NodeOf(pick(in.random, in.Sentinel.Sentinels())), nil
}

// These are for the master behind Sentinel.
var (
	failedOver = fault{label: "failed over", apply: func(ctx context.Context, in injection) error {
		_, err := in.Sentinel.Failover(ctx)
		return err
	}}
	killedForGood = fault{label: "killed and replaced", apply: func(ctx context.Context, in injection) error {
		if err := in.node.Kill(); err != nil {
			return err
		}
		_, err := in.Sentinel.Successor(ctx, in.node.Redis)
		return errors.Join(err, in.node.Restart(ctx))
	}}
	cutOffWithClient = fault{label: "cut off with a client", apply: cutOff}
)

// cutOff parts the master and one client from all others. The master lives on beside its successor
// until the quarantine of the successor is over.
func cutOff(ctx context.Context, in injection) error {
	for _, n := range in.Nodes {
		if n != in.node {
			defer lostRequests.begin(in.client.Link(n), in)()
		}
	}
	if err := in.Sentinel.CutOff(ctx, in.node.Redis); err != nil {
		return err
	}
	if _, err := in.Sentinel.Successor(ctx, in.node.Redis); err != nil {
		return err
	}
	stage.Sleep(ctx, in.config.MaxTTL*3/2+in.length)
	return in.Sentinel.Reconnect(ctx, in.node.Redis)
}

// These are for a replica in a Cluster.
var (
	promoted        = promotion("promoted", redisserver.Orderly)
	promotedByForce = promotion("promoted by force", redisserver.Force)
)

func promotion(label string, mode redisserver.FailoverMode) fault {
	return fault{label: label, apply: func(ctx context.Context, in injection) error {
		return in.Cluster.Failover(ctx, in.node.Redis, mode)
	}}
}

// killedWithLaggingReplica is for a master in a Cluster. It may come back before its replica is promoted.
var killedWithLaggingReplica = fault{label: "killed while its replica lags", apply: func(ctx context.Context, in injection) error {
	if err := in.Cluster.Lag(ctx, in.node.Redis); err != nil {
		return err
	}
	stage.Sleep(ctx, in.length/2)
	return killed.apply(ctx, in)
}}

// slotMoved is for a master in a Cluster. The slot goes back, because slots on one master would fail together.
var slotMoved = fault{label: "lends its slot", apply: func(ctx context.Context, in injection) error {
	var slot int
	var others []*redisserver.Server
	for _, s := range slots {
		server, err := in.masterOf(ctx, s)
		if err != nil {
			return err
		}
		if server == in.node.Redis {
			slot = s
		} else {
			others = append(others, server)
		}
	}
	moveTo := func(server *redisserver.Server) func() error {
		return func() error { return in.Cluster.MoveSlot(ctx, slot, server, nil) }
	}
	return during(ctx, in.longer(), moveTo(pick(in.random, others)), moveTo(in.node.Redis))
}}
