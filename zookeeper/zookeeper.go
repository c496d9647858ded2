// Package zookeeper keeps the leases of package redlock in ZooKeeper 3.5 or later. A lock is a
// queue of ephemeral nodes, which Curator or kazoo may stand in too. The token is the czxid of the
// holder's node. Handles and minimum holds are ErrUnsupported. README.md says what holds and when not.
package zookeeper

import (
	"context"
	"sync"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/driver"
)

// Open returns a Locker on the ensemble at url. It checks its arguments and sends nothing.
//
//	zk://[user:password@]host[:port][,host[:port]...][/base][?names=curator|kazoo]
//
// The scheme zks means TLS. o may be nil.
func Open(ctx context.Context, url string, o *redlock.Options) (*redlock.Locker, error) {
	s, cfg, err := newStore(url, o)
	if err != nil {
		return nil, err
	}
	return driver.NewLocker(s, cfg)
}

// store is a driver.Store. It has sessions for the TTLs in use: see join.
type store struct {
	*ensemble
	janitor *janitor
	// running counts the goroutines of the sessions and the janitor.
	running sync.WaitGroup
	// life ends with Close, and all sessions with it.
	life context.Context
	end  context.CancelCauseFunc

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
	s := &store{ensemble: e}
	s.janitor = newJanitor(s)
	s.life, s.end = context.WithCancelCause(context.Background())
	return s, cfg, nil
}

// Name implements driver.Store.
func (s *store) Name() string { return s.name }

// Limits implements driver.Store. Only a session tells the servers' own limit.
func (s *store) Limits() backend.Limits {
	return backend.Limits{MinTTL: time.Second, MaxTTL: 24 * time.Hour}
}

// spawn runs work in a goroutine that Close waits for, and reports whether the store is still open.
func (s *store) spawn(work func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.life.Err() != nil {
		return false
	}
	s.running.Go(work)
	return true
}

// Close implements driver.Store.
func (s *store) Close(ctx context.Context) error {
	s.janitor.lastRound(ctx)
	s.mu.Lock()
	s.end(backend.ErrClosed)
	s.mu.Unlock()
	ctx, done := context.WithCancel(ctx)
	go func() {
		s.running.Wait()
		done()
	}()
	<-ctx.Done()
	return nil
}
