package goredis

import (
	"fmt"

	"github.com/redis/go-redis/v9"

	"example.com/redlock"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/internal/redis/quorum"
	"example.com/redlock/internal/redis/redisnode"
)

// New returns a Locker for the clients' servers, without contacting them. The options may be nil. Leave
// o.TLS, o.Dial and o.Authenticator unset, because those settings come from the clients.
//
//   - A client from redis.NewClient is one node, like a redis:// URL. If you pass several, they must
//     connect to independent servers.
//   - A client from redis.NewClusterClient provides three nodes, like a redis+cluster:// URL, and must
//     be the only client.
//   - A struct that embeds a *redis.Client or a *redis.ClusterClient is treated as that client. Only its
//     method Options is called.
//
// New returns redlock.ErrBadOption for any other client, and for settings that it does not support.
// Behind Sentinel, call [NewFailover].
func New(o *redlock.Options, clients ...redis.UniversalClient) (*redlock.Locker, error) {
	return openLocker(o, clients, ofClient)
}

// NewFailover is like [New] for masters behind Sentinel, and takes the same options as
// redis.NewFailoverClient. Each master is one node, like a redis+sentinel:// URL. SentinelAddrs should
// list every sentinel, or a DNS name that resolves to all of them. In the checked mode, a master votes
// only while a majority of all sentinels reports it as the master.
//
// If you call redis.NewUniversalClient with a MasterName, pass the result of its options' method Failover.
func NewFailover(o *redlock.Options, masters ...*redis.FailoverOptions) (*redlock.Locker, error) {
	return openLocker(o, masters, ofSentinels)
}

// openLocker returns a Locker for all that is given. After an error nothing has to be closed,
// because nodes and streams start nothing before their first use.
func openLocker[T any](o *redlock.Options, given []T, read func(T) (source, error)) (*redlock.Locker, error) {
	if o == nil {
		o = &redlock.Options{}
	}
	if o.TLS != nil {
		return nil, fmt.Errorf("redlock: %w: TLS comes from go-redis: set TLSConfig there, and leave Options.TLS nil", redlock.ErrBadOption)
	}
	if o.Dial != nil {
		return nil, fmt.Errorf("redlock: %w: the dialer comes from go-redis: set Dialer there, and leave Options.Dial nil", redlock.ErrBadOption)
	}
	if o.Authenticator != nil {
		return nil, fmt.Errorf("redlock: %w: credentials come from go-redis: set a provider there, and leave Options.Authenticator nil", redlock.ErrBadOption)
	}
	var all []quorum.Node
	for i, one := range given {
		var nodes []*redisnode.Node
		s, err := read(one)
		if err == nil {
			nodes, err = s.open(o.BestEffort)
		}
		if err != nil {
			return nil, fmt.Errorf("redlock: %w: go-redis client %d: %w", redlock.ErrBadOption, i+1, err)
		}
		for _, n := range nodes {
			all = append(all, n)
		}
	}
	return hidden.OpenNodes(all, o)
}
