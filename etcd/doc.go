// Package etcd stores locks in etcd 3.4 or later. [Open] and [New] return a [redlock.Locker].
//
// Keys have the same layout as in clientv3/concurrency, so the lock NAME is the same lock as "etcdctl lock
// redlock/NAME".
//
// See etcd/README.md for setup, guarantees and limits. The sections below add detail.
//
// # Stored data
//
// Each holder and waiter has one key, <prefix><name>/<lease id in hex>, attached to its own etcd lease. The
// value is JSON with the mode and the owner. Acquiring and releasing a free lock takes two writes. Redlock
// ignores keys without a lease, and does not let invoice/42 block invoice, whereas etcdctl waits in both
// cases.
//
// A waiter's etcd lease lasts 5 s, or the TTL if that is shorter. When its turn comes, the waiter rewrites
// the key with an etcd lease of the full TTL. The fencing token is the revision of the winning write, which
// is the key's mod revision. Until that write, Inspect shows the waiter as the holder, with token 0.
//
// Resume rewrites the key in the same way. If the new holder dies, the lease lasts for the new TTL or for
// the rest of the old TTL, whichever is longer.
//
// If a waiter's value does not announce that write, the winner rewrites that waiter's key too, so
// that the waiter's token is larger than its own.
//
// # Minimum holds
//
// A minimum hold is a second key. For Lease.KeepUntil, the value has a field "until", and a client whose
// clock has passed that time deletes the key. Such a hold therefore ends on time even after an election.
//
// By default etcd grants no lease shorter than 2 s, so the Locker itself ends a hold of up to 1.3 s, for
// example for a job with a period of 1 or 2 s. Close, and therefore "redlock run", waits up to 2 s for
// that. If the process is killed first, the hold lasts about 2.5 s. A longer --election-timeout raises
// etcd's shortest lease to 1.5 times that timeout, and a hold that outlasts Close then lasts that long.
//
// # Waiting
//
// A waiter keeps its place through an election, and through an outage of 3 s or half its TTL, whichever is
// shorter. After a longer outage it moves to the end of the queue. It notices a frozen member within about 2 s.
//
// A waiter sends a keep-alive about once a second, batched with other waiters. It reads the whole queue
// when it arrives, every third of its TTL to learn its position, and when it wins. In a queue of more than
// 64, the waiters of one Locker share all of these reads except the last. In a shorter queue, a waiter with an
// OnWait reads it every second until it is first, so that it can report the current holder.
//
// # Members
//
// Requests go to one member, initially the leader. The Locker switches if that member fails, freezes, or
// answers 400 ms more slowly than another member for 30 s. In the search for the next member, the one that
// it has left is asked 400 ms after the others, even if it is the leader. Through an etcd grpc-proxy, a renewal
// takes up to half a second, and one that directly follows another may time out. A holder measures its remaining
// time from when it sent the last renewal that a majority confirmed.
//
// Before its first request, a Locker checks that all addresses belong to one cluster, by creating an etcd
// lease at one address and revoking it at each other address. This distinguishes even servers with equal
// cluster IDs.
//
//   - If an address belongs to another cluster, everything except a release fails with ErrUnfit, and held
//     leases end at their deadlines. This lasts until the address joins the cluster or the Locker is
//     closed.
//   - If an address does not answer and the cluster has only one member, requests fail with ErrUnfit,
//     unless the Locker already knows that the address leads to the same server.
//   - If an address does not answer and the cluster has several members, the Locker waits half a second,
//     once, and then checks the address every 5 s.
//
// # Network trouble
//
// An unresponsive address of a host name delays the first connection by 250 ms, unless you use HTTPS_PROXY or
// give New a dialer.
// Connecting and logging in may take up to 4 s.
//
// If a connection is silent for 300 ms after a request, the Locker pings the member on that connection and
// on a new one. If only the new connection answers, requests and watches move to it, so acquiring the lock
// takes about half a second. Otherwise the delay before the next check doubles, up to 4.8 s.
//
// If a member keeps dropping connections, requests wait up to 2 s before they reconnect, except for the renewals
// of holders.
//
// A cluster that was restored from a snapshot does not answer requests with an earlier login. So if a request
// times out, the Locker checks whether the member answers only requests without the login, and in that case logs
// in again. It cannot replace a token that you have given to [New].
//
// # Resource use
//
// One Locker uses at most:
//
//   - one connection per address, and a second while it checks the first;
//   - one etcd lease per holder or minimum hold, two per waiter, and 256 idle leases;
//   - one watch per holder and two per waiter, all on one stream;
//   - 64 concurrent tries for new callers, 64 for retries, and 256 for waiters;
//   - between 3 and 64 concurrent writes to join one queue (an eighth of the callers that want the lock);
//   - 16 concurrent batches of 100 renewals, where a batch is one linearizable read and a keep-alive per
//     lease, five to a stream;
//   - 2 concurrent transactions of 100 releases;
//   - 64 concurrent requests for each List, Inspect or Break;
//   - in each second of an outage, about 15 probes, 4 rounds of keep-alives for waiters, and two dials per
//     address.
//
// Batches are halved if they exceed --max-txn-ops. Surplus idle leases are revoked in the background, and
// Close spends up to 5 s revoking the rest. etcd expires about 1,000 leases a second, so if a process dies
// with many locks, they become free gradually after their TTL.
package etcd

// Notes for contributors
//
// Package driver does the waiting, the retries and the timing of renewals. Here a claim is one key.
// The keys of a name form its queue, in the order of their creation. In the code, "lease" means an
// etcd lease, which a key is attached to.
//
//	The lock
//	  etcd.go        Open, New and the driver.Store
//	  queue.go       what a key stores, and who holds a name, given its keys
//	  claim.go       the driver.Claim: Try, Renew and Drop
//	  enter.go       the first write of a claim's key; contenders.go paces it if many claims want one name
//	  token.go       the write that gives a waiter its token
//	  keep.go        the minimum hold; shorthold.go ends one that is shorter than etcd's leases
//	  handle.go      the takeover by another process
//	  watch.go       the watches that wake claims; stream.go carries them
//	Leases of etcd
//	  lease.go       grant, revoke and time to live
//	  pool.go        unused leases, for the next claim
//	  renew.go       the renewal of holders, and why it can be trusted
//	  waiters.go     the renewal of waiters
//	Connections
//	  target.go      the settings; url.go takes them from a URL, and config.go from a clientv3.Config
//	  cluster.go     the choice of a member
//	  link.go        requests to that member, the login, and failover
//	  restore.go     the new login after the cluster was restored from a snapshot
//	  connection.go  the connection to a member, which is replaced if it is dead; dial.go makes it
//	  redial.go      slowing down if a member keeps dropping connections
//	  membership.go  the check that all addresses lead to one cluster
//	  batch.go       many operations in one transaction
//	  errors.go      which errors of etcd are final
//	  lazy.go and parallel.go have small generic helpers
//	Administration
//	  admin.go       Inspect, List and Break
//	  doctor.go      Nodes, Init and Doctor; space.go checks the quota, and proxy.go a grpc-proxy
