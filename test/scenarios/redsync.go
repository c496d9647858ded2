package main

import (
	"context"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/go-redsync/redsync/v4"
	redsyncredis "github.com/go-redsync/redsync/v4/redis"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"

	"example.com/redlock/fence"
	"example.com/redlock/test/internal/client"
	"example.com/redlock/test/internal/stage"
)

const redsyncKind client.Kind = "redsync"

var otherLocks = map[client.Kind]client.Opener{redsyncKind: openRedsync}

// redsyncLock is redsync over go-redis, as its README shows it. Two settings differ from the
// defaults, and both help it:
//
//   - WithSetNXOnExtend, which its documentation advises for servers that restart;
//   - ContextTimeoutEnabled, without which go-redis ignores redsync's timeout for a node.
type redsyncLock struct {
	redsync *redsync.Redsync
	ttl     time.Duration
}

func openRedsync(_ context.Context, target client.Target, cfg client.Config) (client.Lock, error) {
	logging.Disable() // it would report each connection that a fault breaks
	var pools []redsyncredis.Pool
	for _, text := range target.URLs {
		u, err := url.Parse(text)
		if err != nil {
			return nil, err
		}
		pools = append(pools, goredis.NewPool(redis.NewUniversalClient(&redis.UniversalOptions{
			Addrs:                 strings.Split(u.Host, ","),      // several addresses select a Cluster client
			MasterName:            strings.TrimPrefix(u.Path, "/"), // a master name selects a Sentinel client
			Dialer:                target.Dial,
			ContextTimeoutEnabled: true,
		})))
	}
	return redsyncLock{redsync.New(pools...), cfg.TTL}, nil
}

func (r redsyncLock) Acquire(ctx context.Context, request client.Request) (client.Lease, error) {
	mutex := r.redsync.NewMutex(request.Name, redsync.WithExpiry(r.ttl), redsync.WithSetNXOnExtend())
	if err := mutex.LockContext(ctx); err != nil {
		return nil, err
	}
	l := &redsyncLease{mutex: mutex, until: mutex.Until()}
	l.ctx, l.end = context.WithCancelCause(context.Background())
	if !request.NoRenew {
		l.renewing.Go(func() { l.renew(r.ttl / 3) })
	}
	return l, nil
}

// redsyncLease uses a mutex as a careful program would. It treats the lock as lost once Mutex.Until has passed or an
// extension fails.
type redsyncLease struct {
	mutex    *redsync.Mutex
	ctx      context.Context
	end      context.CancelCauseFunc
	renewing sync.WaitGroup

	mu    sync.Mutex // guards until, because a redsync.Mutex is not safe for concurrent use
	until time.Time
}

func (l *redsyncLease) renew(every time.Duration) {
	for {
		stage.Sleep(l.ctx, every)
		if extended, err := l.mutex.ExtendContext(l.ctx); !extended {
			l.end(err)
			return
		}
		l.mu.Lock()
		l.until = l.mutex.Until()
		l.mu.Unlock()
	}
}

func (l *redsyncLease) Token() fence.Token       { return 0 }
func (l *redsyncLease) Context() context.Context { return l.ctx }

func (l *redsyncLease) Deadline() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.until
}

func (l *redsyncLease) Release(ctx context.Context) error {
	l.end(nil)
	l.renewing.Wait()
	_, err := l.mutex.UnlockContext(ctx)
	return err
}
