package driver

import (
	"container/list"
	"context"
	"fmt"
	"sync"
	"time"

	"example.com/redlock/internal/shared/lockerr"
)

// requestClass is a kind of request. Each class has its own limit, so none can starve another.
type requestClass int

const (
	// classNew is the first try of a caller.
	classNew requestClass = iota
	// classRetry is a further try of a caller that has met an outage before it had a place in the queue.
	classRetry
	// classWaiter is a try of a caller that has a place in the queue.
	classWaiter
	// classRelease removes a lease or a place, or changes how long a name is kept.
	classRelease
	// classQuery is an Inspect or a Break.
	classQuery
	// classList is a List, which may use its slot for much longer than a query.
	classList
	// classUnlimited has no limit. It is for a claim that already has the lock, a takeover and Doctor.
	// Extensions of a held lease have no class, because they bypass the limiter altogether.
	classUnlimited
)

// followUpFactor is the limit of classWaiter and of classRelease, as a multiple of that of classNew.
// These two must keep up with the places and leases that new callers add.
const followUpFactor = 4

// errQueueTimeout means that the caller's time ran out in our own queues, which says nothing about the store.
var errQueueTimeout = fmt.Errorf("%w: the call ran out of time while queued behind other calls from this process", lockerr.ErrOverloaded)

// errQueueStalled means that the store has answered nothing for the whole timeout of a queued request.
var errQueueStalled = fmt.Errorf("%w: %w", ErrUnsent, context.DeadlineExceeded)

// unsentError is the error of a queued request that was given up because the store is down. It
// wraps the failure of another request, and ErrUnsent.
type unsentError struct{ error }

func (e unsentError) Unwrap() []error { return []error{e.error, ErrUnsent} }

// limiter bounds the number of requests in flight, for each class. The others wait in a queue.
type limiter struct {
	classes [classUnlimited]semaphore
	health  *health
}

// newLimiter returns a limiter that allows maxTries requests of classNew at a time.
func newLimiter(maxTries int, h *health) *limiter {
	return &limiter{
		health: h,
		classes: [classUnlimited]semaphore{
			classNew:     {free: maxTries},
			classRetry:   {free: maxTries},
			classWaiter:  {free: followUpFactor * maxTries},
			classRelease: {free: followUpFactor * maxTries},
			classQuery:   {free: maxTries},
			classList:    {free: maxTries},
		},
	}
}

// runWithTimeout is run for a request that ends with ctx, or after timeout. The timeout starts when
// the request has a slot, because time in the queue says nothing about the store.
func (lim *limiter) runWithTimeout(ctx context.Context, class requestClass, timeout time.Duration, request requestFunc) error {
	return lim.run(ctx, class, timeout, func() error { return lim.health.callWithTimeout(ctx, timeout, request) })
}

// run calls request as soon as its class has a free slot. ctx and timeout bound only the wait for
// the slot: see awaitSlot.
func (lim *limiter) run(ctx context.Context, class requestClass, timeout time.Duration, request func() error) error {
	if class == classUnlimited {
		return request()
	}
	s := &lim.classes[class]
	queued := s.acquireOrEnqueue(ctx)
	if queued != nil {
		if err := lim.awaitSlot(ctx, queued, timeout); err != nil {
			removed := s.cancel(queued)
			if removed {
				return err
			}
			// The request has got a slot at the last moment, and uses it.
		}
	}
	start := time.Now()
	defer func() { s.release(time.Since(start)) }()
	err := request()
	lim.health.recordProgress(err)
	return err
}

// awaitSlot waits until q has a slot. A long queue alone is no reason to give up. It gives up when
// ctx ends, or when the store is down: for a whole timeout, requests have failed and none was answered.
func (lim *limiter) awaitSlot(ctx context.Context, q *queuedRequest, timeout time.Duration) error {
	leave := Queued(ctx)
	defer leave()
	for ctx.Err() == nil {
		before := lim.health.snapshot()
		select {
		case <-q.ready:
			return nil
		case <-ctx.Done():
		case <-time.After(timeout):
		}
		if err := lim.health.failureSince(before); err != nil {
			return unsentError{err}
		}
	}
	if timedOut(ctx) {
		return errQueueStalled
	}
	return errQueueTimeout
}

// semaphore has the slots of one class, and the queue of requests that wait for one.
type semaphore struct {
	mu sync.Mutex // guards the fields below, and queuedRequest.elem
	// free is the number of unused slots. It is 0 unless the queue is empty.
	free  int
	queue list.List // of *queuedRequest, oldest first
	// latency is a moving average of the time for which a request has used its slot.
	latency time.Duration
}

// queuedRequest is a request that waits for a slot.
type queuedRequest struct {
	// deadline is when the caller gives up, or zero if it never does.
	deadline time.Time
	// elem is the request's element of the queue. It is nil once the request has a slot.
	elem *list.Element
	// ready is closed when the request gets a slot.
	ready chan struct{}
}

// acquireOrEnqueue takes a free slot and returns nil. If none is free, it queues a request and returns it.
func (s *semaphore) acquireOrEnqueue(ctx context.Context) *queuedRequest {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.free > 0 {
		s.free--
		return nil
	}
	q := &queuedRequest{deadline: callerDeadline(ctx), ready: make(chan struct{})}
	q.elem = s.queue.PushBack(q)
	return q
}

// cancel removes q from the queue. It returns false if q has got a slot meanwhile, which the caller
// must then release.
func (s *semaphore) cancel(q *queuedRequest) (removed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if q.elem == nil {
		return false
	}
	s.queue.Remove(q.elem)
	return true
}

// release frees a slot that was used for took, or passes it to a queued request.
func (s *semaphore) release(took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.latency = (3*s.latency + took) / 4
	if s.queue.Len() == 0 {
		s.free++
		return
	}
	q := s.queue.Remove(s.nextLocked()).(*queuedRequest)
	q.elem = nil
	close(q.ready)
}

// nextLocked picks the request that gets the next slot: the oldest that can still finish before its
// deadline, or else the newest. Plain first-in, first-out fails under overload. The oldest request
// is then always close to its deadline, so every request would be served too late.
func (s *semaphore) nextLocked() *list.Element {
	finish := time.Now().Add(2 * s.latency)
	for e := s.queue.Front(); e != nil; e = e.Next() {
		deadline := e.Value.(*queuedRequest).deadline
		if deadline.IsZero() || deadline.After(finish) {
			return e
		}
	}
	return s.queue.Back()
}
