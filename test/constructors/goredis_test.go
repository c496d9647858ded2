//go:build linux

package constructors

import (
	"context"
	"crypto/tls"
	"errors"

	"github.com/redis/go-redis/v9"

	"example.com/redlock"
	"example.com/redlock/contrib/goredis"
	"example.com/redlock/internal/testkit/redisserver"
)

func goredisClients(_ context.Context, a address) (connection, error) {
	var clients []redis.UniversalClient
	for _, host := range a.Hosts {
		clients = append(clients, newRedisClient(host, a.TLS))
	}
	return goredisNew(clients...), nil
}

func goredisWrapper(_ context.Context, a address) (connection, error) {
	return goredisNew(struct{ *redis.Client }{newRedisClient(a.Hosts[0], a.TLS)}), nil
}

func goredisClusterClient(_ context.Context, a address) (connection, error) {
	return goredisNew(redis.NewClusterClient(&redis.ClusterOptions{Addrs: a.Hosts, Username: user, Password: password, TLSConfig: a.TLS})), nil
}

func goredisNewFailover(_ context.Context, a address) (connection, error) {
	return connection{newLocker: func(o *redlock.Options) (*redlock.Locker, error) {
		return goredis.NewFailover(o, failoverOptions(a))
	}}, nil
}

func goredisNew(clients ...redis.UniversalClient) connection {
	return connection{
		newLocker: func(o *redlock.Options) (*redlock.Locker, error) {
			return goredis.New(o, clients...)
		},
		close: func() (err error) {
			for _, c := range clients {
				err = errors.Join(err, c.Close())
			}
			return err
		},
	}
}

func newRedisClient(host string, config *tls.Config) *redis.Client {
	return redis.NewClient(&redis.Options{Addr: host, Username: user, Password: password, TLSConfig: config})
}

func failoverOptions(a address) *redis.FailoverOptions {
	return &redis.FailoverOptions{
		MasterName: redisserver.MasterName, SentinelAddrs: a.Hosts, SentinelPassword: sentinelPassword,
		Username: user, Password: password, TLSConfig: a.TLS,
	}
}
