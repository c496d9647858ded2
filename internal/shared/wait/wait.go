// Package wait has the ways in which the library waits for goroutines and for answers.
package wait

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"example.com/redlock/internal/shared/lockerr"
)

// Group reports whether all in wg were done before ctx ended.
func Group(ctx context.Context, wg *sync.WaitGroup) bool {
	done := make(chan struct{})
	go func() {
		wg.Wait()
		close(done)
	}()
	select {
	case <-done:
		return true
	case <-ctx.Done():
		return false
	}
}

// Sleep waits for d, and returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// Within gives one request a deadline of its own. Under a shared one, a node that is far
// away would never get to the last of several steps.
func Within[Q, R any](ctx context.Context, limit time.Duration, ask func(context.Context, Q) (R, error), request Q) (R, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return ask(ctx, request)
}

// Reasons says why a wait under ctx is over: it returns the error of a context that has ended, and its cause.
func Reasons(ctx context.Context) []error {
	err, cause := ctx.Err(), context.Cause(ctx)
	switch {
	case err == nil:
		return nil
	case errors.Is(cause, lockerr.ErrClosed):
		return []error{cause} // our own doing, not the caller's
	case errors.Is(cause, err):
		return []error{cause}
	}
	return []error{err, cause}
}

// NamesObstacle reports whether err says what has kept a caller from a lock, and not only that its context has ended.
func NamesObstacle(err error) bool {
	obstacles := []error{lockerr.ErrHeld, lockerr.ErrClosed, lockerr.ErrNoQuorum, lockerr.ErrQuarantined}
	return slices.ContainsFunc(obstacles, func(obstacle error) bool { return errors.Is(err, obstacle) })
}
