// Package engine defines what a Locker needs of its two engines, quorum and driver.
package engine

import (
	"context"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/report"
)

// Backend acquires, renews and releases leases. It must be safe for concurrent use.
type Backend interface {
	// Acquire acquires the lock r.Name, and returns either a lease or an error, never both or
	// neither. ctx limits only the wait, and has no effect on a lease that has been returned. After
	// a failure, anything that the attempt left in the store is undone in the background within a
	// bounded time, even if ctx is done.
	Acquire(ctx context.Context, r contract.Request) (contract.Lease, error)
	// Resume takes over the lease that handle refers to, with a new fencing token. The lock's name
	// comes from the handle. Resume uses r.TTL, r.MinValidity, r.Owner, r.NoRenew and r.Lost.
	//
	// It returns ErrLost if the handle was already used or the lease has ended. If it fails for
	// another reason, no other client can acquire the lock before the lease would have expired.
	Resume(ctx context.Context, handle string, r contract.Request) (contract.Lease, error)
	// ReleaseHandle releases the lease that handle refers to without taking it over, even if the
	// lease was broken. It returns ErrLost if the lease had already ended.
	ReleaseHandle(ctx context.Context, handle string) error
	// Inspect returns the status of the named lock, as far as a quorum can tell.
	Inspect(ctx context.Context, name string) (backend.Status, error)
	// List returns the status of each lock that matches pattern and is not free, sorted by name.
	//
	// The pattern is a glob: * matches any number of bytes, ? matches one byte, [abc], [a-z] and
	// [^a-z] match one byte from a class, and a backslash escapes the next byte. An empty pattern
	// matches all names, and a malformed pattern causes ErrBadOption. With any other error, List
	// also returns what it found.
	List(ctx context.Context, pattern string) ([]backend.Status, error)
	// Break prevents the holder from renewing its lease, so that the lock is free by the holder's
	// deadline. If now is true, it frees the lock immediately, even though the holder may still be
	// working. In both cases any minimum hold ends.
	Break(ctx context.Context, name string, now bool) error
	// Nodes returns the state of every node, including whether it accepts this client's
	// configuration. It changes nothing in the store.
	Nodes(ctx context.Context) []backend.NodeState
	// Doctor checks every node and suggests a fix for each problem. Except on Redis,
	// it also takes and releases a test lock, unless that would do harm. The findings
	// come in the order of the nodes, followed by the findings about all of them. They
	// include the checks that passed, but not the checks that could not run, for example
	// on a node that does not answer. If the nodes could not grant a lock at present, the
	// error is an ErrNoQuorum, and the findings are returned with it.
	Doctor(ctx context.Context) ([]backend.Finding, error)
	// Init stores this client's configuration on empty nodes, and waits until locks work. It ends a
	// quarantine early only if it is forced.
	Init(ctx context.Context, o backend.InitOptions) []backend.NodeState
	// CheckName returns ErrBadOption if name is not a valid name for a lock.
	CheckName(name string) error
	// Limits returns the TTLs and minimum holds that the store supports.
	Limits() backend.Limits
	// Ping returns nil if the store could grant this client a lock now, and otherwise the error that
	// Acquire would get. It takes no lock.
	Ping(ctx context.Context) error
	// Peek reads a semaphore in one request. The result only tells callers which slot to try, so safety does
	// not depend on it.
	//
	// Peek changes nothing, and sees everything that this client acquired or released before the call.
	// It may briefly miss another client's latest change. It must not read the slots before the queue,
	// because a caller that moved from the queue to a slot in between would be missing from both.
	Peek(ctx context.Context, r contract.PeekRequest) (contract.PeekResult, error)
	// Reporter returns the backend's Logger and Observer, and its clock.
	Reporter() (*report.Reporter, report.Clock)
	// InOutage reports whether the store is known to be unavailable, without asking it.
	InOutage() bool
	// EndWaits makes the calls of Acquire and Resume fail with ErrClosed, those that are waiting and all later ones.
	// Leases are still renewed.
	EndWaits()
	// Close does what EndWaits does, stops all renewals and waits for background work to finish, or until ctx is
	// done. Leases that were not released are left to expire.
	Close(ctx context.Context) error
}
