// Package etcd keeps the leases of a redlock.Locker in etcd 3.4 or later.
//
// The keys are those of clientv3/concurrency, so the name NAME and `etcdctl lock redlock/NAME` are
// one lock. README.md says what is stored, and what holds.
//
// # Files
//
// Package driver does the waiting, the retries and the timing of renewals. Here a claim is one key.
// The keys of a name form its queue, in the order of their creation. In this package "lease" means a
// lease of etcd, which a key is attached to.
//
//	The lock
//	  etcd.go        Open, New and the driver.Store; url.go parses the URL
//	  queue.go       what a key stores, and who holds a name, given its keys
//	  claim.go       the driver.Claim: Try, Renew and Drop
//	  enter.go       the first write of a claim's key; contenders.go paces it if many claims want one name
//	  draw.go        the write that gives a waiter its token
//	  keep.go        the minimum hold; shorthold.go ends one that is shorter than etcd's leases
//	  handle.go      the takeover by another process
//	  watch.go       the watches that wake claims; stream.go carries them
//	Leases of etcd
//	  lease.go       grant, revoke and time to live
//	  pool.go        unused leases, for the next claim
//	  renew.go       the renewal of holders, and why it can be trusted
//	  waiters.go     the renewal of waiters
//	Connections
//	  cluster.go     the choice of a member
//	  link.go        requests to that member, the login, and failover
//	  connection.go  the connection to a member, which is replaced if it is dead; dial.go makes it
//	  membership.go  the check that all addresses lead to one cluster
//	  batch.go       many operations in one transaction
//	  errors.go      which errors of etcd are final
//	  lazy.go and parallel.go have small generic helpers
//	Administration
//	  admin.go       Inspect, List and Break
//	  doctor.go      Nodes, Init and Doctor
package etcd

import (
	"cmp"
	"context"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/driver"
)

// MinTTL is the shortest lease, because etcd grants no less by default.
const MinTTL = 2 * time.Second

// Open returns a Locker for the cluster at etcd://[user:password@]host[:port][,host[:port]...], or
// etcds:// for TLS. Keys begin with the namespace and a slash, or with what ?prefix= says. Open
// sends nothing. o may be nil.
func Open(_ context.Context, url string, o *redlock.Options) (*redlock.Locker, error) {
	return newLocker(o, func(c driver.Config) (target, error) { return parseURL(url, c) })
}

// New is Open with the endpoints, TLS, dial options and user of a client, which must stay open
// for as long as the Locker. The Locker has connections of its own, so wrappers around client.KV,
// such as those of clientv3/namespace, do not apply.
func New(client *clientv3.Client, o *redlock.Options) (*redlock.Locker, error) {
	return newLocker(o, func(c driver.Config) (target, error) {
		if client == nil || len(client.Endpoints()) == 0 || c.TLS != nil {
			return target{}, backend.BadOption("etcd: New needs a client with endpoints, and takes TLS from it alone")
		}
		addrs := client.Endpoints()
		dial := func(addr string, _ func()) (*grpc.ClientConn, error) { return client.Dial(addr) }
		return target{name: strings.Join(addrs, ","), addrs: addrs, prefix: c.Namespace + "/", dial: dial}, nil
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
	// recovery is the one wait of all failed watches for the store to answer again.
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
	s.contenders.byDir = make(map[string]*crowd)
	s.recovery.open = c.awaitAnswer
	return s, nil
}

func (s *store) Name() string { return s.name }

// Limits has the shortest TTL that etcd grants with its default election timeout.
func (s *store) Limits() backend.Limits {
	return backend.Limits{MinTTL: MinTTL, MaxTTL: 24 * time.Hour, MaxKeep: 7 * 24 * time.Hour}
}

// Close revokes the idle leases while etcd answers promptly. They hold no key, and end by themselves.
// It also waits for the end of short holds.
func (s *store) Close(ctx context.Context) error {
	s.idle.close(ctx)
	s.shortHolds.close(ctx)
	s.close()
	return nil
}
