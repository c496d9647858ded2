package contract

import "time"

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
