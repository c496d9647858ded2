package goredis

import (
	"crypto/tls"
	"testing"

	"github.com/redis/go-redis/v9"

	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/need"
)

func TestAClusterClientSharesLocksWithItsURL(t *testing.T) {
	need.Installed(t, need.Redis)
	t.Parallel()
	files, config := secrets(t)
	cluster := must(redisserver.StartCluster(bounded(t), redisserver.ClusterOptions{TLS: files, NodeTimeout: patience}))
	t.Cleanup(func() { wantErr(t, cluster.Stop(), nil) })
	byURL := declared(t, lockerAt(t, config, cluster.URL()))
	seed := addrs(cluster.Servers()[:1])
	for name, o := range map[string]*redis.ClusterOptions{
		"TLSConfig": {Addrs: seed, TLSConfig: config, RouteRandomly: true},
		"Dialer":    {Addrs: seed, Dialer: (&tls.Dialer{Config: config}).DialContext},
	} {
		t.Run(name, func(t *testing.T) {
			client := own(t, redis.NewClusterClient(o))
			wantShared(t, byURL, closing(t, must(New(checked(), client))))
		})
	}

	t.Run("in a wrapper", func(t *testing.T) {
		client := own(t, redis.NewClusterClient(&redis.ClusterOptions{Addrs: seed, TLSConfig: config}))
		wantShared(t, byURL, closing(t, must(New(checked(), struct{ *redis.ClusterClient }{client}))))
	})

	t.Run("a certificate for another host", func(t *testing.T) {
		other := config.Clone()
		other.ServerName = "other.test"
		client := own(t, redis.NewClusterClient(&redis.ClusterOptions{Addrs: seed, Dialer: (&tls.Dialer{Config: other}).DialContext}))
		wantFailure(t, closing(t, must(New(checked(), client))), "other.test")
	})
}

func TestNewFailoverSharesLocksWithASentinelURL(t *testing.T) {
	need.Installed(t, need.Redis)
	t.Parallel()
	files, config := secrets(t)
	const password, sentinelPassword = "of the master", "a+b c&d@e%41;f"
	setup := must(redisserver.StartSentinel(bounded(t), redisserver.SentinelOptions{
		TLS: files, Password: password, SentinelPassword: sentinelPassword, DownAfter: patience / 4,
	}))
	t.Cleanup(func() { wantErr(t, setup.Stop(), nil) })
	options := redis.FailoverOptions{
		MasterName: redisserver.MasterName, SentinelAddrs: addrs(setup.Sentinels()),
		TLSConfig: config, Password: password, SentinelPassword: sentinelPassword,
	}
	byURL := declared(t, lockerAt(t, config, setup.URL()))
	wantShared(t, byURL, closing(t, must(NewFailover(checked(), &options))))
	inBestEffort := closing(t, must(NewFailover(bestEffort(), &options)))
	wantShared(t, byURL, inBestEffort)

	t.Run("it follows a failover", func(t *testing.T) {
		old := must(setup.Master(bounded(t)))
		must(setup.Failover(bounded(t)))
		wantErr(t, old.Kill(), nil)
		take(t, inBestEffort)
	})
}
