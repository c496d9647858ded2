package redisserver_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/internal/testutil/testaid"
)

// slotOfB is the slot of the keys with the tag {b}. It is in the first of three shards.
const slotOfB = 3300

func startCluster(t *testing.T, o redisserver.ClusterOptions) (context.Context, *redisserver.Cluster) {
	t.Helper()
	need.Installed(t, need.Redis)
	ctx := bounded(t)
	began := time.Now()
	c, err := redisserver.StartCluster(ctx, o)
	succeed(t, err)
	t.Log("started in", time.Since(began))
	t.Cleanup(func() { succeed(t, c.Stop()) })
	return ctx, c
}

func expectMaster(t *testing.T, c *redisserver.Cluster, slot int, want *redisserver.Server) {
	t.Helper()
	got, err := c.Master(bounded(t), slot)
	succeed(t, err)
	if got != want {
		t.Fatalf("the master of slot %d is %s, want %s", slot, got.Addr(), want.Addr())
	}
}

func onlyReplica(t *testing.T, c *redisserver.Cluster, master *redisserver.Server) *redisserver.Server {
	t.Helper()
	replicas, err := c.Replicas(bounded(t), master)
	succeed(t, err)
	if len(replicas) != 1 {
		t.Fatalf("%s has %d replicas, want one", master.Addr(), len(replicas))
	}
	return replicas[0]
}

func TestALaggingReplicaSucceedsItsKilledMaster(t *testing.T) {
	testaid.Nightly(t, "it waits for the timers of a failover")
	t.Parallel()
	ctx, c := startCluster(t, redisserver.ClusterOptions{Replicas: 1, NodeTimeout: time.Second})
	old := c.Servers()[0]
	replica := onlyReplica(t, c, old)
	expect(t, old, "OK", "SET", "{b}", "early")
	succeed(t, c.Whole(ctx))
	succeed(t, c.Lag(ctx, old))
	expect(t, old, "OK", "SET", "{b}", "late")
	succeed(t, old.Kill())
	expectMaster(t, c, slotOfB, replica)

	succeed(t, old.Restart(ctx))
	succeed(t, c.Whole(ctx))
	expect(t, replica, "early", "GET", "{b}")
	if onlyReplica(t, c, replica) != old {
		t.Error("the old master is no replica of the new one")
	}
}

func TestASlotMovesKeyByKey(t *testing.T) {
	t.Parallel()
	ctx, c := startCluster(t, redisserver.ClusterOptions{TLS: newTLS(t)})
	servers := c.Servers()
	if c.URL() != "rediss+cluster://"+servers[0].Addr()+","+servers[1].Addr()+","+servers[2].Addr() {
		t.Errorf("the URL is %s", c.URL())
	}
	for slot, shard := range map[int]int{0: 0, 5460: 0, 5461: 1, 10922: 1, 10923: 2, 16383: 2} {
		expectMaster(t, c, slot, servers[shard])
	}

	from, to := servers[0], servers[1]
	expect(t, from, "OK", "MSET", "{b}1", "x", "{b}2", "x")
	var moved int64
	succeed(t, c.MoveSlot(ctx, slotOfB, to, func(key string) {
		moved++
		expect(t, to, moved, "DBSIZE")
		_, err := from.Do(ctx, "GET", key)
		if err == nil || !strings.Contains(err.Error(), "ASK") {
			t.Errorf("a moved key on the old master: %v", err)
		}
	}))
	if moved != 2 {
		t.Errorf("%d keys moved, want 2", moved)
	}
	expectMaster(t, c, slotOfB, to)
	expect(t, to, "x", "GET", "{b}1")
	succeed(t, c.Whole(ctx))
}

func TestEveryModeOfFailoverPromotesTheReplica(t *testing.T) {
	t.Parallel()
	ctx, c := startCluster(t, redisserver.ClusterOptions{Replicas: 1})
	for shard, mode := range []redisserver.FailoverMode{redisserver.Orderly, redisserver.Force, redisserver.Takeover} {
		replica := onlyReplica(t, c, c.Servers()[shard])
		succeed(t, c.Failover(ctx, replica, mode))
		expectMaster(t, c, 6000*shard, replica)
	}
	succeed(t, c.Whole(ctx))
}

func TestAReplicaCatchesUpAfterItsLag(t *testing.T) {
	t.Parallel()
	ctx, c := startCluster(t, redisserver.ClusterOptions{Shards: 1, Replicas: 1})
	master, replica := c.Servers()[0], c.Servers()[1]
	succeed(t, c.Lag(ctx, master))
	expect(t, master, "OK", "SET", "key", "x")
	expect(t, replica, int64(0), "DBSIZE")
	succeed(t, c.EndLag(ctx, master))
	succeed(t, c.Whole(ctx))
	expect(t, replica, int64(1), "DBSIZE")
}
