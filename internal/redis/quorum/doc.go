// Package quorum implements locks on independent Redis masters, called nodes. A lease is held while
// a quorum of the nodes has it. It is the engine behind redlock.Open.
package quorum

// Notes for contributors
//
// All decisions about a lease are made by the Machine in internal/redis/client, a state machine with
// no clock or I/O. This package adds the goroutines, the timers and the network. One mutex
// guards everything, and every input takes the same three steps:
//
//	b.lockAndReadClock() // sets b.now
//	b.machine.Do(b.now, attempt, event)
//	b.flushAndUnlock() // starts hellos, sets the timer, writes to the nodes
//
// An input is a method call, a reply, a wake-up message or a timer. The machine calls back during
// the second step, to ask about a node or to report on an attempt.
//
// The backend:
//
//	backend.go         its state; config.go and node.go define its options and nodes
//	run.go             the mutex, the writer and the timer: read this first
//	host.go            the machine's callbacks
//	suspend.go         what happens after the computer was suspended
//	close.go           Close
//
// A caller:
//
//	acquire.go         Acquire and Resume
//	waiter.go          the wait for the result; longwait.go logs long waits
//	failfast.go        with FailFast: failing at once on a node that is still unresponsive
//	lease.go           the states of a lease; Extend, Release and Handle
//	minhold.go         Keep and Unkeep, for a minimum hold
//	handle.go          ReleaseHandle
//	admin.go           Inspect, Init and the like, which internal/redis/admin carries out
//	ping.go            the check behind Locker.Ping
//	peek.go            reading a semaphore's slots; peek_send.go sends those requests
//	standalone.go      operations that belong to no attempt
//	votes.go           the machine's outcomes as public votes and errors
//
// A node, by the rules of internal/redis/membership:
//
//	peer.go            its states and their transitions
//	hello.go           when it is sent a hello, and what follows from the reply
//	hello_readonly.go  the hello that changes nothing, for a backend that only inspects locks
//	announce.go        in best-effort mode: telling it what this client needs
//	reconnect.go       in best-effort mode: the pause after reconnecting
//	idle.go            losing its connection, and reconnecting while no call needs it
//	lasting.go         slowing down while its hellos keep failing; dropping.go, while its connections keep ending
//	outage.go          when it is known to be down; demotion.go, when it has become a replica
//	clock.go           the readings of its clock; clockcheck.go decides whose clock has moved
//	quarantine.go      timing and lifting its quarantine; quarantine_schedule.go, how often it is polled
//	listen.go          the subscription to its wake-up messages
//
// Where a new test belongs:
//
// Tests here cover what this package adds to the machine: hellos, quarantines, timers, errors, logs and Close. Their
// files are named by subject. For example, queue_*_test.go cover waiting, reconnect_test.go and idle_test.go lost
// connections, besteffort*_test.go and reclaim_test.go best-effort mode, init*_test.go and reconfigure*_test.go
// administration, and errortext_test.go and reasons_test.go what users read. Run the test under testing/synctest, with
// newMemCluster from memcluster_test.go, or with newBlankNodes for nodes before Init. hooks_test.go delays, loses,
// alters and counts requests. A test that needs a Locker goes into package quorum_test and uses locktest.New.
//
// To test how one attempt reacts to a given order of replies, add a scenario to internal/redis/client/testdata
// instead. A property that must hold under any mix of faults belongs in the simulator, internal/redis/sim, and
// a test that needs a real Redis server in test/integration.
