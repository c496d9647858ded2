package interop_test

import (
	"context"
	"time"

	"github.com/go-redsync/redsync/v4"
	redsyncredis "github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"

	"example.com/redlock"
	"example.com/redlock/contrib/goredis"
)

// The examples of docs/migrating.md are here so that they are compiled.

func _(ctx context.Context, rdb *redis.Client, work func(context.Context) error) error {
	rs := redsync.New(redsyncredis.NewPool(rdb))
	mutex := rs.NewMutex("invoice", redsync.WithExpiry(5*time.Minute))
	if err := mutex.LockContext(ctx); err != nil {
		return err
	}
	defer mutex.Unlock()
	return work(ctx)
}

func _(ctx context.Context, rdb *redis.Client, work func(context.Context) error) error {
	lk, err := goredis.New(&redlock.Options{BestEffort: true}, rdb) // once per process
	if err != nil {
		return err
	}
	defer lk.Close(ctx)
	return lk.Do(ctx, "invoice", nil, func(ctx context.Context, l *redlock.Lease) error {
		return work(ctx) // ctx is cancelled if the lock is lost
	})
}

func _(ctx context.Context, lk *redlock.Locker, rs *redsync.Redsync, work func(context.Context) error) error {
	return lk.Do(ctx, "invoice", nil, func(ctx context.Context, l *redlock.Lease) error {
		mutex := rs.NewMutex("invoice", redsync.WithExpiry(5*time.Minute)) // keep your expiry and extensions
		if err := mutex.LockContext(ctx); err != nil {
			return err
		}
		defer mutex.Unlock()
		return work(ctx)
	})
}
