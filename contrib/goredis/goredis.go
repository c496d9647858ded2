package goredis

import (
	"fmt"

	"github.com/redis/go-redis/v9"

	"example.com/redlock"
	"example.com/redlock/redisnode"
)

// New returns a Locker over the servers of the clients. It sends nothing. o may be nil, and has no TLS.
//
//   - Each client from redis.NewClient is one node. Several must lead to independent servers.
//   - A client from redis.NewClusterClient is three nodes by itself, and must be the only one.
//   - A client from redis.NewFailoverClient hides its sentinels. It needs o.BestEffort, must be the
//     only one, and must stay open, as it finds the master. NewFailover has none of these limits.
//   - A struct that embeds exactly one of these, directly or through other embedded wrappers, stands
//     for that client. The wrapper's own methods are never called.
//
// Any other client is a redlock.ErrBadOption, and so is one with a setting that cannot be honoured.
func New(o *redlock.Options, clients ...redis.UniversalClient) (*redlock.Locker, error) {
	nodes, err := openNodes(o, clients, func(c redis.UniversalClient) (source, error) {
		return ofClient(c, o != nil && o.BestEffort, len(clients) == 1)
	})
	if err != nil {
		return nil, err
	}
	return redlock.OpenNodes(nodes, o)
}

// NewFailover is New for masters behind Sentinel, each of which is one node. It takes what
// redis.NewFailoverClient takes. SentinelAddrs should list all sentinels, or one name for them all.
// A master counts only while a majority of all sentinels names it.
func NewFailover(o *redlock.Options, masters ...*redis.FailoverOptions) (*redlock.Locker, error) {
	nodes, err := openNodes(o, masters, ofSentinels)
	if err != nil {
		return nil, err
	}
	return redlock.OpenNodes(nodes, o)
}

// openNodes opens the nodes of all that is given. After an error nothing has to be closed,
// because a node starts nothing before its first use.
func openNodes[T any](o *redlock.Options, given []T, read func(T) (source, error)) ([]*redisnode.Node, error) {
	if o == nil {
		o = &redlock.Options{}
	}
	if o.TLS != nil {
		return nil, fmt.Errorf("redlock: %w: TLS comes from go-redis: set TLSConfig there, and leave Options.TLS nil", redlock.ErrBadOption)
	}
	var all []*redisnode.Node
	for i, one := range given {
		var nodes []*redisnode.Node
		s, err := read(one)
		if err == nil {
			nodes, err = s.open(o.BestEffort)
		}
		if err != nil {
			return nil, fmt.Errorf("redlock: %w: go-redis client %d: %w", redlock.ErrBadOption, i+1, err)
		}
		all = append(all, nodes...)
	}
	return all, nil
}
