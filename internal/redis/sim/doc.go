// Package sim tests the Redis lock in a deterministic simulation. A run is generated from a seed and uses
// a single goroutine, so the same seed always reproduces a failure.
//
//	make sim                                 runs every test with its fixed seeds, the slowest with more if NIGHTLY=1
//	make sim SEED=17                         runs one seed and prints a trace
//	make sim SEED=17 SCRIPT='freeze(n0)@1s'  runs the same nodes and clients with other faults
//
// A simulated process is a client.Host around the production client.Machine, and a node is an
// internal/redis/nodemodel. The simulator has its own code only for hellos, subscriptions and quarantines.
// docs/protocol.md defines the protocol's terms, such as round, frame, hello, guard, floor, credit, stamp and trace.
//
// These files set up and drive a run:
//
//	config.go         the nodes, quorum, clients, TTLs and clocks that a seed generates
//	script.go         the syntax of fault scripts
//	generate.go       the script that a seed generates
//	tolerance.go      which faults leases can tolerate
//	run.go            the phases of a run
//	eventqueue.go     virtual time
//
// These simulate the system:
//
//	network.go        links and their faults
//	conn.go           connections over those links
//	pinned.go         pings, and calls that are bound to one connection (best effort only)
//	server.go         a node, with its clock and its data losses
//	execution.go      executing a call step by step
//	process.go        a client process, with suspensions and crashes
//	peer.go           a process's hellos, batches and subscription for one node
//	quarantine.go     timing and lifting a quarantine
//	stamp.go          crediting quarantine time that no client watched, and checking the credit
//	worker.go         the workload
//	caller.go         one attempt to acquire a lock
//	register.go       the resource that a lock protects
//
// These check it:
//
//	checks.go         the history of leases
//	ledger.go         the traffic between a caller and the nodes
//	queuecheck.go     the queue
//	handovercheck.go  the shortcuts of a hand-over
//	verdictcheck.go   the reasons that callers are given
//	counts.go         how often each event occurred
//
// minority.go, eviction.go, failover.go, besteffort.go, reclaim.go and trace.go configure other kinds of run.
// walk.go and walkloss.go are a separate, much faster simulation that has no clocks and checks only tokens.
//
// # Faults
//
// A script lists faults and their times. c1 is a client, n2 a node and x0 a lock:
//
//	partition(c1->n2)@0.3s suspend(c0,3s)@1s rate(n2,+0.8%)@0s restart(n3,keep)@4s restore(n1,3s)@5s
//
// The network guarantees only what the protocol assumes. A connection delivers in order, but it can break,
// and a node may read a call from a broken connection after calls from a newer one. Faults and other
// clients' commands can come between the commands of a call. Wakes can be lost. Any number of nodes may
// lose their data at any time.
//
// After Config.FaultPeriod, at least a quorum of nodes is healed. Within Config.ProgressTimeout every client
// must then acquire every lock twice: once right away, and again after the run has settled, which means that
// everything that the faults left behind has expired.
//
// # Checks
//
//   - The intervals in which clients hold a lock overlap only for readers. Porcupine checks the same history.
//   - Tokens increase. Only concurrent readers may get the same token.
//   - No update is lost behind the fencing gate.
//   - A quorum of trusted nodes backs every lease's validity, and an expired lease never becomes valid again.
//   - No release deletes a lease that is still held, and no lease is moved to a handle during an extension.
//   - A node that lost data does not vote for MaxTTL, and no other node is reported as rolled back.
//   - No client reports more time than a quarantine has lasted, whether it watched or used a stamp.
//   - Every key and queue place that a caller writes is followed by a release. At the end, the clients are idle,
//     and the nodes have no lock keys except traces, which expire.
//   - Every verdict agrees with the nodes' answers.
//   - While at most N − q nodes are unavailable, no lease is lost and no outage is reported (TestMinority).
//   - No caller hangs without a timer or a pending request.
//   - A waiter leaves the queue if, and only if, no quorum answers.
//   - Once the run has settled, waiters are woken promptly and win in their order of arrival. Drifting
//     clocks may swap callers that arrived close together.
//   - Even during faults, a waiter wins an early round only if it was next on a quorum of nodes.
//
// Some runs break the lock's assumptions, so some violations are excused:
//
//   - Intervals and porcupine are not checked if the script has an UnsafeFault: an operator frees a lock, a
//     clock drifts too fast, a node is rewound, clocks jump on 2q − N nodes at a time, or a promoted replica at
//     a failover address restarts while the old master still grants leases.
//   - A token that depends on a clock (Hold.ByClock) may be out of order unless ClocksAgree. After a rewind,
//     any token may be out of order. The gate is not checked in a run where that happens.
//   - Progress is not required if Config.CounterOnly keeps a node in quarantine, or if a clock has gone back on
//     a node that may not shorten the lease that then lasts too long.
//   - Credit and intervals are not checked after a misleading stamp. That takes a quorum of clocks that jump
//     ahead during one quarantine, and client clocks that disagree.
//
// The tests use the counts to verify that each fault, each answer and each of these exceptions occurs.
// They also limit the share of runs that may need each exception.
//
// # Variants
//
// Each variant is a separate test with the faults and checks above, and takes the flags of TestSim.
//
//   - TestEviction: nodes evict either the keys that have a TTL, or arbitrary keys including the guard.
//   - TestFailover: a replica is promoted while some clients stay with the old master. That can last long
//     behind Sentinel, but at most 3/2 ClusterTimeout in a cluster. The simulated host blocks neither the old
//     master nor extensions on the new one, so the machine itself has to reject them. Sentinels may also
//     return to an old master that never became a replica.
//   - TestMovingAddress: the same for nodes that clients know only by their addresses. An address moves to a
//     promoted replica, a copy or an empty server, and clients stay with the old one for up to MaxTTL/2.
//   - TestLongLeases: checked leases outlast quarantines, so holders reclaim them amid all these faults.
//   - TestBestEffort: some or all clients are in best-effort mode. They must not change a node's records or
//     shorten a lease, and must respect the floor and MaxTTL. Intervals and tokens are checked unless a node
//     loses data. Progress is not required if a clock was set back, because these clients do not shorten the
//     leases that then last too long.
//   - TestClockJumps: the clocks of all nodes jump ahead, in either mode. The clients share a machine or have clocks
//     that agree, so traces must prevent two holders.
//   - TestReclaims: all clients are in best-effort mode, and the only faults are empty restarts, old snapshots,
//     failovers, servers that die silently, and connections that are reset or dropped silently. In half of the
//     runs the servers show no id. No lock may have two holders, and no lease may be lost.
//
// The simulator does not cover the sentinels themselves, redirections, slots that share a master, a server
// that is unfit because it keeps evicting, or clients of earlier versions.
//
// # Drills
//
// Random faults rarely produce a case in which just one of a reclaim's conditions decides the outcome. A
// drill is a directed test for such a case: it controls the callers and the faults, and the seed determines
// the nodes, the modes and the timing. TestLeaseSurvives, TestLeaseEnds, their two checked counterparts,
// TestHoldersGoFirst, TestPauseEnds and TestFailFastInAPause are drills. So are TestBusyLock and TestWrongSuccessor,
// which check that the shortcuts of a hand-over keep the queue's order.
//
//	go test ./internal/redis/sim -v -run TestLeaseEnds/deleted$ -sim.seed=3
//
// # The whole library
//
// TestWholeLibrary runs the same scripts on real Lockers over memnode, in bubbles of testing/synctest, so it
// covers the shipped code for hellos, quarantines and reconnects. Its subtests add evictions, best effort,
// reclaims, both modes without init, init after a loss, a change of configuration and idle Lockers. A crash
// disconnects and replaces a Locker.
//
// It does not replace the simulated host. A seed does not fix the order of goroutines, no call is split, a
// client cannot be suspended or given its own wall clock, and a node never has two masters. Its best-effort
// subtest has no preset floor.
//
// TestNewcomers adds the records of clocks, which the simulated host does not keep. Package quorum has the two
// directed cases in which nothing but such a record prevents a second holder.
//
// # Mutants
//
// testdata/mutants contains deliberate bugs, and TestMutants checks that the fixed seeds catch each of them.
// That includes the seeds that run only with NIGHTLY=1.
// There is no mutant for a quarantine that omits the extra time for rounds in flight, because that bug is
// harmless. The node sent its votes for those rounds before it lost its data, so they expire with the leases.
package sim
