package peers

import (
	"context"
	"fmt"
	"time"

	"github.com/bsm/redislock"
	"github.com/redis/go-redis/v9"
)

// redislockPeer is bsm/redislock over go-redis, on one node or a Cluster.
type redislockPeer struct {
	locks  *redislock.Client
	client redis.UniversalClient
}

// redislockRetry is the back-off in its documentation's example. By default it does not wait at all.
const redislockRetry = 100 * time.Millisecond

func openRedislock(_ context.Context, s Settings) (Peer, error) {
	c, err := goRedisClient(s.Nodes[0], Settings{Deadlines: true}) // go-redis's defaults
	if err != nil {
		return nil, fmt.Errorf("redislock: %w", err)
	}
	return redislockPeer{redislock.New(c), c}, nil
}

func (p redislockPeer) Lock(ctx context.Context, names []string) (Held, error) {
	retry := redislockRetry
	if len(names) > 1 {
		retry = quickRetry
	}
	l, err := p.locks.ObtainMulti(ctx, names, TTL, &redislock.Options{RetryStrategy: redislock.LinearBackoff(retry)})
	if err != nil {
		return Held{}, err
	}
	return Held{Unlock: l.Release}, nil
}

func (p redislockPeer) call(ctx context.Context, names []string) error {
	l, err := p.locks.Obtain(ctx, names[0], TTL, &redislock.Options{RetryStrategy: redislock.LinearBackoff(redislockRetry)})
	if err != nil {
		return err
	}
	return l.Release(ctx)
}

func (p redislockPeer) Close() error { return p.client.Close() }
