// Package semaphore lets at most n callers work at the same time, across many processes.
//
// A semaphore consists of n ordinary locks, called slots. Each slot has its own fencing tokens and one
// holder at a time, under the conditions in docs/promises.md. A crashed holder's slot becomes free
// after its TTL. If callers disagree on n, the largest value is the limit, but the extra slots can stay
// idle while callers with a smaller n wait in other processes.
//
// A semaphore suits the requests of a service as well as jobs. A free slot usually costs one round trip.
// Callers that have waited for about a second are served in order of arrival, across all processes, but
// a later caller may pass one that has waited less (see docs/promises.md#order-in-a-semaphore). If callers
// with deadlines overload the semaphore, their order changes as in redlock.Locker.Acquire. The Locker's
// Observer and Logger see one wait and one lease per caller, under the semaphore's name.
//
// # Exceptions to the order
//
// A later caller may also pass one that has waited for a second in these cases:
//
//   - Enough slots are free for both.
//   - The later caller does not check the queue. That applies to TryAcquire, to the last attempt when Wait
//     runs out, and to a holder that waits for a second slot without a time limit.
//   - The later caller arrived within a second and joined the queue early, because it had little time or
//     a request had failed.
//   - The earlier caller's Locker holds it back, because it has hundreds of waiters or the store is slow.
//   - The queue keeps growing although slots are held only briefly, so that Lockers pass slots to their
//     own waiters.
//   - Callers disagree on n, or a fault has cost the earlier caller its place. Outside Redis, a
//     disconnection of about 2 s can do that.
//
// # Locks in the store
//
// The semaphore "import" is independent of the lock "import". Its slots are named "import#0",
// "import#1" and so on. After 700 ms, waiters queue for the lock "import#entrance", whose holder waits for
// all slots and keeps the first that it gets. Other waiters take a slot only if that leaves one for each
// caller ahead of them. While the holder of "import#2" waits for a second slot without a time limit, it
// also holds "import#2#waiting", so that deadlocks can be detected.
package semaphore

import (
	"context"
	"strconv"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/option"
)

const (
	// MaxSlots is the largest number of slots that a semaphore can have, which is 256.
	MaxSlots = option.MaxSlots
	// maxNameBytes leaves room for the suffixes in the name of a lock.
	maxNameBytes = 500
)

// Semaphore limits concurrent work to a fixed number of slots. It is safe for concurrent use.
type Semaphore struct {
	locker *redlock.Locker
	name   string
	n      int
}

// New returns a semaphore with the given name and n slots, without contacting the store. It returns
// ErrBadOption unless n is between 1 and MaxSlots and name has 1 to 500 bytes.
//
// You can call New for each request. Semaphores with the same arguments share what they know about
// the slots, and forget it within two seconds of their last use.
func New(lk *redlock.Locker, name string, n int) (*Semaphore, error) {
	if n < 1 || n > MaxSlots {
		return nil, lockerr.BadOption("the semaphore has %d slots, but must have 1 to %d", n, MaxSlots)
	}
	if err := option.CheckNameUpTo(name, maxNameBytes); err != nil {
		return nil, err
	}
	return &Semaphore{locker: lk, name: name, n: n}, nil
}

// slotNames returns the name of each slot's lock, by its index.
func (s *Semaphore) slotNames() []string {
	names := make([]string, s.n)
	for i := range names {
		names[i] = s.slotName(i)
	}
	return names
}

func (s *Semaphore) slotName(i int) string { return s.name + "#" + strconv.Itoa(i) }

// slotIndex is the inverse of slotName.
func (s *Semaphore) slotIndex(name string) int {
	i, _ := strconv.Atoi(name[len(s.name)+1:])
	return i
}

func (s *Semaphore) entranceName() string { return s.name + "#entrance" }

func (s *Semaphore) markerName(i int) string { return s.slotName(i) + "#waiting" }

// Options configures how a slot is acquired. The zero value or nil selects the defaults. Fields that
// also exist in redlock.AcquireOptions have the same meaning here.
type Options struct {
	// TTL is how long a crashed holder blocks its slot.
	TTL time.Duration
	// Owner is a label that identifies the holder in status output.
	Owner string
	// Wait limits the total wait. It is a duration, redlock.NoWait, or 0 to wait until ctx ends. A caller
	// that is still waiting when the time is up makes a last attempt like TryAcquire, and so may get a free
	// slot ahead of callers that have waited longer. Attempts are interrupted two seconds after the wait ends.
	Wait time.Duration
	// MaxHold limits how long the slot is held. The default is no limit.
	MaxHold time.Duration
	// OnWait is called in the caller's goroutine while it waits, and must not block. Position counts
	// the callers before this one, or is -1 while that is not known. Owner is empty,
	// because there is no single holder.
	OnWait func(redlock.Wait)
	// Inherited reports whether a slot, such as "import#2", is held for the caller although its context
	// does not say so, for example by a parent process. Acquire uses it only to detect a deadlock in
	// a wait without a time limit, and calls it repeatedly from another goroutine. It may be nil.
	Inherited func(ctx context.Context, slot string) bool
}

// Slot is a lease on one slot. Its Name method returns the name of the slot's lock, such as
// "import#2". Use that name as the resource of a gate (see package fence), because tokens of different
// slots cannot be compared.
type Slot struct {
	*redlock.Lease
	// Index is the number of the slot, from 0 to n-1. No other caller has it during the lease.
	Index int
}

// Release is [redlock.Lease.Release], so it returns ErrBadOption if s is nil.
func (s *Slot) Release(ctx context.Context) error { return s.lease().Release(ctx) }

// Do is [redlock.Lease.Do], so it returns ErrBadOption if s is nil.
func (s *Slot) Do(ctx context.Context, body func(ctx context.Context, l *redlock.Lease) error) error {
	return s.lease().Do(ctx, body)
}

func (s *Slot) lease() *redlock.Lease {
	if s == nil {
		return nil
	}
	return s.Lease
}

// Do acquires a slot, runs body and releases the slot, as redlock.Locker.Do does with a lock.
// It returns ErrBadOption if body is nil.
func (s *Semaphore) Do(ctx context.Context, o *Options, body func(ctx context.Context, slot *Slot) error) error {
	if body == nil {
		return lockerr.BadOption("the body for a slot of %q is nil", s.name)
	}
	slot, err := s.Acquire(ctx, o)
	if err != nil {
		return err
	}
	return slot.Do(ctx, func(ctx context.Context, _ *redlock.Lease) error { return body(ctx, slot) })
}
