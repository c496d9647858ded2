// Package redlock is a distributed lock on Redis, PostgreSQL, etcd or ZooKeeper.
//
// A [Locker] takes leases, which are locks that expire unless they are renewed:
//
//	lk, err := redlock.Open(ctx, []string{"redis://a:6379", "redis://b:6379", "redis://c:6379"}, nil)
//	err = lk.Do(ctx, "invoice/42", nil, func(ctx context.Context, l *redlock.Lease) error {
//		return charge(ctx, l.Token())
//	})
//
// The Locker renews each [Lease]. If it cannot, the lease's context is cancelled, with the
// reason, before anybody else can hold the name. Callers that wait for a name are served in
// order. A lease may be [Shared] among readers, and [Locker.AcquireAll] takes several names or none.
//
// No lock service can stop a process that is suspended, or a request that has already left
// it. So each lease has a token, a number that only grows. If two overlapping holders must never
// harm your data, let the resource check the token: see package [example.com/redlock/fence].
//
// # Stores
//
// [Open] returns a Locker on Redis or Valkey: one server, several independent ones, a master
// behind Sentinel, or a Redis Cluster. The other stores are modules of their own, and the Open
// of each returns the same Locker type:
//
//   - [example.com/redlock/postgres]
//   - [example.com/redlock/etcd]
//   - [example.com/redlock/zookeeper]
//
// New Redis servers and PostgreSQL need the command redlock init, or [Locker.Init], before the
// first lock. Read the warning at Init before you call it on Redis. For tests, package
// [example.com/redlock/locktest] makes a Locker that needs no server.
//
// The comments in this package speak of nodes and of a quorum. On Redis a node is a server, and
// a lease is held while a quorum of them agrees, by default the majority. Each other store answers
// as a whole, however many members it has, and [ErrNoQuorum] means that it is unavailable.
//
// On Redis the algorithm is the one that the Redis documentation calls Redlock ("Distributed
// Locks with Redis"). It adds fencing tokens, a check that a server has not forgotten locks, and
// a stricter arithmetic of time. docs/protocol.md describes it, and docs/promises.md has the
// conditions under which it holds. Each other store has its conditions in its README.md.
package redlock
