// Package zookeeper stores locks in ZooKeeper 3.5 or later. [Open] returns a [redlock.Locker]. A lock is a
// queue of ephemeral znodes, which Curator or kazoo clients can join too. Handles and minimum holds fail
// with ErrUnsupported, because a znode ends with its session, which another client cannot take over.
//
// See zookeeper/README.md for setup, guarantees and limits. The sections below add detail.
//
// # Stored data
//
// The lock invoice/42 is the znode /base/invoice/42. Bytes that ZooKeeper forbids, and "%", are written as
// %XX. Each holder and waiter is an ephemeral sequential child, whose data is the TTL and the owner label.
// Redlock ignores other children, so invoice/42 does not block invoice, although Curator may wait for them.
//
// The fencing token is the czxid of the holder's znode. Once a parent has used up its 2³¹ sequence numbers,
// the czxid also orders the queue. After 2²¹ elections the czxid exceeds fence.MaxToken, and locking fails
// with ErrUnfit.
//
// Parents are containers with the data "redlock: removed when empty". A Locker removes the empty parents
// that Redlock created after 2 to 3 s, and Close spends up to 2 s doing so. The server removes the others,
// by default 10,000 a minute: parents left by a dead or disconnected process, containers created by other
// software, and, with names=kazoo, parents that have had more than one child. A process that dies just
// after creating a parent leaves a container that never had a child, which the server keeps unless
// znode.container.maxNeverUsedIntervalMs is set.
//
// The only persistent znodes are named %keep-acl-HASH-N, up to eight for each user. They keep the ACL of the
// other znodes in use: see "ZooKeeper's ACLs and snapshots" in docs/reference.md. A session checks its own in
// a few round trips at its first lock, and then at most once a minute. The command stat in zkCli.sh shows
// the age of each. Any persistent znode with exactly that ACL serves the same purpose, wherever it is in the tree.
//
// # Sessions
//
// A lease belongs to a session whose timeout is 1.5 times the TTL, in whole seconds. The extra half is
// needed because followers report their sessions to the leader late. Every renewal is a write, because
// reads and sync succeed without a quorum. A waiter needs the same timeout as a holder, because its znode
// cannot move to a longer session when it wins.
//
// A Locker has up to 16 sessions with one connection each, and closes a session that has been idle for
// 30 s. A session holds up to 512 KiB of paths, or about 6,500 holders and waiters with names like
// invoice/42, and then the Locker opens another. Up to 8 different TTLs at a time get their own sessions.
// Further TTLs are rounded up to a power of two seconds, so a dead holder may block its lock for up to
// twice as long.
//
// # Checking the hosts
//
// Init, Doctor and the first lock of each session write a znode and look for it on the other hosts of the
// URL, using one extra session per host for a few seconds at most. They fail with ErrUnfit if a host lacks
// the znode. A lock waits for the answers for 2 s plus the time that its own connection took, or for 100 ms
// once a majority of the hosts has the znode.
//
// An unresponsive host counts as a member that is down, unless the session's own server is standalone. If
// no other host responds and that server does not answer the srvr command, no lock is granted. Inspect,
// List and Break skip the check, and use whichever server they reach.
//
// # Network trouble
//
// An unresponsive address of a host name delays the first connection by 250 ms.
// Connecting may take up to 5 s, including TLS, but after a second the
// Locker dials the next member as well. When a connection ends, the Locker backs off for 25 to 400 ms after
// each round over the hosts, and in a long outage up to 1 s. Its holders and waiters wake once to set their
// watches again. If a member keeps dropping connections, a session connects to it only every 3 s, or more often
// if the TTL is below 6 s or a lease is about to expire.
//
// If a connection is silent for 300 ms after a request, the Locker sends a write through the same member in
// a brief second session. If only that write is answered, the first session reconnects and keeps its
// leases, so acquiring the lock takes about half a second. Otherwise the delay before the next check
// doubles, up to 4.8 s. A waiter notices a dead connection at its session's next heartbeat, which is sent
// every eighth of the TTL.
//
// If a member is silent for 900 ms and a request times out, the session moves to another member, but only
// after a second session has worked there. A stall therefore costs no connection at maxClientCnxns. The
// exception is a session that has missed heartbeats and has less than 2 s of proven validity left, which
// reconnects immediately to save its leases.
//
// While all members refuse a session, it tries a write in a second session about once a second. If
// that write's zxid shows that the ensemble has lost data, the first session's leases and places are lost.
//
// # Requests
//
// Renewals and releases are sent in transactions of up to 128 operations and less than 512 KiB. A session
// has at most 5 transactions of renewals and 2 of releases in flight. If a transaction fails, its
// operations are retried once, individually. A failed release is then retried every second while there is a
// connection, until the session ends.
//
// A waiter reads the whole queue whenever it is woken, and three times per TTL. The waiters of one session
// share these reads.
//
// List, Inspect and Break have about 128 requests in flight. List reads every znode below the base, and
// fails if the names of one znode's children total more than 64 MiB. Status.Remaining is the holder's full
// TTL, because ZooKeeper does not report how long a session has left. Status.Since is known only until the
// queue changes.
package zookeeper

// Notes for contributors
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
//	  validity.go   how long a session is certain to be alive
//	  janitor.go    the removal of leftover nodes and empty parents
//	  anchor.go     the persistent node that keeps our ACL in use
//	Sessions
//	  pool.go       which session a claim gets
//	  session.go    one session, from its start to its end
//	  login.go      the credentials of a session
//	  user.go       one user of a session; requests with a context
//	  route.go      the choice of the next member
//	  pace.go       slowing down if a member keeps dropping links
//	  dial.go       the dials of members, which may overlap
//	  link.go       one connection, with the features that the client library lacks
//	  overdue.go    when a silent link is replaced
//	  dataloss.go   the end of a session whose ensemble has lost its data
//	  verify.go     the check that all servers of the URL are one ensemble
//	  batch.go      many operations in one transaction
//	  parallel.go   many requests at a time
//	  errors.go     which errors of ZooKeeper are final
//	Administration
//	  admin.go      Inspect and Break; list.go has List
//	  doctor.go     Nodes, Init and Doctor
