package postgres

import (
	"sync"
	"sync/atomic"

	"example.com/redlock/internal/shared/contract"
)

// demand counts the claims of a store. The pools read the counts without a mutex.
type demand struct {
	claims  atomic.Int64 // the open claims
	callers atomic.Int64 // the calls that they belong to; a semaphore's first waiter has a claim for each slot
	waiters atomic.Int64 // the open claims that wait for a lock
	// holders counts the open claims whose lease protects work, and is not being dropped.
	holders atomic.Int64
	// expectedWait is the estimated time.Duration of the whole wait, for the waiter that has tried last.
	expectedWait atomic.Int64

	mu sync.Mutex // guards parts
	// parts counts the open claims of each composed call.
	parts map[contract.CallID]int
}

// open counts a new claim of the given call.
func (d *demand) open(call contract.CallID) {
	d.claims.Add(1)
	if call == 0 || d.addParts(call, 1) == 1 {
		d.callers.Add(1)
	}
}

// close undoes open, and returns how many callers are left.
func (d *demand) close(call contract.CallID) (callers int64) {
	d.claims.Add(-1)
	if call == 0 || d.addParts(call, -1) == 0 {
		return d.callers.Add(-1)
	}
	return d.callers.Load()
}

// addParts returns the new number of the call's open claims.
func (d *demand) addParts(call contract.CallID, delta int) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	n := d.parts[call] + delta
	if n == 0 {
		delete(d.parts, call)
	} else {
		d.parts[call] = n
	}
	return n
}

// isLoneWaiter reports whether the store has only one caller, which waits and holds nothing that it must not lose.
func (d *demand) isLoneWaiter() bool {
	return d.callers.Load() == 1 && d.waiters.Load() > 0 && d.holders.Load() == 0
}
