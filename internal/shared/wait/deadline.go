package wait

import (
	"context"
	"time"

	"example.com/redlock/backend"
)

// Overrun is how long after its deadline a call still waits for its clean-up. It is enough for a
// healthy store nearby, so that the caller usually leaves nothing behind.
const Overrun = 50 * time.Millisecond

// Limit returns d, or less if a wait of d would end more than Overrun after the deadline of ctx.
func Limit(ctx context.Context, d time.Duration) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return min(d, time.Until(deadline.Add(Overrun)))
	}
	return d
}

// OnTime returns the result of work, which cannot be interrupted. If work is not done by Overrun
// after the deadline of ctx, OnTime returns false and leaves it running in the background. Without a
// deadline, work runs in the caller's goroutine.
func OnTime[T any](ctx context.Context, work func() T) (result T, done bool) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return work(), true
	}
	results := make(chan T, 1)
	go func() { results <- work() }()
	select {
	case result = <-results:
		return result, true
	case <-time.After(time.Until(deadline.Add(Overrun))):
		return result, false
	}
}

// Change is OnTime for the operation op, which stores or removes something under the lock name. If that
// is late, the error says that it may remain in the store.
func Change(ctx context.Context, op, name string, change func() error) error {
	if err, done := OnTime(ctx, change); done {
		return err
	}
	return &backend.QuorumError{Op: op, Name: name, Reasons: []error{context.DeadlineExceeded}, MayRemain: true}
}
