package backend

import (
	"context"
	"time"
)

// Wrapper is a [Backend] that wraps another, for example to log its calls.
//
// Without Unwrap, Ping and semaphores need more requests, and the Observer may see the individual locks of a
// semaphore. If such a wrapper has a Ping or Peek of its own, it must embed Backend instead of a concrete type.
type Wrapper interface {
	// Unwrap returns the inner backend, whose optional interfaces a Locker uses unless the wrapper
	// implements them too. A wrapper must not offer Unwrap if it renames locks, or if it does not pass
	// the values of each context on.
	Unwrap() Backend
}

// Pinger is a [Backend] or a driver.Store that has a cheap check for Locker.Ping.
type Pinger interface {
	// Ping returns nil if the store could grant this client a lock now, and otherwise the error that
	// Acquire would get. It takes no lock.
	Ping(ctx context.Context) error
}

// Peeker is a [Backend] or a driver.Store that can read a semaphore in one request, instead of one
// Inspect for each slot. The result only tells callers which slot to try, so safety does not depend on it.
type Peeker interface {
	// Peek changes nothing, and sees everything that this client acquired or released before the call.
	// It may briefly miss another client's latest change. It must not read the slots before the queue,
	// because a caller that moved from the queue to a slot in between would be missing from both. After
	// ErrUnsupported, the semaphore uses Inspect.
	Peek(ctx context.Context, r PeekRequest) (PeekResult, error)
}

// PeekRequest names the locks of a semaphore.
type PeekRequest struct {
	// Entrance is the lock whose holder and waiters make up the semaphore's queue.
	Entrance string
	// Slots lists the names of the locks that serve as the semaphore's slots. There are from 1 to 256.
	Slots []string
	// TTL is the TTL with which a slot is being acquired. A store that has a session for each TTL opens no
	// other session for the request.
	TTL time.Duration
}

// Depth is how many places at the front of the queue a store must examine. Waiters further back cannot get a
// slot soon, even if the places of the current holders have not been removed yet.
func (r PeekRequest) Depth() int { return 2*len(r.Slots) + 64 }

// PeekResult is the answer to a [PeekRequest].
type PeekResult struct {
	// Slots has the state of each slot of the request.
	Slots []SlotState
	// Queued is the length of the queue, including the holder of the entrance.
	Queued int
	// Own lists this client's positions in the queue in ascending order, where the front is 0.
	// Positions beyond PeekRequest.Depth may be missing.
	Own []int
}

// SlotState says whether a slot is worth trying.
type SlotState uint8

// These are the states of a slot.
const (
	SlotTaken  SlotState = iota // it has a holder or a minimum hold
	SlotFree                    // it seems to have neither, although a try may still be refused
	SlotUnsure                  // the nodes disagree, so that only a try can tell
)
