package recovery_test

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"example.com/redlock"
	"example.com/redlock/driver"
	"example.com/redlock/internal/testutil/memstore"
	"example.com/redlock/memnode"
	"example.com/redlock/quorum"
)

const (
	roundTrip = 2 * ms
	// overhead is the time that it takes to acquire and release a free lock.
	overhead = 2 * roundTrip
	// ttl is also max-ttl. It is short, so that little time is spent in quarantines.
	ttl = 3 * time.Second
	// restartLasts is how long a store is down when it restarts.
	restartLasts = 500 * ms
)

var (
	errUnreachable = errors.New("the store is unreachable")
	noLog          = slog.New(slog.DiscardHandler)
)

// store is a store in memory, a round trip away.
type store interface {
	open(*link) (*redlock.Locker, error)
	// stall delays all requests until d has passed, and returns then.
	stall(d time.Duration)
	// restart returns when the store answers again.
	restart()
}

var engines = []struct {
	name     string
	newStore func() store
}{
	{"quorum", newRedisStore},
	{"driver", func() store { return &driverStore{service: memstore.Service{WakeFront: true}} }},
}

// link is the network between Lockers and their store.
type link struct {
	requests atomic.Int64
	cut      atomic.Bool
}

// send counts a request, and reports whether it gets through.
func (l *link) send() bool {
	l.requests.Add(1)
	return !l.cut.Load()
}

// redisStore is a single Redis node without persistence.
type redisStore struct{ node *memnode.Node }

func newRedisStore() store {
	node := memnode.New("node")
	node.Delay(roundTrip / 2)
	node.DelayReplies(roundTrip / 2)
	return redisStore{node}
}

func (s redisStore) open(l *link) (*redlock.Locker, error) {
	node := s.node.Client().On(memnode.Any, func(r memnode.Request) {
		if l.send() {
			r.Pass()
		}
	})
	b, err := quorum.New([]quorum.Node{node}, &quorum.Config{MaxTTL: ttl, Logger: noLog})
	if err != nil {
		return nil, err
	}
	return redlock.New(b, &redlock.Options{TTL: ttl})
}

func (s redisStore) stall(d time.Duration) {
	s.node.Freeze()
	pass(d)
	s.node.Thaw()
}

func (s redisStore) restart() {
	s.node.Down(true)
	pass(restartLasts)
	s.node.Restart(false)
	s.node.Down(false)
}

// driverStore keeps its data when it restarts, as PostgreSQL, etcd and ZooKeeper do.
type driverStore struct {
	service      memstore.Service
	down         atomic.Bool
	stalledUntil atomic.Pointer[time.Time]
}

func (s *driverStore) open(l *link) (*redlock.Locker, error) {
	config, err := driver.Configure(&redlock.Options{TTL: ttl, Logger: noLog})
	if err != nil {
		return nil, err
	}
	way := func(ctx context.Context, _ string, arrive func() error) error {
		return memstore.RoundTrip(ctx, roundTrip, func() error {
			if !l.send() || s.down.Load() {
				return errUnreachable
			}
			if end := s.stalledUntil.Load(); end != nil {
				if err := memstore.Delay(ctx, time.Until(*end)); err != nil {
					return err
				}
			}
			return arrive()
		})
	}
	return driver.NewLocker(&memstore.Client{Service: &s.service, Way: way}, config)
}

func (s *driverStore) stall(d time.Duration) {
	s.stalledUntil.Store(new(time.Now().Add(d)))
	pass(d)
	s.stalledUntil.Store(nil)
}

func (s *driverStore) restart() {
	s.down.Store(true)
	pass(restartLasts)
	s.down.Store(false)
}
