// Package sim runs the lock in a simulation that is generated from one number. One goroutine, one seed, one
// run: a run that fails once fails again.
//
//	make sim                                 runs every test with all its fixed seeds
//	make sim SEED=17                         writes down all that happens
//	make sim SEED=17 SCRIPT='freeze(n0)@1s'  the same nodes and clients, with other faults
//
// A simulated process is a client.Host around the client.Machine that ships. A node is
// internal/redis/nodemodel. Only hellos, subscriptions and the care of quarantines are the simulator's own.
//
//	config.go   what a seed draws: nodes, quorum, clients, TTLs, clocks
//	script.go   the fault language; generate.go draws a script, tolerance.go says what leases can bear
//	run.go      the phases of a run; eventqueue.go is its time
//	network.go  links and their faults; conn.go has the connections over them
//	pinned.go   with best effort: pings, and calls that are bound to one connection
//	server.go   a node, its clock and its losses; execution.go takes a call apart
//	process.go  the host, with pauses and crashes; peer.go and quarantine.go look after a node
//	stamp.go    the time that no client watched: the host's part, and its check
//	worker.go   what a process wants; caller.go is one attempt, register.go what a name guards
//	checks.go   checks of the history; ledger.go has those of the wire, queuecheck.go of the queue,
//	            handovercheck.go of its shortcuts
//	minority.go runs in which a quorum always votes; verdictcheck.go checks what callers are told
//	eviction.go, failover.go, besteffort.go and reclaim.go are variants of the simulation
//	counts.go   how often everything occurred
//	walk.go     tokens alone, without time: short and many; walkloss.go has nodes forget
//
// # Faults
//
// A script says what strikes when:
//
//	partition(c1->n2)@0.3s pause(c0,3s)@1s rate(n2,+0.8%)@0s restart(n3,keep)@4s restore(n1,3s)@5s
//
// The network is what the protocol assumes. A connection keeps its order, and breaks. A node may
// read what a broken one carried late, behind what a new one carries. Commands of others, and
// faults, come between the commands of a call. Wakes get lost. Any number of nodes may lose
// their data at any time.
//
// After Config.FaultPeriod at least a quorum of nodes is healed. Every client must then get every name
// within Config.Patience, and once more when nothing can be left of the faults.
//
// # Checks
//
//   - Intervals: only readers hold a name together. Porcupine checks the same history.
//   - Tokens grow. Only readers that asked at the same time may have the same one.
//   - No update is lost behind the gate.
//   - A quorum of trusted nodes has promised every validity. One that has passed never comes back.
//   - No release hits a lease that is held, and no lease is moved out under an extension.
//   - A node that forgot stays away for MaxTTL. One that forgot nothing is not accused of it.
//   - No client reports more time than a quarantine has lasted, whether watched or from a stamp.
//   - A release follows every key and every place. In the end nodes and clients are at rest.
//   - Every verdict agrees with the answers of its nodes.
//   - While only N − q nodes are out, no lease is lost and no verdict is an outage (TestMinority).
//   - No caller hangs without a timer or a request under way.
//   - A waiter leaves a queue that no quorum answers for, and no other.
//   - Once all is well, waiters are woken at once, and win in the order in which they came.
//     Clocks that drift may swap callers that came close together.
//   - Even during faults, a waiter wins an early round only if it was next on a quorum of nodes.
//
// Some runs go beyond what the lock promises:
//
//   - Intervals and porcupine are not checked if the script is Broken. Then an operator frees a
//     name, a clock runs too fast, a node is rewound, or clocks jump on 2q − N nodes at a time.
//   - A token that rests on a clock (Hold.ByClock) may be out of order unless ClocksAgree.
//     After a rewind any token may be. The gate is not checked in a run where one is.
//   - Progress is not demanded where Config.CounterOnly keeps a node out.
//   - Credit and intervals are not checked once a stamp has misled: a quorum of clocks jumped
//     ahead during one quarantine, and the clients' clocks disagree.
//
// The counts show that each fault, each answer and each of these exceptions occurs.
//
// # Variants
//
// Each has the faults and checks above, a test of its own, and the flags of TestSim.
//
//   - TestEviction: nodes evict the keys that have an end, or any, the guard too.
//   - TestFailover: a replica is promoted, and some clients stay with the old master. Behind Sentinel
//     that lasts for a long time; in a cluster it stops within 3/2 ClusterTimeout. The host bars neither the old
//     master nor extensions of the new one, so it is the machine that has to refuse them. Sentinels
//     also name an old master again that has never been a replica.
//   - TestBestEffort: some clients, or all, lock with best effort. They change no record, cut no
//     lease, and heed the floor and MaxTTL. Intervals and tokens are checked while no node forgets.
//     Progress is not demanded where a clock went back: they do not cut what that leaves behind.
//   - TestReclaims: all clients lock with best effort, and the only faults are empty restarts, old
//     snapshots, failovers and silent deaths. No name may have two holders, and no lease may be lost.
//
// Not simulated: the sentinels themselves, redirections, slots that share a master, a server that
// is unfit because it keeps evicting, and clients of earlier versions.
//
// # Drills
//
// Random faults rarely make one condition of a reclaim decide alone. In a drill the test directs
// the callers and the faults, and the seed draws the nodes, the modes and the timing.
// TestLeaseSurvives, TestLeaseEnds, TestHoldersGoFirst, TestPauseEnds and TestFailFastInAPause are drills.
// So are TestBusyLock and TestWrongSuccessor, which check the order around the shortcuts of a hand-over.
//
//	go test ./internal/redis/sim -v -run TestLeaseEnds/deleted$ -sim.seed=3
//
// # The whole library
//
// TestShell runs the same scripts on Lockers over memnode, in bubbles of testing/synctest. There
// a seed does not fix which goroutine comes first, no process is stopped or killed, and no call
// is split. TestNewcomers adds the records of clocks, which the simulated host does not keep.
// Neither runs the variants.
//
// # Mutants
//
// testdata/mutants has planted mistakes, and TestMutants demands that the fixed seeds catch each.
// One is missing because it does no harm: a quarantine without the time for rounds under way. Their
// votes were sent before the node forgot, so they end with the leases.
package sim
