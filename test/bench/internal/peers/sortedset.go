package peers

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/redlock"
)

// sortedSetPeer is the semaphore that people write for one Redis: a sorted set of holders, which waiters poll.
type sortedSetPeer struct {
	// Releases have a pool of their own, because they would otherwise queue behind the polls of all waiters.
	polls, releases *redis.Client
	slots           int
}

var takeSlot = redis.NewScript(`
	redis.call('ZREMRANGEBYSCORE', KEYS[1], '-inf', ARGV[2] - ARGV[3])
	if redis.call('ZCARD', KEYS[1]) >= tonumber(ARGV[1]) then return 0 end
	return redis.call('ZADD', KEYS[1], ARGV[2], ARGV[4])`)

func openSortedSet(_ context.Context, s Settings) (Peer, error) {
	o, err := redis.ParseURL(s.Nodes[0])
	if err != nil {
		return nil, fmt.Errorf("sorted-set: %w", err)
	}
	return sortedSetPeer{redis.NewClient(o), redis.NewClient(o), max(1, s.Slots)}, nil
}

func (p sortedSetPeer) Lock(ctx context.Context, names []string) (Held, error) {
	for {
		held, err := p.TryLock(ctx, names[0])
		if !errors.Is(err, redlock.ErrHeld) {
			return held, err
		}
		select {
		case <-time.After(quickRetry):
		case <-ctx.Done():
			return Held{}, ctx.Err()
		}
	}
}

func (p sortedSetPeer) TryLock(ctx context.Context, name string) (Held, error) {
	id := rand.Text()
	taken, err := takeSlot.Run(ctx, p.polls, []string{name}, p.slots, time.Now().UnixMilli(), TTL.Milliseconds(), id).Bool()
	if err != nil {
		return Held{}, err
	}
	if !taken {
		return Held{}, redlock.ErrHeld
	}
	return Held{Unlock: func(ctx context.Context) error {
		removed, err := p.releases.ZRem(ctx, name, id).Result()
		if err == nil && removed == 0 {
			return errors.New("sorted-set: not held any more")
		}
		return err
	}}, nil
}

func (p sortedSetPeer) Close() error { return errors.Join(p.polls.Close(), p.releases.Close()) }
