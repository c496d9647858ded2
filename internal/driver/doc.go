// Package driver builds a Locker on a store that provides its own consistency, such as PostgreSQL, etcd or
// ZooKeeper.
//
// Implement [Store] and [Claim] as single requests, without timers or retries, and pass the Store to
// [NewLocker]. This package adds what all stores have in common: argument checks, waiting, retries, lease
// deadlines, renewal, cleanup after failed attempts, errors and events. Every method that you implement
// must return when its context ends.
//
// # Errors of a store
//
// An error that wraps lockerr.ErrLost, ErrNotPermitted, ErrUnfit, ErrMismatch, ErrForeignKey, ErrBadOption
// or ErrUnsupported is final, and is returned to the caller. ErrOverloaded is also final if Try returns it.
// A backend.UnfitReplica is final only once it has lasted for ConnectWait. Callers wait for the end of a [PausedError].
// Any other error counts as an outage: the request may or may not have taken effect, and is retried. If the
// outage continues, the caller gets ErrNoQuorum. Error messages must never contain a password.
//
// To suggest a redlock command in an error or a finding, use Config.Commands, which has the client's settings.
//
// # Load
//
// Config.MaxTries limits the concurrent calls to a Store and its claims, and further calls queue in this
// package. Renewals have no limit, so a store must keep them separate from tries and combine them into few
// requests, for example with a [Batcher]. During an outage, one renewal and one other request are sent
// every 5 to 200 ms as probes, and the remaining requests wait until the store answers. In a long outage the
// interval for requests other than renewals is a tenth of the outage so far, up to 3 s. If requests fail without a
// timeout, a call outlasts its ConnectWait by a twentieth, up to 1 s, so that the store can dial again. It then
// waits for one more probe. A store that limits its own dials in an outage can implement [Redialer].
//
// Queueing does not count as an outage. As long as the store answers other requests, a call's timeout
// excludes the time spent in this package's queue, in a Batcher, or in a queue that the store reports with
// [Queued]. A caller whose own context expires in such a queue gets ErrOverloaded.
package driver

// Notes for contributors
//
// A call of Acquire is an attempt. It makes a Claim and repeats Try until the claim wins. The caller
// then has a lease, which is extended with Renew and released with Drop.
//
//	driver.go   the interfaces that a store implements
//	config.go   options and defaults
//	backend.go  Backend, New and Close
//	attempt.go  the phases of an attempt and their transitions
//	try.go      one try of an attempt
//	wait.go     the wait between two tries
//	lease.go    the states of a lease and their transitions; its validity
//	renew.go    the timer of a lease, and Extend
//	release.go  Release, and its retries
//	cleanup.go  the releases that continue in the background, on the goroutines of workerpool.go
//	keep.go     the minimum hold
//	handle.go   the takeover of a lease by another process
//	claim.go    how a lease calls its Claim
//	limiter.go  the limits on requests in flight
//	health.go   outages and probes
//	readonly.go a store that has become read-only, as in a failover
//	pause.go    a store that grants no lock for a while, and Init's wait for it
//	retry.go    retries and back-off
//	failfast.go ends calls early in an outage, if Options.FailFast is set
//	timeout.go  timeouts that leave out the time in our own queues
//	errors.go   which errors are final, and the errors that callers get
//	batch.go    Batcher, for use by stores
//	queuereader.go  QueueReader, for use by stores
//	dial.go     Dialer, for use by stores
//	watchdog.go Watchdog, with which stores find dead connections
//	admin.go    Inspect, Peek, List, Break, Nodes and Init
//	ping.go     the check behind Locker.Ping
//	doctor.go   Doctor and its test lock
//	advice.go   adds the client's settings to a command that the store suggests
