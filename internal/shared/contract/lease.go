package contract

import (
	"context"
	"slices"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/fence"
	"example.com/redlock/internal/monotime"
)

// Lease is one client's hold on a lock. It renews itself until it is lost, or until Release, Handle
// or StopRenewal is called. A redlock.Lease wraps it.
type Lease interface {
	Token() fence.Token
	// TokenByClock reports that a node has lost its counters, so that only its clock
	// ensures that the token is above the tokens from before the loss.
	TokenByClock() bool
	// LastLoss returns the latest time at which the store may have lost minimum holds, or zero if it knows of no loss.
	LastLoss() time.Time
	// Deadline returns the time at which the lease stops being valid. It has a monotonic clock
	// reading, and moves forward with each renewal.
	Deadline() time.Time
	// Validity returns the deadline on the backend's clock, and an ErrLost if the lease is lost or that deadline has come
	// at now. It takes no mutex and needs no other goroutine, so a context can call it from anywhere. The result means
	// nothing after Release or Handle.
	Validity(now monotime.Instant) (until monotime.Instant, loss error)
	// Extend renews the lease now. It never revives a lost lease.
	Extend(ctx context.Context) error
	// StopRenewal permanently stops automatic renewal. The lease then expires at its deadline,
	// which only Extend can move.
	StopRenewal()
	// Release releases the lock within a bounded time, even if ctx is done. Calling it again
	// returns the first result.
	Release(ctx context.Context) error
	// ReleaseUntil is like Release, but stops waiting when stop is closed. Unless done is true, the caller must still
	// call Release. An engine that cannot interrupt the wait does nothing, and returns false.
	ReleaseUntil(stop <-chan struct{}) (done bool, err error)
	// Handle detaches the lease from this process, and returns a string that is valid for one call
	// of Resume. Renewal has stopped by the time Handle returns.
	Handle() (string, error)
	// The methods of Keeper are used only for an exclusive lease, and only if Limits.MaxKeep is not 0.
	Keeper
}

// Keeper sets and ends a lease's minimum hold, during which the store refuses the lock to all
// clients, whatever happens to the lease or its process.
type Keeper interface {
	// Keep starts a minimum hold that lasts for d from now, where d is at most Limits.MaxKeep. It
	// is called once, before or after the holder's work. It fails if the lease has ended, and
	// returns by the lease's deadline. After an error, the hold may or may not be in effect.
	Keep(ctx context.Context, d time.Duration) error
	// KeepUntil is called instead of Keep. Limits.MaxKeep does not apply, and the store may use
	// the clients' wall clocks to decide that end has passed.
	KeepUntil(ctx context.Context, end time.Time) error
	// Unkeep undoes Keep within a bounded time, even after the lease has ended. It affects neither
	// the lease itself nor a later holder's minimum hold.
	Unkeep(ctx context.Context) error
}

// IsDate reports whether end has no monotonic reading. Otherwise it was computed from [time.Now], and stands for a
// duration, which a step of the wall clock must not shorten.
func IsDate(end time.Time) bool { return end == end.Round(0) }

// MaxKeepUntil is the longest minimum hold of [Keeper.KeepUntil], about ten years.
const MaxKeepUntil = 10 * 365 * 24 * time.Hour

// MayBeHeld reports whether a node may still have the caller's key after err. That happens when too
// few nodes confirmed a release, or while a failed attempt is still being undone. At the latest,
// the key expires after its TTL. If err concerns several locks, MayBeHeld checks all of them,
// whereas [errors.As] would stop at the first.
func MayBeHeld(err error) bool {
	switch e := err.(type) {
	case *backend.QuorumError:
		return e.MayRemain || slices.ContainsFunc(e.Reasons, MayBeHeld)
	case interface{ Unwrap() error }:
		return MayBeHeld(e.Unwrap())
	case interface{ Unwrap() []error }:
		return slices.ContainsFunc(e.Unwrap(), MayBeHeld)
	}
	return false
}
