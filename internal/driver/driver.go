package driver

import (
	"context"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/fence"
	"example.com/redlock/internal/shared/contract"
)

// Store is one client of a store. Its methods may be called from any goroutine. Names have 1 to
// 512 bytes of any value, and requests are within Limits. A Store may also implement [Mover], [Pauser] and [Redialer].
type Store interface {
	// Name returns the store's address for use in messages, without credentials.
	Name() string
	// Limits returns the limits that the store supports. Config.MaxTTL may narrow them.
	Limits() backend.Limits
	// Claim returns a new claim for r without contacting the store. It uses the fields Name, Mode, TTL, Owner
	// and NoWait, and may use the hints Call and KeepsPlace. The claim must call wake, from any goroutine, whenever it
	// may have won or lost the lock, which triggers a Try or a Renew. wake does not block, and extra calls are harmless.
	Claim(r contract.Request, wake func()) Claim
	// Inspect returns the holders and waiters of a lock. This package fills in Name and Votes.
	Inspect(ctx context.Context, name string) (backend.Status, error)
	// List returns the status of every lock that matches and is not free, in any order. Unlike Inspect, it must
	// set Name, and it omits the queue.
	List(ctx context.Context, match func(name string) bool) ([]backend.Status, error)
	// Peek reads a semaphore in one request, and changes nothing. It sees everything that this client has acquired or
	// released, and must not read the slots before the queue.
	Peek(ctx context.Context, r contract.PeekRequest) (contract.PeekResult, error)
	// Ping returns nil if the store could grant this client a lock now. It takes no lock.
	Ping(ctx context.Context) error
	// Hindrance returns what is holding up requests inside the process, such as the application's connection pool, or nil.
	Hindrance() error
	// Break, Nodes, Init and Doctor work as the methods of redlock.Locker do. Break is never retried, because a retry might
	// break the next holder's lease. This package adds a test lock to Doctor.
	Break(ctx context.Context, name string, now bool) error
	Nodes(ctx context.Context) []backend.NodeState
	Init(ctx context.Context) []backend.NodeState
	Doctor(ctx context.Context) ([]backend.Finding, error)
	// Close stops the store's goroutines and closes its connections. Claims that were not dropped must still
	// last until they expire, because their holders may still be working.
	Close(ctx context.Context) error
}

// Claim represents one caller in the store, first as a place in the queue and then as a lease. Its methods
// are called one at a time. Any call may be retried after an error, and the earlier request may still reach
// the store afterwards.
type Claim interface {
	// Try acquires the name if it is this claim's turn. Otherwise it takes a place in the queue, or
	// renews the place. A claim with NoWait needs no place. Try is called again after a wake, after
	// Turn.Again, and after a third of the TTL. It fails with ErrLost if the place has ended. If no Try was
	// answered for about a TTL before that, this package queues the caller again with a new claim.
	Try(ctx context.Context) (Turn, error)
	// Renew extends the lease, and returns how long it lasts, as in Turn.Lasts. It fails with ErrLost if the
	// lease has ended or is broken, and must never restore such a lease.
	Renew(ctx context.Context) (lasts time.Duration, err error)
	// Drop removes this claim's lease or place in the queue, even if a failed Try created it. It fails with
	// ErrLost if there is nothing to remove, and must never affect another claim. Drop is also called when a
	// lease expires, so a store may keep all claims in one session.
	Drop(ctx context.Context) error
	// Close frees the claim's resources in this process, without blocking. It is always the last call. It
	// follows a successful Drop, unless Try was never called, the lease was moved, the store is closing, or no
	// Drop was answered within the TTL. In those cases the claim must expire by itself.
	Close()
}

// Turn is the result of a Try.
type Turn struct {
	// Token is the token of a claim that has won, and 0 for one that has to wait.
	Token fence.Token
	// Lasts is how long the store reserves the lock without further requests, measured from the start of the
	// call. This package subtracts a margin for clock drift, and calls Renew at once if too little is left. If
	// Renew also grants too little, the TTL is refused with ErrBadOption.
	Lasts time.Duration
	// Wait describes what blocks a waiting claim. Set Position, Owner, Readers, Kept, Disputed and Remaining.
	Wait backend.Wait
	// HeldSince is the Status.Since of the lock that the claim waits for, or zero if it is unknown.
	HeldSince time.Time
	// Again, if not 0, is how long to wait before the next Try if wake is not called. With 0, a claim with an
	// OnWait tries every second until it is first in the queue.
	Again time.Duration
}

// Keeper adds minimum holds to a Claim. The claims of a store that sets Limits.MaxKeep must implement it.
// It is an alias of [contract.Keeper], which documents its methods:
//
//	Keep(ctx context.Context, d time.Duration) error
//	KeepUntil(ctx context.Context, end time.Time) error
//	Unkeep(ctx context.Context) error
//
// All methods may be retried, and Unkeep may be called after Close.
type Keeper = contract.Keeper

// Mover is a Store that can pass a lease to another process. On any other Store, handles fail with
// ErrUnsupported.
type Mover interface {
	// Secret returns the Handle.ID of a claim that holds its lock, without contacting the store.
	Secret(c Claim) string
	// Adopt returns a claim for the lease that h describes, without contacting the store. The claim's Try takes
	// over the lease with a larger token, or fails with ErrLost. Only one claim may ever succeed. Calling Drop
	// without Try removes the lease, even if it is broken.
	Adopt(h contract.Handle, r contract.Request, wake func()) Claim
}

// Redialer is a Store that fails requests with its last error while it waits to connect again. Retries other than
// renewals wait for that time, because their own interval would otherwise add to the store's.
type Redialer interface {
	// NextDial returns the time from which a request makes the store connect again. The time is zero or past if a request
	// would be sent now. NextDial does not block.
	NextDial() time.Time
}
