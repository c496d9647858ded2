package redlock

import (
	"context"

	"example.com/redlock/backend"
)

// Status describes a lock's holder and its queue, as returned by [Locker.Inspect] and
// [Locker.List].
//
// It is an alias of [backend.Status], which has these fields:
//
//	Name         string        // the name of the lock
//	Held         bool          // one holder has a quorum
//	Partial      bool          // some nodes have the lock, but no holder has a quorum
//	Foreign      bool          // the holder does not use this library
//	Broken       bool          // the lease can no longer be renewed
//	Kept         bool          // only a minimum hold remains
//	Disputed     bool          // it is expired or deleted on the server, but a client's clock shows time left
//	Owner        string        // the holder's owner label
//	Readers      int           // the number of shared holders
//	ReaderOwners []string      // the owner labels of up to 16 readers, oldest first; "" if unknown
//	Token        fence.Token   // the holder's fencing token, or 0 if unknown
//	Since        time.Time     // roughly when the lock was acquired, if known
//	Remaining    time.Duration // the time until the lock is free unless renewed; -1 for never
//	NoTTL        bool          // the key never expires on some node
//	Line         []Waiter      // the first waiters in the queue (Inspect only)
//	Waiting      int           // the length of the queue (Inspect only)
//	Votes        []Vote        // each node's answer
type Status = backend.Status

// Waiter describes a client in a lock's queue.
//
// It is an alias of [backend.Waiter], which has these fields:
//
//	Owner string    // the client's owner label
//	Mode  Mode      // Exclusive or Shared
//	Since time.Time // roughly when the wait began, if known
type Waiter = backend.Waiter

// Inspect returns the holder and the queue of the named lock, as far as a quorum of nodes can tell.
//
// On Redis, Inspect does not configure new servers, so inspecting with the wrong options does no harm.
// If the servers already use this Locker's configuration, Inspect may start or end a node's quarantine,
// as Acquire does.
func (lk *Locker) Inspect(ctx context.Context, name string) (Status, error) {
	if err := lk.checkNameOpen(name); err != nil {
		return Status{}, err
	}
	return lk.backend.Inspect(ctx, name)
}

// List returns the [Status] of each lock whose name matches pattern, sorted by name and without the
// queue. Free locks are omitted. A lease that is on too few nodes to be held is marked Partial, and
// a key that never expires is marked NoTTL.
//
// The pattern is a Redis-style glob, such as "invoice/*". A * matches any number of bytes, ?
// matches one byte, and [abc], [a-z] and [^a-z] match one byte from a class. A backslash escapes
// the next byte. An empty pattern matches all names.
//
// On Redis, List scans all keys one page at a time, so that it does not block other clients. With
// millions of keys the scan takes seconds, and you can limit it with ctx. Locks that are acquired
// or released during the scan may or may not be listed. Status.Votes shows which nodes did not
// answer. If too few answered, List returns what it found together with [ErrNoQuorum].
func (lk *Locker) List(ctx context.Context, pattern string) ([]Status, error) {
	if lk.isClosed() {
		return nil, ErrClosed
	}
	return lk.backend.List(ctx, pattern)
}

// BreakOptions configures [Locker.Break].
type BreakOptions struct {
	// Now frees the lock immediately, even though the holder may still be working.
	Now bool
}

// Break prevents the holder of the named lock from renewing its lease. The lock becomes free no
// later than the holder's deadline, and the holder learns of the loss in time. Any minimum hold
// ends immediately. On Redis, Break returns [ErrHeld] if the lease changes hands during the call.
// It returns [ErrNoQuorum] if nodes in quarantine may have lost a lease that its holder can still
// reclaim. Call it again later in that case.
func (lk *Locker) Break(ctx context.Context, name string, o *BreakOptions) error {
	if err := lk.checkNameOpen(name); err != nil {
		return err
	}
	return lk.backend.Break(ctx, name, o != nil && o.Now)
}

func (lk *Locker) checkNameOpen(name string) error {
	if lk.isClosed() {
		return ErrClosed
	}
	return lk.backend.CheckName(name)
}
