// Package contract has the requests and leases that pass between a Locker and its engine. The types that users also
// see are in package backend.
package contract

import (
	"time"

	"example.com/redlock/backend"
)

// Request describes the lease that a caller wants to acquire.
type Request struct {
	Name string
	Mode backend.Mode
	// TTL is how long the lease lasts without renewal, in whole milliseconds.
	TTL time.Duration
	// MinValidity is how much of the TTL must be left when Acquire returns. The default is TTL/2.
	MinValidity time.Duration
	// Owner is a human-readable label for the holder.
	Owner string
	// NoWait makes Acquire return ErrHeld instead of waiting for a holder.
	NoWait bool
	// Wait limits the wait for holders. If it is 0, only ctx limits the wait. When the time runs
	// out, the error is ErrHeld or ErrNoQuorum, depending on what prevented the acquisition.
	Wait time.Duration
	// MaxAttempts limits the number of attempts. The default, 0, means no limit.
	MaxAttempts int
	// NoRenew turns off automatic renewal, so that the lease expires after its TTL unless Extend is
	// called.
	NoRenew bool
	// Lost is called once if the lease is lost, with an ErrLost that gives the reason. It is not
	// called after Release or Handle, and must not block.
	Lost func(error)
	// OnWait reports progress while Acquire waits, and must not block. It is called before each
	// back-off between attempts. In the queue, it is called about once a second and when the
	// position changes.
	OnWait func(backend.Wait)
	// Call is the same for all requests that one caller makes to get a single lease, such as those for
	// the slots of a semaphore. It is 0 for a request that stands alone.
	Call CallID
	// KeepsPlace is set if the lease protects no work, and only keeps its caller's place among the
	// waiters. A store may then risk the lease to save resources, as it would a place in a queue.
	KeepsPlace bool
}

// CallID identifies a call that acquires several locks, among the calls of one Locker.
type CallID uint64

// MaxReaderOwners is the largest number of readers that a [backend.Status] names.
const MaxReaderOwners = 16
