package zookeeper

import (
	"context"
	"sync"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/lockerr"
)

// Open returns a Locker for the ensemble at url. Open does not contact the ensemble. o may be nil.
//
//	zk://[user:password@]host[:port][,host[:port]...][/base][?names=curator|kazoo]
//
// Use zks:// for TLS, with Options.TLS or the system's root certificates. The names parameter chooses the
// library to share queues with, and defaults to curator.
//
// The base is the znode that contains all locks, and its path may have up to 2,048 bytes. It defaults to a
// slash and the namespace. If you set both a base and a non-default namespace, the namespace is nested
// inside the base, so its lock "job" is the same lock as "NAMESPACE/job" in the default namespace.
//
// The znodes of a session admit only its users, unless the session began without a login.
func Open(ctx context.Context, url string, o *redlock.Options) (*redlock.Locker, error) {
	s, cfg, err := newStore(url, o)
	if err != nil {
		return nil, err
	}
	return driver.NewLocker(s, cfg)
}

// store is a driver.Store. It has sessions for the TTLs in use: see useSession.
type store struct {
	*ensemble
	janitor *janitor
	// driftMargin returns the part of a TTL that a holder does not rely on.
	driftMargin func(ttl time.Duration) time.Duration
	// ownPrefixes has the prefix of each open claim's place as a key, so that Peek can recognise their nodes.
	ownPrefixes sync.Map
	// running counts the goroutines of the sessions and the janitor.
	running sync.WaitGroup
	// lifeCtx ends with Close, and all sessions with it.
	lifeCtx context.Context
	end     context.CancelCauseFunc

	mu       sync.Mutex // guards sessions, and orders their start and Close. Their locks are taken under it.
	sessions []*session // oldest first. Some may have ended.
}

func newStore(url string, o *redlock.Options) (*store, driver.Config, error) {
	cfg, err := driver.Configure(o)
	if err != nil {
		return nil, cfg, err
	}
	cfg.Kind = "ZooKeeper"
	e, err := parseURL(url, cfg)
	if err != nil {
		return nil, cfg, err
	}
	s := &store{ensemble: e, driftMargin: driftMargin(o)}
	s.janitor = newJanitor(s)
	s.lifeCtx, s.end = context.WithCancelCause(context.Background())
	return s, cfg, nil
}

// Name implements driver.Store.
func (s *store) Name() string { return s.name }

// Limits implements driver.Store. The servers' own limit is known only once a session exists.
func (s *store) Limits() backend.Limits {
	return backend.Limits{MinTTL: time.Second, MaxTTL: 24 * time.Hour, SessionPerTTL: true}
}

// spawn runs work in a goroutine that Close waits for, and reports whether the store is still open.
func (s *store) spawn(work func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lifeCtx.Err() != nil {
		return false
	}
	s.running.Go(work)
	return true
}

// Close implements driver.Store.
func (s *store) Close(ctx context.Context) error {
	s.janitor.lastPass(ctx)
	s.mu.Lock()
	s.end(lockerr.ErrClosed)
	s.mu.Unlock()
	ctx, done := context.WithCancel(ctx)
	go func() {
		s.running.Wait()
		done()
	}()
	<-ctx.Done()
	return nil
}
