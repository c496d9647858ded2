// Package redlockprom exports the activity of a redlock.Locker as Prometheus metrics. A scrape only
// reads counters in memory, and does not contact the store.
//
// All series except redlock_node_voting start at zero when the Collector is created, apart from
// groups that were not listed in the call to [NewGrouped]. Histogram buckets range from 100 µs to a
// day.
//
// # Acquiring locks
//
// redlock_waiters is the number of calls that are trying to acquire a lock. When a call returns,
// redlock_wait_duration_seconds records its duration with the result "acquired" or "failed", and
// redlock_acquires_total counts it with the first of these outcomes that applies:
//
//   - acquired: the call obtained a lease.
//   - closed: the Locker was closed.
//   - quarantined, no_quorum: the store was paused (ErrQuarantined) or unavailable (ErrNoQuorum),
//     even if it was the context that ended the call. The short pause of best effort is no_quorum.
//   - canceled, timeout: the context ended while the call waited for a holder, or before the Locker
//     knew of an outage.
//   - held: the call returned ErrHeld, for example because its Wait ran out.
//   - error: the call failed for another reason, such as a refused login.
//
// AcquireAll counts once for each name. A semaphore counts each caller once, under the semaphore's
// name. Calls with invalid arguments are not counted.
//
// # Holding leases
//
// redlock_leases_held is the number of leases that the Locker holds. redlock_hold_duration_seconds
// records how long each lease lasted until it was released, lost or passed on with Handle.
// redlock_leases_lost_total counts leases that ended before they were released, by reason:
//
//   - expired: an outage or a suspension of the process prevented renewal.
//   - removed: the lease was broken or deleted, or too many nodes lost their data.
//   - not_renewed: the lease expired because of NoRenew or MaxHold, or because another lock from
//     the same AcquireAll was lost.
//   - closed: the lease expired because it was not released before Close returned.
//
// # Overloaded locks
//
// redlock_locks_overloaded is the number of locks on which the Locker's callers keep running out of
// time, so that those with the most time left go first (see docs/promises.md#overloaded-locks).
// redlock_overloads_total counts how often a lock became overloaded, and so also shows an overload
// that began and ended between two scrapes.
//
// # Voting nodes
//
// redlock_node_voting is 1 for a node that votes. It is 0 for a node that is down, unresponsive,
// in quarantine or refused, and for all nodes after Close. The server label is the address without
// credentials. PostgreSQL, etcd and ZooKeeper each count as one node. This query counts the voters:
//
//	sum without (server) (redlock_node_voting)
//
// The gauge reflects the Locker's own requests, so a node appears when it is first asked for a
// lock, and an idle Locker keeps its last values.
package redlockprom
