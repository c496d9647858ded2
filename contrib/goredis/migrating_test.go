package goredis

import (
	"context"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/need"
)

// docs/migrating.md shows newLocker to users of go-redis v8, so it may use only the options that v8 has too.

func newLocker(ctx context.Context, o *redis.UniversalOptions) (*redlock.Locker, error) {
	u := url.URL{Scheme: "redis", Host: strings.Join(o.Addrs, ",")}
	if o.TLSConfig != nil {
		u.Scheme = "rediss"
	}
	if o.Password != "" {
		u.User = url.UserPassword(o.Username, o.Password) // escapes special characters
	}
	query := url.Values{"db": {strconv.Itoa(o.DB)}}
	switch {
	case o.MasterName != "":
		u.Scheme += "+sentinel"
		query.Set("master_name", o.MasterName)
		if o.SentinelPassword != "" {
			query.Set("sentinel_username", o.SentinelUsername)
			query.Set("sentinel_password", o.SentinelPassword)
		}
	case len(o.Addrs) > 1: // also use this case for a Cluster that has one address
		u.Scheme += "+cluster"
	}
	u.RawQuery = query.Encode()
	return redlock.Open(ctx, []string{u.String()}, &redlock.Options{BestEffort: true, TLS: o.TLSConfig})
}

func TestTheManualsURLReachesTheSameLocksAsTheAdapter(t *testing.T) {
	need.Installed(t, need.Redis)
	t.Parallel()
	const password = "a+b c&d@e%41;f,g/h?i#j:k,redis://l"
	byURL := func(t *testing.T, o *redis.UniversalOptions) *redlock.Locker {
		return closing(t, must(newLocker(bounded(t), o)))
	}

	t.Run("one server", func(t *testing.T) {
		server := redisserver.StartWith(t, redisserver.Options{})
		must(server.Do(bounded(t), "ACL", "SETUSER", "a:pp", "on", ">"+password, "~*", "&*", "+@all"))
		plain := &redis.UniversalOptions{Addrs: []string{server.Addr()}, DB: 3}
		wantShared(t, byURL(t, plain), lockerOf(t, bestEffort(), plain.Simple()))
		user := &redis.UniversalOptions{Addrs: plain.Addrs, DB: 4, Username: "a:pp", Password: password}
		wantShared(t, byURL(t, user), lockerOf(t, bestEffort(), user.Simple()))
	})

	for name, sentinelPassword := range map[string]string{"Sentinel": "", "Sentinel with its own password": password + "2"} {
		t.Run(name, func(t *testing.T) {
			setup := must(redisserver.StartSentinel(bounded(t), redisserver.SentinelOptions{
				Password: password, SentinelPassword: sentinelPassword, DownAfter: patience / 4,
			}))
			t.Cleanup(func() { wantErr(t, setup.Stop(), nil) })
			o := &redis.UniversalOptions{
				Addrs: addrs(setup.Sentinels()), MasterName: redisserver.MasterName, DB: 3,
				Password: password, SentinelPassword: sentinelPassword,
			}
			wantShared(t, byURL(t, o), closing(t, must(NewFailover(bestEffort(), o.Failover()))))
		})
	}

	t.Run("a Cluster with TLS", func(t *testing.T) {
		files, config := secrets(t)
		cluster := must(redisserver.StartCluster(bounded(t), redisserver.ClusterOptions{TLS: files, NodeTimeout: patience}))
		t.Cleanup(func() { wantErr(t, cluster.Stop(), nil) })
		for _, server := range cluster.Servers() {
			must(server.Do(bounded(t), "ACL", "SETUSER", "app", "on", ">"+password, "~*", "&*", "+@all"))
		}
		o := &redis.UniversalOptions{Addrs: addrs(cluster.Servers()), Username: "app", Password: password, TLSConfig: config}
		wantShared(t, byURL(t, o), closing(t, must(New(bestEffort(), own(t, redis.NewUniversalClient(o))))))
	})
}
