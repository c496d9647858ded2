//go:build unix

package reclaim

import (
	"context"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fault"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/setup"
	"example.com/redlock/test/internal/stage"
)

func independent(n int) func(context.Context) (*setup.Setup, error) {
	return func(ctx context.Context) (*setup.Setup, error) {
		return setup.StartRedis(ctx, n, redisserver.Options{})
	}
}

// Faults: F01.
func TestHoldersSurviveAnEmptyRestart(t *testing.T) {
	testaid.Nightly(t, "the holders must reclaim within the rivals' pause")
	c := newContest(t, independent(1))
	c.play(nil, func() { c.must(fault.RestartEmpty(c.ctx, c.Nodes[0].Redis)) })
}

// The servers are down for longer than the pause, which must therefore count from their return.
//
// Faults: F67.
func TestHoldersSurviveAnOutageOfAllServers(t *testing.T) {
	testaid.Nightly(t, "the holders must reclaim within the rivals' pause")
	c := newContest(t, independent(3))
	c.play(nil, func() {
		for _, n := range c.Nodes {
			c.must(n.Kill())
		}
		stage.Sleep(c.ctx, 2*time.Second) // the length of the fault
		for _, n := range c.Nodes {
			c.must(n.Restart(c.ctx))
		}
	})
}

// Faults: F04.
func TestHoldersSurviveARestartFromAnOldSnapshot(t *testing.T) {
	testaid.Nightly(t, "the holders must reclaim within the rivals' pause")
	c := newContest(t, independent(1))
	var restore func(context.Context) error
	c.play(func() {
		var err error
		restore, err = fault.Snapshot(c.ctx, c.Nodes[0].Redis)
		c.must(err)
	}, func() { c.must(restore(c.ctx)) })
}

// The poller notices at once, because it uses its connection. The holders have nothing to send.
//
// Faults: F36.
func TestHoldersSurviveAServerThatDiesWithoutClosingItsConnections(t *testing.T) {
	testaid.Nightly(t, "the holders must reclaim within the rivals' pause")
	t.Parallel()
	for name, reset := range map[string]bool{"reset when used": true, "silent for ever": false} {
		t.Run(name, func(t *testing.T) {
			c := newContest(t, independent(1))
			successor := fixture.StartServer(t, redisserver.Options{})
			proxy := fixture.Proxy(t, c.Nodes[0].Addr())
			c.URLs = []string{proxy.URL()}
			c.play(nil, func() {
				proxy.Retarget(successor.Addr())
				proxy.Abandon(reset)
				c.must(c.Nodes[0].Kill())
			})
		})
	}
}

// Faults: F12.
func TestHoldersSurviveASentinelFailoverToALaggingReplica(t *testing.T) {
	testaid.Nightly(t, "the holders must reclaim within the rivals' pause")
	t.Parallel()
	for name, strike := range map[string]func(setup.Server) error{"killed": setup.Server.Kill, "frozen": setup.Server.Freeze} {
		t.Run(name, func(t *testing.T) {
			c := newContest(t, func(ctx context.Context) (*setup.Setup, error) {
				return setup.StartSentinel(ctx, redisserver.SentinelOptions{})
			})
			master := c.Nodes[0].Redis
			c.play(func() {
				c.must(c.Sentinel.Whole(c.ctx))
				c.must(c.Sentinel.Lag(c.ctx, master))
			}, func() {
				c.wantLagging(c.Nodes[1])
				c.must(strike(master))
				_, err := c.Sentinel.Successor(c.ctx, master)
				c.must(err)
			})
		})
	}
}

// All three slots lose their data together. Without other masters to vote, only TAKEOVER promotes the replica.
//
// Faults: F95.
func TestHoldersSurviveTheFailoverOfAClusterOfOneShard(t *testing.T) {
	testaid.Nightly(t, "the holders must reclaim within the rivals' pause")
	c := newContest(t, func(ctx context.Context) (*setup.Setup, error) {
		return setup.StartCluster(ctx, redisserver.ClusterOptions{Shards: 1, Replicas: 1})
	})
	master, replica := c.Nodes[0], c.Nodes[1]
	c.play(func() {
		c.must(c.Cluster.Whole(c.ctx))
		c.must(c.Cluster.Lag(c.ctx, master.Redis))
	}, func() {
		c.wantLagging(replica)
		c.must(master.Kill())
		c.must(c.Cluster.Failover(c.ctx, replica.Redis, redisserver.Takeover))
	})
}
