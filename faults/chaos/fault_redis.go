package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"example.com/redlock/faults/internal/setup"
	"example.com/redlock/testkit/faultproxy"
	"example.com/redlock/testkit/redisserver"
)

// memoryLimit is that of each Redis, except while it is made to evict.
const memoryLimit = "256mb"

// do sends a command to the node.
func (b blow) do(ctx context.Context, command ...string) error {
	_, err := b.node.Redis.Do(ctx, command...)
	return err
}

var (
	flushed = fault{label: "flushed", inject: func(ctx context.Context, b blow) error {
		return b.do(ctx, "FLUSHALL")
	}}
	scriptsFlushed = fault{label: "forgets scripts", inject: func(ctx context.Context, b blow) error {
		return b.do(ctx, "SCRIPT", "FLUSH")
	}}
	evicting = fault{label: "evicts", inject: func(ctx context.Context, b blow) error {
		limit := func(memory string) func() error {
			return func() error { return b.do(ctx, "CONFIG", "SET", "maxmemory", memory) }
		}
		return during(ctx, b.length/20, limit("1"), limit(memoryLimit))
	}}
	restored = fault{label: "restarted with old data", inject: restore}

	clockAhead  = clockFault("clock ahead", 1)
	clockBehind = clockFault("clock behind", -1)
)

// restore kills a node, and starts it from a snapshot that is some seconds old.
func restore(ctx context.Context, b blow) error {
	reply, err := b.node.Redis.Do(ctx, "CONFIG", "GET", "dir")
	setting, _ := reply.([]any)
	if len(setting) != 2 {
		return errors.Join(errors.New("the node does not name its folder"), err)
	}
	if err := during(ctx, b.length, func() error { return b.do(ctx, "SAVE") }, b.node.Kill); err != nil {
		return err
	}
	if err := b.node.Restart(ctx); err != nil {
		return err
	}
	// Later restarts are to be empty again. A server that answers has loaded the file.
	return os.Remove(filepath.Join(fmt.Sprint(setting[1]), "dump.rdb"))
}

// clockFault returns a jump of a node's clock, which is put right later. Smaller jumps than these,
// and those that nobody has time to see, are outside of the promises.
func clockFault(label string, sign time.Duration) fault {
	return fault{label: label, inject: func(ctx context.Context, b blow) error {
		jump := sign * between(b.random, 2*time.Second, 3*b.config.TTL)
		b.node.Clock.Jump(jump)
		sleep(ctx, b.longer())
		b.node.Clock.Jump(-jump)
		sleep(ctx, noticeTime)
		return nil
	}}
}

// slots are the three nodes of a Cluster, by docs/redis.md.
var slots = []int{1000, 8500, 15500}

// master is the role of the master behind Sentinel, or of one in a Cluster.
func master(ctx context.Context, b blow) (*setup.Node, error) {
	server, err := b.masterOf(ctx, pick(b.random, slots))
	if err != nil {
		return nil, err
	}
	return b.NodeOf(server), nil
}

func (r *run) masterOf(ctx context.Context, slot int) (*redisserver.Server, error) {
	if r.Sentinel != nil {
		return r.Sentinel.Master(ctx)
	}
	return r.Cluster.Master(ctx, slot)
}

// replica is the role of a master's only replica.
func replica(ctx context.Context, b blow) (*setup.Node, error) {
	m, err := master(ctx, b)
	if err != nil {
		return nil, err
	}
	if b.Sentinel != nil {
		servers := b.Sentinel.Servers()
		if servers[0] == m.Redis {
			return b.NodeOf(servers[1]), nil
		}
		return b.NodeOf(servers[0]), nil
	}
	replicas, err := b.Cluster.Replicas(ctx, m.Redis)
	if len(replicas) == 0 {
		return nil, errors.Join(fmt.Errorf("%s has no replica", m.Name), err)
	}
	return b.NodeOf(replicas[0]), nil
}

func sentinel(_ context.Context, b blow) (*setup.Node, error) {
	return b.NodeOf(pick(b.random, b.Sentinel.Sentinels())), nil
}

// These are for the master behind Sentinel.
var (
	failedOver = fault{label: "failed over", inject: func(ctx context.Context, b blow) error {
		_, err := b.Sentinel.Failover(ctx)
		return err
	}}
	killedForGood = fault{label: "killed and replaced", inject: func(ctx context.Context, b blow) error {
		if err := b.node.Kill(); err != nil {
			return err
		}
		_, err := b.Sentinel.Successor(ctx, b.node.Redis)
		return errors.Join(err, b.node.Restart(ctx))
	}}
	cutOffWithClient = fault{label: "cut off with a client", inject: cutOff}
)

// cutOff parts the master and one client from all others. The master lives on beside its successor
// until that has sat out its quarantine.
func cutOff(ctx context.Context, b blow) error {
	for _, n := range b.Nodes {
		if n != b.node {
			b.client.Link(n).SetMode(faultproxy.ToServer, faultproxy.Swallow)
			defer mend(b.client.Link(n))
		}
	}
	if err := b.Sentinel.CutOff(ctx, b.node.Redis); err != nil {
		return err
	}
	if _, err := b.Sentinel.Successor(ctx, b.node.Redis); err != nil {
		return err
	}
	sleep(ctx, b.config.MaxTTL*3/2+b.length)
	return b.Sentinel.Reconnect(ctx, b.node.Redis)
}

// These are for a replica in a Cluster.
var (
	promoted        = promotion("promoted", redisserver.Orderly)
	promotedByForce = promotion("promoted by force", redisserver.Force)
)

func promotion(label string, mode redisserver.FailoverMode) fault {
	return fault{label: label, inject: func(ctx context.Context, b blow) error {
		return b.Cluster.Failover(ctx, b.node.Redis, mode)
	}}
}

// killedAhead is for a master in a Cluster. It may come back before its replica is promoted.
var killedAhead = fault{label: "killed while its replica lags", inject: func(ctx context.Context, b blow) error {
	if err := b.Cluster.Lag(ctx, b.node.Redis); err != nil {
		return err
	}
	sleep(ctx, b.length/2)
	return killed.inject(ctx, b)
}}

// slotMoved is for a master in a Cluster. The slot goes back, because slots on one master would fail together.
var slotMoved = fault{label: "lends its slot", inject: func(ctx context.Context, b blow) error {
	var slot int
	var others []*redisserver.Server
	for _, s := range slots {
		server, err := b.masterOf(ctx, s)
		if err != nil {
			return err
		}
		if server == b.node.Redis {
			slot = s
		} else {
			others = append(others, server)
		}
	}
	moveTo := func(server *redisserver.Server) func() error {
		return func() error { return b.Cluster.MoveSlot(ctx, slot, server, nil) }
	}
	return during(ctx, b.longer(), moveTo(pick(b.random, others)), moveTo(b.node.Redis))
}}
