// Package semaphore lets at most n callers work at the same time, over many processes.
//
// A semaphore is n ordinary locks, the slots, and one more, the entrance. For the name "import"
// they are "import#0", "import#1" and so on, and "import#entrance". While no caller waits, callers take
// free slots in parallel. The others queue for the entrance, whose holder waits for all slots and keeps the
// first that it gets. So waiters are served in order, and only one of them at a time waits for n locks.
//
// One caller at a time cannot keep a large semaphore busy. So with more than 16 slots, waiters near the
// front of a moving queue count the free slots, and take one if that leaves enough for all callers ahead.
// When k slots come free, the first k waiters still get them, but may start in any order. The waiters of
// one Locker share these counts, each of which inspects up to n locks.
//
// The Observer and the Logger see one wait and one lease for each caller, under the name "import".
//
// While the holder of "import#2" waits without a bound for another slot, it also holds "import#2#waiting",
// so that a deadlock can be detected.
//
// Each slot has one holder under the conditions of docs/promises.md, and has its own fencing tokens.
// The slot of a holder that died is free after its TTL. If callers disagree on n, the largest is
// the bound. The lock "import" itself has nothing to do with the semaphore.
package semaphore

import (
	"context"
	"strconv"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
)

const (
	// MaxSlots is the largest n.
	MaxSlots = 256
	// maxNameBytes leaves room for the suffixes in the name of a lock.
	maxNameBytes = 500
)

// Semaphore has n slots. It is safe for concurrent use.
type Semaphore struct {
	locker *redlock.Locker
	name   string
	n      int
}

// New returns the semaphore name, with n slots. It sends nothing. It fails with ErrBadOption unless
// n is 1 to MaxSlots, and name has 1 to 500 bytes.
func New(lk *redlock.Locker, name string, n int) (*Semaphore, error) {
	switch {
	case n < 1 || n > MaxSlots:
		return nil, backend.BadOption("%d slots, not 1 to %d", n, MaxSlots)
	case name == "" || len(name) > maxNameBytes:
		return nil, backend.BadOption("the name of a semaphore has %d bytes, not 1 to %d", len(name), maxNameBytes)
	}
	return &Semaphore{locker: lk, name: name, n: n}, nil
}

// slotNames returns the name of each slot's lock, by its index.
func (s *Semaphore) slotNames() []string {
	names := make([]string, s.n)
	for i := range names {
		names[i] = s.name + "#" + strconv.Itoa(i)
	}
	return names
}

func (s *Semaphore) entranceName() string { return s.name + "#entrance" }

func (s *Semaphore) markerName(i int) string { return s.name + "#" + strconv.Itoa(i) + "#waiting" }

// Options says how a slot is taken. The zero value, or nil, means every default. A field that
// redlock.AcquireOptions also has means the same here.
type Options struct {
	// TTL is how long a slot outlives a holder that died.
	TTL time.Duration
	// Owner labels the slot for people.
	Owner string
	// Wait bounds the whole wait. It is a duration, redlock.NoWait, or 0 to wait until ctx ends.
	// A caller that is still in the queue when it is over tries once more, as TryAcquire does.
	// Tries are interrupted two seconds after the end of the wait.
	Wait time.Duration
	// MaxHold bounds the life of the lease. Default 24 h; a negative value is no bound.
	MaxHold time.Duration
	// OnWait is called in the caller's goroutine while it waits, and must not block. Position counts
	// the callers before this one. Owner is empty, because there is no single holder.
	OnWait func(redlock.Wait)
	// Inherited reports whether a slot, such as "import#2", is held for the caller although its context
	// does not say so, for example by a parent process. Acquire uses it only to detect a deadlock,
	// and calls it repeatedly from another goroutine. It may be nil.
	Inherited func(ctx context.Context, slot string) bool
}

// Slot is the lease of one slot. Its Name is that of the slot's lock, such as "import#2".
// Tokens of different slots cannot be compared, so show a gate that name with the token.
type Slot struct {
	*redlock.Lease
	// Index is the number of the slot, from 0 to n-1. Nobody else has it while the lease lasts.
	Index int
}

// Do takes a slot, runs body and releases the slot, as redlock.Locker.Do does with a lock.
// A nil body is ErrBadOption.
func (s *Semaphore) Do(ctx context.Context, o *Options, body func(ctx context.Context, slot *Slot) error) error {
	if body == nil {
		return backend.BadOption("the body for a slot of %q is nil", s.name)
	}
	slot, err := s.Acquire(ctx, o)
	if err != nil {
		return err
	}
	return slot.Do(ctx, func(ctx context.Context, _ *redlock.Lease) error { return body(ctx, slot) })
}
