package semaphore

import (
	"context"
	"sync/atomic"

	"example.com/redlock"
	"example.com/redlock/internal/shared/wait"
)

// Status describes the holders and waiters of a semaphore.
type Status struct {
	// Slots has the status of each slot, by its index.
	Slots []redlock.Status
	// Line lists the first callers in the queue, in order. Waiting is the length of the queue, which
	// callers join after 700 ms, up to 256 from each Locker.
	Line    []redlock.Waiter
	Waiting int
}

// Inspect returns the semaphore's holders and waiters. It reads n+1 locks separately, so the result is
// not an atomic snapshot. If a read fails, Inspect returns the first error with a partial result.
func (s *Semaphore) Inspect(ctx context.Context) (Status, error) {
	found, err := s.inspectAll(ctx, append([]string{s.entranceName()}, s.slotNames()...))
	entrance := found[0]
	st := Status{Slots: found[1:]}
	if entrance.Held { // its holder is the first waiter
		st.Line = []redlock.Waiter{{Owner: entrance.Owner, Since: entrance.Since}}
	}
	st.Waiting = len(st.Line) + entrance.Waiting
	st.Line = append(st.Line, entrance.Line...)
	return st, err
}

// inspectWorkers bounds how many locks are inspected at the same time. MaxSlots then take eight round trips.
const inspectWorkers = 32

// inspectAll inspects the locks concurrently, and returns a status for each. It stops at the first
// error, because in an outage each inspection would take its full timeout. The remaining statuses are then zero.
func (s *Semaphore) inspectAll(ctx context.Context, names []string) ([]redlock.Status, error) {
	found := make([]redlock.Status, len(names))
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var failure atomic.Pointer[error]
	wait.Parallel(len(names), inspectWorkers, func(i int) {
		if failure.Load() != nil {
			return
		}
		var err error
		if found[i], err = s.locker.Inspect(ctx, names[i]); err != nil {
			failure.CompareAndSwap(nil, &err)
			cancel()
		}
	})
	if err := failure.Load(); err != nil {
		return found, *err
	}
	return found, nil
}
