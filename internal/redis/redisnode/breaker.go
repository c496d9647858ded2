package redisnode

import (
	"context"
	"errors"
	"sync"
	"time"

	"example.com/redlock/internal/shared/wait"
)

// breaker spaces out the tries at a sentinel or a member of a cluster that keeps failing. Package quorum does that
// for a node, but these servers are also asked on behalf of nodes that work. The zero value is ready for use.
type breaker struct {
	mu sync.Mutex // guards what follows
	// err is the failure of the last try, or nil. The fields below are valid only with it.
	err                   error
	failingSince, lastTry time.Time
	// tryEnded is closed when a try ends. It is nil unless one is in flight.
	tryEnded chan struct{}
}

// admit returns the last failure if it is too early for another try, and when the next try is due. Otherwise the caller
// tries, and calls record. It is never too early for an urgent try, on which leases depend.
//
// Callers that were refused come back together, and only the first gets the try. The others wait for its result,
// because they would otherwise be refused again although the server is back.
func (b *breaker) admit(ctx context.Context, urgent bool) (retryAt time.Time, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.err == nil {
		return time.Time{}, nil
	}
	if urgent || !time.Now().Before(b.nextTry()) {
		b.lastTry = time.Now()
		if b.tryEnded == nil {
			b.tryEnded = make(chan struct{})
		}
		return time.Time{}, nil
	}
	if ended := b.tryEnded; ended != nil {
		b.mu.Unlock()
		select {
		case <-ended:
		case <-ctx.Done():
		}
		b.mu.Lock()
	}
	return b.nextTry(), b.err
}

// nextTry returns when the back-off after the last try ends. mu is held.
func (b *breaker) nextTry() time.Time {
	return b.lastTry.Add(wait.LastingBackoff(b.lastTry.Sub(b.failingSince)))
}

// record notes the result of a try under ctx. A try that was cancelled says nothing about the server.
func (b *breaker) record(ctx context.Context, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.tryEnded != nil {
		close(b.tryEnded)
		b.tryEnded = nil
	}
	if err != nil && ctx.Err() == context.Canceled {
		return
	}
	if b.err == nil {
		b.failingSince = time.Now()
		b.lastTry = b.failingSince
	}
	b.err = err
}

// postponedError is the failure of a search that has left out some servers because of their breakers. It becomes
// protocol.CallError.RetryAfter.
type postponedError struct {
	error
	// retryAt is when all of those servers may be tried again.
	retryAt time.Time
}

func (e postponedError) Unwrap() error { return e.error }

// postponed adds retryAt to err. It returns err itself if that is nil, or retryAt is zero.
func postponed(err error, retryAt time.Time) error {
	if err == nil || retryAt.IsZero() {
		return err
	}
	return postponedError{err, retryAt}
}

// retryTimeOf returns the time that postponed has added to err, or zero.
func retryTimeOf(err error) time.Time {
	e, _ := errors.AsType[postponedError](err)
	return e.retryAt
}

// retryAfter returns the time until retryTimeOf(err). It is positive even if that has passed, and 0 if there is none.
func retryAfter(err error) time.Duration {
	at := retryTimeOf(err)
	if at.IsZero() {
		return 0
	}
	return max(time.Until(at), time.Nanosecond)
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
