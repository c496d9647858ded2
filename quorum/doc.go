// Package quorum is the backend of redlock on N independent Redis masters, the nodes. A lease is
// held while a quorum of them has it. Most programs use it through redlock.Open, and never
// import this package. Call [New] to choose the nodes yourself.
//
// # Design
//
// The decisions about a lease are made by a state machine without clock or I/O, the Machine of
// internal/redis/client. This package adds the goroutines, the timers and the network. One mutex
// guards everything, and every input takes the same three steps:
//
//	b.lockAndReadClock() // sets b.now
//	b.machine.Do(b.now, attempt, event)
//	b.flushAndUnlock() // starts hellos, sets the timer, writes to the nodes
//
// An input is a call of the user's, a reply, a wake or a timer. The machine calls back during the
// second step, to ask about a node or to report on an attempt.
//
// # Files
//
// The backend:
//
//	backend.go     its state; config.go and node.go have what it is made from
//	run.go         the mutex, the writer and the timer: read this first
//	host.go        the machine's callbacks
//	suspend.go     what happens after the computer was suspended
//	close.go       Close
//
// A caller:
//
//	acquire.go     Acquire and Resume
//	waiter.go      the wait for the result; longwait.go logs a long one
//	failfast.go    spares callers with FailFast the wait for a node that is still silent
//	lease.go       the states of a lease; Extend, Release and Handle
//	keep.go        Keep and Unkeep, for a minimum hold
//	handle.go      ReleaseHandle
//	admin.go       Inspect, Init and the like, which internal/redis/admin carries out
//	standalone.go  operations that belong to no attempt
//	votes.go       the machine's outcomes as public votes and errors
//
// A node, by the rules of internal/redis/membership:
//
//	peer.go        its states and their transitions
//	hello.go       when it is sent a hello, and what follows from the reply
//	reconnect.go   with best effort: the end of its connection, and the pause after the next
//	clock.go       the readings of its clock; clockcheck.go decides whose clock has moved
//	quarantine.go  counting the time of its quarantine, and lifting that
//	listen.go      the subscription to its wakes
package quorum
