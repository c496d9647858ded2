// Package zookeeper keeps the leases of package redlock in ZooKeeper 3.5 or later. A lock is a
// queue of ephemeral nodes, which Curator or kazoo may stand in too. The token is the czxid of the
// holder's node. Handles and minimum holds are ErrUnsupported. README.md says what holds and when not.
//
// # Files
//
// Package driver does the waiting, the retries and the timing of renewals. Here a claim has a place,
// which is one node in a queue. Many places share a session. A session follows a route from member to
// member, with one link at a time.
//
//	The lock
//	  zookeeper.go  Open and the driver.Store; ensemble.go parses the URL
//	  claim.go      the driver.Claim, which binds a place to a session
//	  place.go      the lock recipe: create a node, wait, win, renew, delete
//	  queue.go      the order of a lock's nodes, and which of them hold it
//	  names.go      the paths, names and data of nodes
//	  validity.go   how long a session is known to live
//	  janitor.go    the removal of leftover nodes and empty parents
//	Sessions
//	  pool.go       which session a claim gets
//	  session.go    one session, from its start to its end
//	  user.go       one user of a session; requests with a context
//	  route.go      the choice of the next member
//	  dial.go       the dials of members, which may overlap
//	  link.go       one connection, with the features that the client library lacks
//	  overdue.go    the check whether a silent link is dead
//	  verify.go     the check that all servers of the URL are one ensemble
//	  batch.go      many operations in one transaction
//	  parallel.go   many requests at a time
//	  errors.go     which errors of ZooKeeper are final
//	Administration
//	  admin.go      Inspect and Break; list.go has List
//	  doctor.go     Nodes, Init and Doctor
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

// store is a driver.Store. It has sessions for the TTLs in use: see useSession.
type store struct {
	*ensemble
	janitor *janitor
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
	s := &store{ensemble: e}
	s.janitor = newJanitor(s)
	s.lifeCtx, s.end = context.WithCancelCause(context.Background())
	return s, cfg, nil
}

// Name implements driver.Store.
func (s *store) Name() string { return s.name }

// Limits implements driver.Store. Only a session reveals the servers' own limit.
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
