//go:build linux

package constructors

import (
	"context"
	"fmt"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/setup"
)

const (
	operatorPassword = "of-the-operator"
	sentinelPassword = "of-the-sentinels"
)

// redisUsers gives the application a user, and keeps it from using the default user.
func redisUsers() []string {
	return []string{"--requirepass", operatorPassword, "--user", user, "on", ">" + password, "~*", "&*", "+@all"}
}

func startRedis(n int) func(*testing.T) store {
	return func(t *testing.T) store {
		servers := fixture.StartRedis(t, n, redisUsers()...).Servers
		s := store{address: address{Hosts: hostsOf(servers)}, logins: redisLogins(t, servers, nil)}
		for _, host := range s.Hosts {
			s.URLs = append(s.URLs, urlOf("redis", host))
		}
		if n > 1 {
			s.victim = func() setup.Server { return servers[0] }
		}
		initialize(t, setup.Redis, s.URLs)
		return s
	}
}

// startSentinel freezes a sentinel, because in the checked mode a failover ends all leases.
func startSentinel(t *testing.T) store {
	group := fixture.StartSentinel(t, redisserver.SentinelOptions{
		Args: redisUsers(), SentinelPassword: sentinelPassword, DownAfter: fixture.Patience,
	}).Sentinel
	hosts := hostsOf(group.Sentinels())
	urls := []string{urlOf("redis+sentinel", hosts...) + "/" + redisserver.MasterName + "?sentinel_password=" + sentinelPassword}
	initialize(t, setup.Redis, urls)
	return store{
		address: address{URLs: urls, Hosts: hosts},
		logins:  redisLogins(t, group.Servers(), group.Sentinels()),
		victim:  func() setup.Server { return group.Sentinels()[0] },
	}
}

// startCluster freezes the master of one of the three hash slots. The Cluster does not declare it failed within
// the test, because nothing is renewed during CLUSTERDOWN.
func startCluster(t *testing.T) store {
	masters := fixture.StartCluster(t, redisserver.ClusterOptions{Args: redisUsers(), NodeTimeout: time.Minute}).Cluster.Servers()
	hosts := hostsOf(masters)
	urls := []string{urlOf("redis+cluster", hosts...)}
	initialize(t, setup.Redis, urls)
	return store{
		address: address{URLs: urls, Hosts: hosts},
		logins:  redisLogins(t, masters, nil),
		victim:  func() setup.Server { return masters[0] },
	}
}

// redisLogins counts the commands that log in. A sentinel has no statistics of commands, so its connections count.
func redisLogins(t *testing.T, servers, sentinels []*redisserver.Server) func() int {
	own := 0
	count := func(all []*redisserver.Server, section, pattern string) (n int) {
		for _, s := range all {
			info, err := s.Do(bounded(t), "INFO", section)
			fixture.Must(t, err)
			own++ // Do connects and logs in
			n += sumOf(pattern, fmt.Sprint(info))
		}
		return n
	}
	return func() int {
		n := count(servers, "commandstats", `cmdstat_(?:auth|hello):calls=(\d+)`)
		n += count(sentinels, "stats", `total_connections_received:(\d+)`)
		return n - own
	}
}

func hostsOf(servers []*redisserver.Server) (hosts []string) {
	for _, s := range servers {
		hosts = append(hosts, s.Addr())
	}
	return hosts
}

func redisOpen(ctx context.Context, a address) (connection, error) {
	return connection{newLocker: func(o *redlock.Options) (*redlock.Locker, error) { return redlock.Open(ctx, a.URLs, o) }}, nil
}
