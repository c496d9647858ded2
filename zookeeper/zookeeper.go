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

// store is a driver.Store. It has one session for each TTL in use.
type store struct {
	*ensemble
	// running counts the sessions that have goroutines.
	running sync.WaitGroup
	// life ends with Close, and all sessions with it.
	life context.Context
	end  context.CancelCauseFunc

	mu       sync.Mutex // guards sessions, and orders their start and Close. Their locks are taken under it.
	sessions map[time.Duration]*session
}

func newStore(url string, o *redlock.Options) (*store, driver.Config, error) {
	cfg, err := driver.Configure(o)
	if err != nil {
		return nil, cfg, err
	}
	e, err := parseURL(url, cfg)
	if err != nil {
		return nil, cfg, err
	}
	s := &store{ensemble: e, sessions: map[time.Duration]*session{}}
	s.life, s.end = context.WithCancelCause(context.Background())
	return s, cfg, nil
}

// Name implements driver.Store.
func (s *store) Name() string { return s.name }

// Limits implements driver.Store. Only a session tells the servers' own limit.
func (s *store) Limits() backend.Limits {
	return backend.Limits{MinTTL: time.Second, MaxTTL: 24 * time.Hour}
}

// fewSessions is how many are kept although they are idle. A server takes 60 from one host by default.
const fewSessions = 8

// join returns a seat in the session for a TTL, rounded up to seconds. The caller must leave it.
func (s *store) join(ttl time.Duration, wake func()) (*seat, error) {
	ttl = (ttl + time.Second - 1).Truncate(time.Second)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.life.Err() != nil {
		return nil, backend.ErrClosed
	}
	if present := s.sessions[ttl]; present != nil {
		if seat := present.join(wake); present.life.Err() == nil {
			return seat, nil
		}
	}
	if len(s.sessions) >= fewSessions {
		for _, other := range s.sessions {
			other.retire(0)
		}
	}
	fresh, err := newSession(s.life, s.ensemble, s.members, timeoutFor(ttl))
	if err != nil {
		return nil, err
	}
	s.sessions[ttl] = fresh
	s.running.Go(func() {
		fresh.run()
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.sessions[ttl] == fresh {
			delete(s.sessions, ttl)
		}
	})
	return fresh.join(wake), nil
}

// Close implements driver.Store.
func (s *store) Close(ctx context.Context) error {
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
