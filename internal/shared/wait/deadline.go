package wait

import (
	"context"
	"runtime"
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
//
// work may run a user's callback. If that panics or ends its goroutine while the caller still waits,
// the same happens to the caller.
func OnTime[T any](ctx context.Context, work func() T) (result T, done bool) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return work(), true
	}
	outcomes, late := make(chan outcome[T]), make(chan struct{})
	go func() {
		var o outcome[T]
		defer func() {
			o.panicked = recover()
			select {
			case outcomes <- o:
			case <-late:
				if o.panicked != nil {
					panic(o.panicked)
				}
			}
		}()
		o.result = work()
		o.returned = true
	}()
	select {
	case o := <-outcomes:
		return o.replay(), true
	case <-time.After(time.Until(deadline.Add(Overrun))):
	}
	select {
	case o := <-outcomes:
		return o.replay(), true
	case <-ctx.Done(): // on a busy machine its timer may run after ours, and callers report its error
		close(late)
		return result, false
	}
}

// outcome is how a function has ended in another goroutine.
type outcome[T any] struct {
	result   T
	returned bool
	panicked any
}

// replay ends in the same way in this goroutine.
func (o outcome[T]) replay() T {
	if o.panicked != nil {
		panic(o.panicked)
	}
	if !o.returned {
		runtime.Goexit()
	}
	return o.result
}

// WriteOnTime is OnTime for the operation op, which stores or removes something under the lock name. If
// that is late, the error says that it may remain in the store.
func WriteOnTime(ctx context.Context, op, name string, write func() error) error {
	if err, done := OnTime(ctx, write); done {
		return err
	}
	return &backend.QuorumError{Op: op, Name: name, Reasons: []error{context.DeadlineExceeded}, MayRemain: true}
}
