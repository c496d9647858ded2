package etcd

import (
	"cmp"
	"context"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/driver"
)

// MinTTL is the shortest supported TTL, because etcd grants no shorter lease by default.
const MinTTL = 2 * time.Second

// Open returns a Locker for the cluster at url. Open does not contact the cluster. o may be nil.
//
//	etcd://[user:password@]host[:port][,host[:port]...][?prefix=PREFIX]
//
// Use etcds:// for TLS, with Options.TLS or the system's root certificates. All keys begin with the prefix,
// which defaults to the namespace and a slash.
func Open(ctx context.Context, url string, o *redlock.Options) (*redlock.Locker, error) {
	return newLocker(o, func(c driver.Config) (target, error) { return parseURL(url, c) })
}

// New is like [Open], but uses the endpoints, TLS settings, dial options, keep-alive settings and user or token of config,
// which is what you would pass to clientv3.New. The Locker makes its own connections, and ignores the other fields.
func New(config clientv3.Config, o *redlock.Options) (*redlock.Locker, error) {
	return newLocker(o, func(c driver.Config) (target, error) { return targetOf(config, c) })
}

// NewWithPrefix is like [New], but all keys begin with prefix instead of the namespace and a slash, as with ?prefix= in
// a URL. The lock NAME is then the same lock as concurrency.NewMutex(session, prefix+NAME). The prefix may be empty,
// and gets no slash.
func NewWithPrefix(config clientv3.Config, prefix string, o *redlock.Options) (*redlock.Locker, error) {
	return newLocker(o, func(c driver.Config) (target, error) {
		t, err := targetOf(config, c)
		t.prefix = prefix
		return t, err
	})
}

func newLocker(o *redlock.Options, find func(driver.Config) (target, error)) (*redlock.Locker, error) {
	c, err := driver.Configure(o)
	t, targetErr := find(c)
	if err := cmp.Or(err, targetErr); err != nil {
		return nil, err
	}
	s, err := newStore(t)
	if err != nil {
		return nil, err
	}
	c.Kind = "etcd"
	return driver.NewLocker(s, c)
}

// store is a driver.Store and a driver.Mover.
type store struct {
	*cluster
	idle       pool
	waiters    waiterRenewer
	renewals   *driver.Batcher[renewal, renewed]
	deletes    *driver.Batcher[clientv3.Op, result]
	queues     *driver.QueueReader[view]
	shortHolds shortHolds
	contenders contenders
	// ownKeys has each *claim by the key that it writes, so that Peek can recognise the store's own places.
	ownKeys sync.Map
	// recovery lets all failed watches share one wait for the store to answer again.
	recovery lazy[recovered]
}

func newStore(t target) (*store, error) {
	c, err := newCluster(t)
	if err != nil {
		return nil, err
	}
	s := &store{cluster: c, idle: pool{cluster: c}, waiters: waiterRenewer{cluster: c, leases: make(map[int64]*waiterLease)}}
	s.renewals = driver.NewBatcher(batchSize, renewalBatches, c.renewAll)
	s.deletes = driver.NewBatcher(batchSize, deleteBatches, c.deleteAll)
	s.queues = driver.NewQueueReader(func(ctx context.Context, dir string) (view, error) { return c.read(ctx, dir, getAll(dir)) })
	s.shortHolds = shortHolds{store: s, pending: make(map[string]*shortHold)}
	s.contenders.byDir = make(map[string]*contenderSet)
	s.recovery.open = c.awaitAnswer
	return s, nil
}

func (s *store) Name() string { return s.name }

// Limits reports as MinTTL the shortest lease that etcd grants with its default election timeout.
func (s *store) Limits() backend.Limits {
	return backend.Limits{MinTTL: MinTTL, MaxTTL: 24 * time.Hour, MaxKeep: 7 * 24 * time.Hour}
}

// Close revokes the idle leases while etcd answers promptly. The rest have no keys, and can be left to expire. Close
// also waits for the end of short holds.
func (s *store) Close(ctx context.Context) error {
	s.idle.close(ctx)
	s.shortHolds.close(ctx)
	s.close()
	return nil
}
