// Package client is the state machine of a client of Redis nodes. It makes every decision about a lease,
// but has no clock, no goroutine, no randomness and no I/O. Its host passes in the time and what
// happened, and carries out what it returns. Package quorum is the host on real sockets. The simulator
// and the explorer are hosts on simulated networks.
//
// An Attempt is one caller, from its first request to its last release. Events go in, and effects
// come out:
//
//	phase.go      the phases and their transitions: read this first
//	attempt.go    the state, and Step; nodestate.go has the state for each node
//	event.go      what goes in; fault.go says why a node gave no usable answer
//	effect.go     what comes out; message.go turns messages into operations
//	round.go      collecting votes; token.go chooses and confirms the fencing token
//	outcome.go    what one node said; inquiry.go asks who holds the lock
//	verdict.go    why a round was lost; retry.go, failfast.go and backoff.go decide what follows
//	queue.go      waiting in the queue; handover.go has two shortcuts through it
//	validity.go   until when a lease is held
//	renewal.go    keeping the lease; reclaim.go gets it back from a node that has lost it
//	release.go    releasing it; move.go hands it over instead
//
// A Machine is one process, with all its attempts and a Link for each node:
//
//	machine.go    steps the attempts, and limits the open rounds; timers.go orders their timers
//	copies.go     which nodes have its leases
//	waiters.go    its callers in the queue; recent.go has the locks that were recently in demand
//	task.go       an operation on its way to a node
//	link.go       the queues of tasks for a node; batch.go makes a Batch of them
//	hello.go      whether a node may be used
//	reconnect.go  in best-effort mode: pings, and the pause after a new connection
//	reply.go      whether an answer counts; besteffort.go has the weaker checks
//	distrust.go   discarding the votes of a node whose clock jumped or whose data went back
//	timeout.go    when a node is silent; failure.go handles a failed batch, and retries releases
//	tidy.go       deletes the traces of what has expired
//	propose.go    proposes tokens and tickets from the nodes' clocks
//
// The remaining files are rules that the hosts apply to nodes:
//
//	clockwatch.go   whether a clock jumped while this client watched it
//	clockrecord.go  whether a clock jumped before this client began
//	quarantine.go   how long a quarantine lasts; stamp.go counts the time when no client watched
//	floor.go        whether it may end, and the node's token floor afterwards
//
// docs/protocol.md defines terms such as round, frame, trailer, guard and hello, and gives the reasons
// for the rules. The code uses a few more. A "place" is a waiter's entry in the queue, and a "kept" lock is
// under a minimum hold. A "takeover" continues the lease of a handle, and to "lift" a quarantine
// is to end it.
package client
