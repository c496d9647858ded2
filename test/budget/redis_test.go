//go:build linux

package budget

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/clockshim"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/test/internal/fixture"
)

// clockArgs keep replicas connected when the clock jumps, and the allocator's threads from spinning when it is behind.
var clockArgs = []string{"--repl-timeout", "86400", "--jemalloc-bg-thread", "no"}

var redisArgs = append([]string{"--user", user, "on", ">" + password, "~*", "&*", "+@all"}, clockArgs...)

func urlOf(scheme string, hosts ...string) string {
	return scheme + "://" + user + ":" + password + "@" + strings.Join(hosts, ",")
}

func newRedisStore(urls ...string) *store {
	return &store{readMessage: readRedis, holdersHurry: true, connect: func(ctx context.Context, n network, o *redlock.Options) (*redlock.Locker, error) {
		dialling := *o
		dialling.Dial = n.dial
		return redlock.Open(ctx, urls, &dialling)
	}}
}

// startRedis starts n independent servers, whose clock follows virtual time. The first has a replica.
func startRedis(n int) func(*testing.T) *store {
	return func(t *testing.T) *store {
		clock := fixture.NewClock(t)
		start := func(args ...string) *redisserver.Server {
			args = append(args, "--repl-diskless-sync-delay", "0")
			return fixture.StartServer(t, redisserver.Options{Clock: clock, Args: append(args, redisArgs...)})
		}
		var servers []server
		var urls []string
		for i := range n {
			address := start().Addr()
			servers = append(servers, server{name: fmt.Sprint("server ", i+1), address: address})
			urls = append(urls, urlOf("redis", address))
		}
		host, port, _ := net.SplitHostPort(servers[0].address)
		replica := start("--replicaof", host, port)
		await.True(t, fixture.Patience, "the replica follows", func() bool {
			info, _ := replica.Do(t.Context(), "INFO", "replication")
			return strings.Contains(fmt.Sprint(info), "master_link_status:up")
		})
		servers[0].replica = replica.Addr()
		clock.Freeze()

		s := newRedisStore(urls...)
		s.servers, s.clock = servers, clock
		s.drops = []fault{dropsAtOnce, dropsSoon}
		s.extents = []extent{{name: "one server", ports: firstServer, tolerated: n > 1, hasReplicas: true}}
		if n > 1 {
			s.extents = append(s.extents, everyServer)
		}
		return s
	}
}

// newSharedClock returns the clock of all servers that the test starts from now on. Once it is frozen, they cannot
// watch each other, so the test must not need a failover.
func newSharedClock(t *testing.T) *clockshim.Clock {
	clock := fixture.NewClock(t)
	for _, variable := range clock.Env() {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	t.Cleanup(func() {
		if !t.Skipped() && clock.Loads() == 0 {
			t.Error("no server has loaded the clock")
		}
	})
	return clock
}

// startSentinel gives the sentinels the user's name as their password.
func startSentinel(t *testing.T) *store {
	clock := newSharedClock(t)
	group := fixture.StartSentinel(t, redisserver.SentinelOptions{
		Args: redisArgs, SentinelArgs: clockArgs, SentinelPassword: user, DownAfter: time.Hour,
	}).Sentinel
	servers := []server{{name: "the master", address: group.Servers()[0].Addr(), replica: group.Servers()[1].Addr()}}
	var hosts []string
	for i, sentinel := range group.Sentinels() {
		servers = append(servers, server{name: fmt.Sprint("sentinel ", i+1), address: sentinel.Addr()})
		hosts = append(hosts, sentinel.Addr())
	}
	clock.Freeze()

	s := newRedisStore(urlOf("redis+sentinel", hosts...) + "/" + redisserver.MasterName + "?sentinel_password=" + user)
	s.servers, s.clock = servers, clock
	s.drops = []fault{dropsAtOnce}
	s.extraRecovery = time.Second // best effort lets holders reclaim for two seconds here
	s.extents = []extent{
		{name: "the master", ports: firstServer, hasReplicas: true},
		{name: "one sentinel", ports: func(n network) []*port { return n[1:2] }, tolerated: true},
		{name: "every sentinel", ports: func(n network) []*port { return n[1:] }},
		everyServer,
	}
	return s
}

// startCluster lists only the masters, each of which has one of the three slots.
func startCluster(t *testing.T) *store {
	clock := newSharedClock(t)
	cluster := fixture.StartCluster(t, redisserver.ClusterOptions{Args: redisArgs, Replicas: 1, NodeTimeout: time.Hour}).Cluster
	var servers []server
	var hosts []string
	for i, master := range cluster.Servers()[:3] {
		replicas, err := cluster.Replicas(t.Context(), master)
		fixture.Must(t, err)
		servers = append(servers, server{name: fmt.Sprint("master ", i+1), address: master.Addr(), replica: replicas[0].Addr()})
		hosts = append(hosts, master.Addr())
	}
	clock.Freeze()

	s := newRedisStore(urlOf("redis+cluster", hosts...))
	s.servers, s.clock = servers, clock
	s.drops = []fault{dropsAfterLogin}
	s.extents = []extent{{name: "one master", ports: firstServer, tolerated: true, hasReplicas: true}, everyServer}
	return s
}
