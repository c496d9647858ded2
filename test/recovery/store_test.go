package recovery_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/quorum"
	"example.com/redlock/internal/testutil/memstore"
)

const (
	roundTrip = 2 * ms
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

// setup describes a store.
type setup struct {
	// nodes is the number of Redis nodes, or 0 for the engine of the other stores.
	nodes     int
	roundTrip time.Duration
	// perRequest is how long a server spends on one request after the other. With 0, its capacity is unlimited.
	perRequest time.Duration
}

var engines = []setup{{nodes: 1, roundTrip: roundTrip}, {roundTrip: roundTrip}}

func (s setup) engine() string {
	if s.nodes > 0 {
		return "quorum"
	}
	return "driver"
}

func (s setup) newStore() store {
	if s.nodes > 0 {
		return newRedisStore(s)
	}
	return &driverStore{service: memstore.Service{WakeFront: true}, roundTrip: s.roundTrip, server: server{perRequest: s.perRequest}}
}

// server serves one request after the other.
type server struct {
	perRequest time.Duration

	mu        sync.Mutex // guards busyUntil
	busyUntil time.Time
}

// enqueue returns the time until a request that arrives now has been served.
func (s *server) enqueue() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	delay := max(time.Until(s.busyUntil), 0) + s.perRequest
	s.busyUntil = time.Now().Add(delay)
	return delay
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

// redisStore is a group of Redis nodes without persistence. Disturbances strike all of them.
type redisStore []*redisNode

type redisNode struct {
	*memnode.Node
	server
}

func newRedisStore(s setup) (nodes redisStore) {
	for i := range s.nodes {
		node := &redisNode{memnode.New(fmt.Sprint("node", i)), server{perRequest: s.perRequest}}
		node.Delay(s.roundTrip/2 + time.Duration(i)*s.roundTrip/20) // so that rivals can split the votes
		node.DelayReplies(s.roundTrip / 2)
		nodes = append(nodes, node)
	}
	return nodes
}

func (s redisStore) open(l *link) (*redlock.Locker, error) {
	var clients []quorum.Node
	for _, node := range s {
		clients = append(clients, node.Client().On(memnode.Any, func(r memnode.Request) {
			switch {
			case !l.send():
			case node.perRequest > 0:
				time.AfterFunc(node.enqueue(), r.Pass)
			default:
				r.Pass()
			}
		}))
	}
	b, err := quorum.New(clients, &quorum.Config{MaxTTL: ttl, Logger: noLog})
	if err != nil {
		return nil, err
	}
	return hidden.NewLocker(b, &redlock.Options{TTL: ttl})
}

func (s redisStore) stall(d time.Duration) {
	for _, node := range s {
		node.Freeze()
		defer node.Thaw()
	}
	pass(d)
}

func (s redisStore) restart() {
	for _, node := range s {
		node.Down(true)
	}
	pass(restartLasts)
	for _, node := range s {
		node.Restart(false)
		node.Down(false)
	}
}

// driverStore keeps its data when it restarts, as PostgreSQL, etcd and ZooKeeper do.
type driverStore struct {
	service      memstore.Service
	roundTrip    time.Duration
	server       server
	down         atomic.Bool
	stalledUntil atomic.Pointer[time.Time]
}

func (s *driverStore) open(l *link) (*redlock.Locker, error) {
	config, err := driver.Configure(&redlock.Options{TTL: ttl, Logger: noLog})
	if err != nil {
		return nil, err
	}
	way := func(ctx context.Context, _ string, arrive func() error) error {
		return memstore.RoundTrip(ctx, s.roundTrip, func() error {
			if !l.send() || s.down.Load() {
				return errUnreachable
			}
			if end := s.stalledUntil.Load(); end != nil {
				if err := memstore.Delay(ctx, time.Until(*end)); err != nil {
					return err
				}
			}
			if s.server.perRequest > 0 {
				if err := memstore.Delay(ctx, s.server.enqueue()); err != nil {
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
