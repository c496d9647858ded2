// Package driver makes a backend of a store that is consistent by itself, such as PostgreSQL,
// etcd or ZooKeeper. The store implements Store and Claim: single requests, without timers or
// retries. This package adds the parts that all stores share: checks, waiting, retries, the
// validity, renewal, the undo of failed attempts, errors and events.
//
// # Errors of a store
//
// An error that wraps backend.ErrLost, ErrNotPermitted, ErrUnfit, ErrMismatch, ErrForeignKey,
// ErrBadOption or ErrUnsupported is final, and the caller gets it. So is an ErrOverloaded of a Try.
// Any other is an outage: the request may have been carried out or not, and is repeated. The caller
// gets ErrNoQuorum in the end. No error may have a password in its text.
//
// Every method returns when its ctx ends.
//
// # Load
//
// Config.MaxTries limits the calls of a Store and its claims in flight, and the others queue here. Renewals
// bypass the limiter and have no limit. A store must therefore keep them apart from the tries, and
// send many in one request: see Batcher. While the store does not answer, failed requests are not
// all retried. One renewal and one other request go out every 5 to 200 ms as probes, and the rest
// wait for an answer.
//
// A queue is no outage. While the store answers other requests, a call's timeout does not count its
// wait in the limiter, in a Batcher, or in a queue that the store reports with Queued. A caller whose
// own context runs out there gets ErrOverloaded.
//
// # Files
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
//	retry.go    retries and backoff
//	failfast.go ends calls early in an outage, if Options.FailFast is set
//	timeout.go  timeouts that leave out the time in our own queues
//	errors.go   which errors are final, and the errors that callers get
//	batch.go    Batcher, for use by stores
//	queuereader.go  QueueReader, for use by stores
//	dial.go     Dialer, for use by stores
//	watchdog.go Watchdog, with which stores find dead connections
//	admin.go    Inspect, List, Break, Nodes and Init
//	doctor.go   Doctor and its test lock
package driver

import (
	"context"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/fence"
)

// Store is one client of a store. Its methods may be called from any goroutine. Names have 1 to
// 512 bytes of any value, and requests are within Limits.
type Store interface {
	// Name is the store's address for people, without credentials.
	Name() string
	// Limits says what the store can be asked for. Config.MaxTTL may narrow it.
	Limits() backend.Limits
	// Claim returns a new claim for r, and sends nothing. It uses Name, Mode, TTL, Owner and
	// NoWait. The claim calls wake, from any goroutine, whenever it may have won or been lost: a Try
	// or a Renew follows. wake does not block, and a needless call does no harm.
	Claim(r backend.Request, wake func()) Claim
	// Inspect says who has a name and who waits. Name and Votes are filled in for it.
	Inspect(ctx context.Context, name string) (backend.Status, error)
	// List is Inspect, with Name and without the queue, for all names that match and that somebody
	// has, in any order.
	List(ctx context.Context, match func(name string) bool) ([]backend.Status, error)
	// Break, Nodes, Init and Doctor are those of backend.Backend. Break is not repeated, because
	// it might hit the next holder.
	Break(ctx context.Context, name string, now bool) error
	Nodes(ctx context.Context) []backend.NodeState
	Init(ctx context.Context) []backend.NodeState
	Doctor(ctx context.Context) ([]backend.Finding, error)
	// Close ends the store's goroutines and connections. Claims that were not dropped must last
	// for their time all the same: their holders may still act.
	Close(ctx context.Context) error
}

// Claim is one caller in the store: a place in the queue, and then the lease. Its methods are called
// one at a time. Each may be repeated after an error, and an earlier request may arrive late.
type Claim interface {
	// Try acquires the name if it is this claim's turn. Otherwise it takes a place in the queue, or
	// renews the place. A claim with NoWait needs no place. Try is called again after a wake, after
	// Turn.Again, and after a third of the TTL. It fails with ErrLost if the place has ended.
	Try(ctx context.Context) (Turn, error)
	// Renew extends the lease. lasts has the meaning of Turn.Lasts. It fails with ErrLost if
	// the lease has ended or is broken. It never brings a lease back.
	Renew(ctx context.Context) (lasts time.Duration, err error)
	// Drop removes the lease or the place, also one that a failed Try has left, and never those of
	// another claim. It fails with ErrLost if there was none. A lease that is not renewed is dropped
	// when its time is over, so a store may keep all claims in one session.
	Drop(ctx context.Context) error
	// Close frees the claim's resources in this process, and waits for nothing. It is the last call.
	// No Drop has succeeded before it if there was no Try, if the lease was moved, if the store is being
	// closed, or if the store has answered no Drop within the TTL. The claim must end by itself then.
	Close()
}

// Turn is the result of a Try.
type Turn struct {
	// Token is the token of a claim that has won, and 0 for one that has to wait.
	Token fence.Token
	// Lasts is for how long the store gives the name to nobody else, from the start of the call
	// on, if nothing more reaches it. This package subtracts the margin for drift. If too little
	// is left, a Renew follows at once. If that grants too little as well, the TTL is an ErrBadOption.
	Lasts time.Duration
	// Wait describes the obstacle of a claim that has to wait: Position, Owner, Readers, Kept and Remaining.
	Wait backend.Wait
	// HeldSince is the Status.Since of that obstacle, or zero if it is unknown.
	HeldSince time.Time
	// Again is when to try again without a wake, or 0.
	Again time.Duration
}

// Keeper is a Claim of a store that has a Limits.MaxKeep. Keep and Unkeep may be repeated. Unkeep
// may be called after Close. It may also be a backend.UntilKeeper.
type Keeper = backend.Keeper

// Mover is a Store whose leases can move to another process. Without it handles are ErrUnsupported.
type Mover interface {
	// Secret returns the Handle.ID of a claim that has won, and sends nothing.
	Secret(c Claim) string
	// Adopt returns a claim whose Try takes the lease of h over, under a larger token, or fails with
	// ErrLost. Only one claim ever succeeds. A Drop without a Try removes the lease of h, broken or
	// not. Adopt sends nothing.
	Adopt(h backend.Handle, r backend.Request, wake func()) Claim
}
