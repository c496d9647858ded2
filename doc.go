// Package redlock provides distributed locks on Redis, PostgreSQL, etcd and ZooKeeper.
//
// Open one [Locker] for your process, and call [Locker.Do] to run a function while holding a lock:
//
//	lk, err := redlock.Open(ctx, []string{"redis://localhost:6379"}, &redlock.Options{BestEffort: true})
//	if err != nil {
//		return err
//	}
//	defer lk.Close(ctx)
//	return lk.Do(ctx, "invoice/42", nil, func(ctx context.Context, l *redlock.Lease) error {
//		return sendReminder(ctx) // ctx is cancelled if the lock is lost
//	})
//
// [Options.BestEffort] needs no set-up, but can allow a second holder after Redis has lost data.
// Without it, and on PostgreSQL, run the command "redlock init" before the first lock, or call
// [Locker.Init]. Both are safe at every start, and wait out the pause of a new server. Open does
// not connect, so use [Locker.Ping] to check the store at start-up. For tests,
// package [example.com/redlock/locktest] provides a Locker that needs no server.
//
// # Leases and fencing tokens
//
// A [Lease] is one client's hold on a lock. It expires after its time to live (TTL) unless it is
// renewed, which the Locker does in the background. If the Locker cannot renew a lease, it cancels
// the lease's context with the reason, before another client can acquire the lock. Clients that
// wait for a lock are served in order, unless the lock is overloaded (see [Locker.Acquire]).
// Readers can hold a lock together in [Shared] mode, and [Locker.DoAll] and [Locker.AcquireAll] acquire
// either all of several locks or none of them.
//
// No lock service can stop a suspended process from continuing after its lease has expired, or
// recall a request that was already sent. Each lease therefore has a fencing token, a number that only
// increases. If overlapping holders must never damage your data, have the protected resource check
// the token (see [example.com/redlock/fence]).
//
// # Stores
//
// The store is the service that keeps the locks. [Open] supports Redis and Valkey, as a single
// server, several independent servers, a master behind Sentinel, or a Redis Cluster. Each other
// store has a separate module, whose Open function returns the same Locker type:
//   - [example.com/redlock/postgres]
//   - [example.com/redlock/etcd]
//   - [example.com/redlock/zookeeper]
//
// # Other packages
//
// These packages solve common problems with a Locker:
//   - [example.com/redlock/elect] chooses one leader among many processes.
//   - [example.com/redlock/every] runs a job once per period, even though many hosts start it.
//   - [example.com/redlock/once] lets one caller fill a cache or migrate, while the others wait.
//   - [example.com/redlock/semaphore] lets at most n callers work at the same time.
//   - [example.com/redlock/locktest] lets you test your code without a server.
//
// A gate protects a resource from late writes by checking fencing tokens:
//   - [example.com/redlock/postgres/pgxgate] protects data in PostgreSQL, with pgx or sqlc.
//   - [example.com/redlock/fence/sqlgate] protects data in an SQL database, with database/sql.
//   - [example.com/redlock/fence/redisgate] protects Redis keys.
//   - [example.com/redlock/fence/httpgate] protects an HTTP service.
//   - [example.com/redlock/fence/filegate] protects a local file.
//   - [example.com/redlock/fence/memgate] protects a value in memory.
//
// Separate modules connect Redlock to other software:
//   - [example.com/redlock/contrib/goredis] creates a Locker from your go-redis client.
//   - [example.com/redlock/contrib/prometheus] exports metrics.
//   - [example.com/redlock/contrib/otel] adds waits and holds to OpenTelemetry traces.
//   - [example.com/redlock/contrib/cron] runs each tick of a robfig/cron job on one instance.
//   - [example.com/redlock/contrib/gocron] does the same for gocron.
//   - [example.com/redlock/cmd/redlock] is the command, for shell scripts and operators.
//
// Some types here, such as [Status], are aliases. [example.com/redlock/backend] documents their fields in
// detail, but you need not import it.
//
// # Nodes, quorum and quarantine
//
// On Redis, each server is a node with one vote. A lease is held while a quorum of the nodes, by
// default a majority, agrees. A node that may have lost leases, for example in a restart, is in
// quarantine: it does not vote until those leases have expired. Any other store counts as a single
// node, however many members it has, and [ErrNoQuorum] means that the store is unavailable.
//
// The algorithm on Redis is Redlock, from "Distributed Locks with Redis" in the Redis
// documentation. This package adds fencing tokens, the quarantine, and a stricter calculation of
// how long a lease is valid. See docs/protocol.md for the algorithm, and docs/promises.md for the
// guarantees and their conditions. The conditions for each other store are in its README.md.
package redlock
