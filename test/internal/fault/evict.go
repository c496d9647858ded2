package fault

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"example.com/redlock/internal/testkit/redisserver"
)

// Evict leaves a server no memory, so that it evicts all that its policy allows, which is at least one key.
// It restores the settings after hold, even if ctx has ended. A server that is set never to evict
// uses volatile-lru meanwhile.
func Evict(ctx context.Context, s *redisserver.Server, hold time.Duration) error {
	memory, memoryErr := Setting(ctx, s, "maxmemory")
	policy, policyErr := Setting(ctx, s, "maxmemory-policy")
	before, countErr := evictedKeys(ctx, s)
	if err := errors.Join(memoryErr, policyErr, countErr); err != nil {
		return err
	}
	if err := addEvictable(ctx, s); err != nil {
		return err
	}
	evicting := strings.Replace(policy, "noeviction", "volatile-lru", 1)
	if _, err := s.Do(ctx, "CONFIG", "SET", "maxmemory-policy", evicting, "maxmemory", "1"); err != nil {
		return err
	}
	sleep(ctx, hold)
	after, countErr := evictedKeys(ctx, s) // the server evicts before it runs a command
	restoring, cancel := context.WithTimeout(context.WithoutCancel(ctx), 20*time.Second)
	defer cancel()
	_, err := s.Do(restoring, "CONFIG", "SET", "maxmemory", memory, "maxmemory-policy", policy)
	if countErr == nil && after == before {
		return missed(s, "has evicted nothing")
	}
	return errors.Join(countErr, err)
}

// addEvictable gives a server a key to evict, because it may have no lease just now. A master in a
// Cluster takes only some keys, and none while the Cluster is down.
func addEvictable(ctx context.Context, s *redisserver.Server) error {
	for i := 0; ; i++ {
		_, err := s.Do(ctx, "SET", fmt.Sprint("cache:", i), "x", "EX", "3600")
		if err == nil || !sleep(ctx, 10*time.Millisecond) {
			return err
		}
	}
}

// EvictKey fills a server with cache entries until it has evicted a key. The server needs a small
// maxmemory and a policy that evicts. ctx must end before the key expires.
func EvictKey(ctx context.Context, s *redisserver.Server, key string) error {
	for filled := false; ; filled = true {
		exists, err := s.Do(ctx, "EXISTS", key) // which does not count as a use of the key
		switch {
		case exists == int64(0) && filled:
			return nil
		case exists == int64(0):
			return missed(s, "does not have "+key)
		case err == nil:
			err = AddCacheEntry(ctx, s)
		}
		// A socket can notice the deadline before the context does.
		if deadline, ok := ctx.Deadline(); ctx.Err() != nil || ok && !time.Now().Before(deadline) {
			return missed(s, "does not evict "+key)
		}
		if err != nil {
			return err
		}
	}
}

// AddCacheEntry writes 32 KiB, as an application does that shares the server with the lock. It is no
// error if the server refuses because it is still busy evicting.
func AddCacheEntry(ctx context.Context, s *redisserver.Server) error {
	_, err := s.Do(ctx, "SET", "cache:"+rand.Text(), strings.Repeat("x", 32<<10), "EX", "3600")
	if err != nil && strings.Contains(err.Error(), "OOM") {
		return nil
	}
	return err
}

var evictedKeysField = regexp.MustCompile(`evicted_keys:\d+`)

// evictedKeys returns that field of the server's INFO.
func evictedKeys(ctx context.Context, s *redisserver.Server) (string, error) {
	stats, err := s.Do(ctx, "INFO", "stats")
	return evictedKeysField.FindString(fmt.Sprint(stats)), err
}

// sleep reports whether d has passed before ctx ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
