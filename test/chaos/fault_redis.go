package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"example.com/redlock/test/internal/setup"
	"example.com/redlock/test/internal/stage"
	"example.com/redlock/testkit/redisserver"
)

// memoryLimit is that of each Redis, except while it is made to evict.
const memoryLimit = "256mb"

// do sends a command to the node.
func (in injection) do(ctx context.Context, command ...string) error {
	_, err := in.node.Redis.Do(ctx, command...)
	return err
}

var (
	flushed = fault{label: "flushed", apply: func(ctx context.Context, in injection) error {
		return in.do(ctx, "FLUSHALL")
	}}
	scriptsFlushed = fault{label: "forgets scripts", apply: func(ctx context.Context, in injection) error {
		return in.do(ctx, "SCRIPT", "FLUSH")
	}}
	evicting = fault{label: "evicts", apply: evict}
	restored = fault{label: "restarted with old data", apply: restore}

	clockAhead  = clockFault("clock ahead", 1)
	clockBehind = clockFault("clock behind", -1)
)

// evict leaves a node no memory for a moment. It fails unless the node has evicted a key.
func evict(ctx context.Context, in injection) error {
	before, err := in.evictedKeys(ctx)
	if err != nil {
		return err
	}
	if err := in.addCacheEntry(ctx); err != nil {
		return err
	}
	limit := func(memory string) func() error {
		return func() error { return in.do(ctx, "CONFIG", "SET", "maxmemory", memory) }
	}
	if err := during(ctx, in.length/20, limit("1"), limit(memoryLimit)); err != nil {
		return err
	}
	after, err := in.evictedKeys(ctx)
	if err == nil && after == before {
		return fmt.Errorf("%s has evicted nothing", in.node.Name)
	}
	return err
}

// evictedKeys returns that line of the node's INFO.
func (in injection) evictedKeys(ctx context.Context) (string, error) {
	stats, err := in.node.Redis.Do(ctx, "INFO", "stats")
	return evictedKeysLine.FindString(fmt.Sprint(stats)), err
}

var evictedKeysLine = regexp.MustCompile(`evicted_keys:\d+`)

// addCacheEntry gives the node a key to evict, as it may have no lease just now. A master in a
// Cluster takes only some keys, and none while the Cluster is down.
func (in injection) addCacheEntry(ctx context.Context) error {
	for i := 0; ; i++ {
		err := in.do(ctx, "SET", fmt.Sprint("cache:", i), "x", "EX", "3600")
		if err == nil || !stage.Sleep(ctx, 10*time.Millisecond) {
			return err
		}
	}
}

// restore kills a node, and starts it from a snapshot that is some seconds old.
func restore(ctx context.Context, in injection) error {
	reply, err := in.node.Redis.Do(ctx, "CONFIG", "GET", "dir")
	setting, _ := reply.([]any)
	if len(setting) != 2 {
		return errors.Join(errors.New("the node does not name its folder"), err)
	}
	if err := during(ctx, in.length, func() error { return in.do(ctx, "SAVE") }, in.node.Kill); err != nil {
		return err
	}
	if err := in.node.Restart(ctx); err != nil {
		return err
	}
	// Later restarts are to be empty again. A server that answers has loaded the file.
	return os.Remove(filepath.Join(fmt.Sprint(setting[1]), "dump.rdb"))
}

// clockFault returns a jump of a node's clock, which is put right later. Smaller jumps than these,
// and those that nobody has time to see, are outside of the promises.
func clockFault(label string, sign time.Duration) fault {
	return fault{label: label, apply: func(ctx context.Context, in injection) error {
		jump := sign * between(in.random, 2*time.Second, 3*in.config.TTL)
		in.node.Clock.Jump(jump)
		stage.Sleep(ctx, in.longer())
		in.node.Clock.Jump(-jump)
		stage.Sleep(ctx, noticeTime)
		return nil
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
// until that has sat out its quarantine.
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
