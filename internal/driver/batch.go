package driver

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"sync"
)

// ErrUnsent is wrapped by the error of a request that was not sent and never will be.
var ErrUnsent = errors.New("the request was not sent")

// Batcher combines the requests of many claims into one round trip. A request is sent at once if possible,
// and otherwise with the next batch, so it never joins a batch that is already in flight. Waiting for a
// batch does not count against the request's timeout: see [Queued]. Create a Batcher with [NewBatcher]. It
// runs goroutines only while batches are in flight.
type Batcher[Request, Answer any] struct {
	size     int // the most requests in one batch
	parallel int // the most batches in flight
	send     func(context.Context, []Request) ([]Answer, error)

	mu      sync.Mutex // guards the fields below, call.elem, call.batch and batch.callers
	queue   list.List  // of *call: those that are in no batch yet
	senders int        // the goroutines in sendLoop, at most parallel
}

// call is one request. Its answer and err may be read once done is closed.
type call[Request, Answer any] struct {
	request Request
	elem    *list.Element // the call's element of the queue
	batch   *batch        // nil while the call is queued
	// timeouts are those of the caller. leaveQueue tells them that the call is no longer queued.
	timeouts   []*storeTimeout
	leaveQueue func()
	done       chan struct{}
	answer     Answer
	err        error
}

// batch is one send in flight.
type batch struct {
	callers int                // how many still wait for it
	cancel  context.CancelFunc // ends the context of the send
}

// NewBatcher returns a Batcher with at most size requests in a batch, and at most parallel batches
// in flight. send returns an answer for each request, in their order, or one error for all. Its
// context ends when all callers of the batch have given up.
func NewBatcher[Request, Answer any](
	size, parallel int, send func(ctx context.Context, requests []Request) ([]Answer, error),
) *Batcher[Request, Answer] {
	return &Batcher[Request, Answer]{size: max(size, 1), parallel: max(parallel, 1), send: send}
}

// Do returns the answer to r, or the error of its batch. It returns ctx.Err() when ctx ends, together
// with ErrUnsent if r was in no batch yet. Without ErrUnsent, send may still be reading r.
func (b *Batcher[Request, Answer]) Do(ctx context.Context, r Request) (Answer, error) {
	var none Answer
	if ctx.Err() != nil {
		return none, unsentContextError(ctx)
	}
	c := b.enqueue(ctx, r)
	select {
	case <-c.done:
		return c.answer, c.err
	case <-ctx.Done():
		return none, b.abandon(ctx, c)
	}
}

// unsentContextError returns the error of a request whose ctx has ended before it was in a batch.
func unsentContextError(ctx context.Context) error { return fmt.Errorf("%w: %w", ErrUnsent, ctx.Err()) }

// enqueue queues a call for r, and starts another sender if the limit allows.
func (b *Batcher[Request, Answer]) enqueue(ctx context.Context, r Request) *call[Request, Answer] {
	c := &call[Request, Answer]{request: r, timeouts: timeoutsOf(ctx), leaveQueue: Queued(ctx), done: make(chan struct{})}
	b.mu.Lock()
	defer b.mu.Unlock()
	c.elem = b.queue.PushBack(c)
	if b.senders < b.parallel {
		b.senders++
		go b.sendLoop()
	}
	return c
}

// abandon withdraws a call whose ctx has ended, and returns the error for its caller. The last
// caller to leave a batch cancels it.
func (b *Batcher[Request, Answer]) abandon(ctx context.Context, c *call[Request, Answer]) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if c.batch == nil {
		b.queue.Remove(c.elem)
		c.leaveQueue()
		return unsentContextError(ctx)
	}
	c.batch.callers--
	if c.batch.callers == 0 {
		c.batch.cancel()
	}
	return ctx.Err()
}

// sendLoop sends batches until the queue is empty.
func (b *Batcher[Request, Answer]) sendLoop() {
	for {
		ctx, cancel := context.WithCancel(context.Background())
		calls := b.nextBatch(cancel)
		if len(calls) == 0 {
			cancel()
			return
		}
		b.sendBatch(ctx, calls)
		cancel()
	}
}

// nextBatch moves the oldest calls from the queue into a batch that cancel ends, and returns them.
// If the queue is empty it returns nil, and no longer counts the sender, which must then return.
func (b *Batcher[Request, Answer]) nextBatch(cancel context.CancelFunc) []*call[Request, Answer] {
	b.mu.Lock()
	defer b.mu.Unlock()
	calls := make([]*call[Request, Answer], min(b.queue.Len(), b.size))
	if len(calls) == 0 {
		b.senders--
		return nil
	}
	next := &batch{callers: len(calls), cancel: cancel}
	for i := range calls {
		calls[i] = b.queue.Remove(b.queue.Front()).(*call[Request, Answer])
		calls[i].batch = next
		calls[i].leaveQueue()
	}
	return calls
}

// sendBatch sends the requests of calls together, and completes each call with its answer or the error.
func (b *Batcher[Request, Answer]) sendBatch(ctx context.Context, calls []*call[Request, Answer]) {
	requests := make([]Request, len(calls))
	var timeouts []*storeTimeout
	for i, c := range calls {
		requests[i] = c.request
		timeouts = append(timeouts, c.timeouts...)
	}
	answers, err := b.send(context.WithValue(ctx, timeoutsKey{}, timeouts), requests)
	if err == nil && len(answers) != len(calls) {
		err = fmt.Errorf("%d answers to %d requests", len(answers), len(calls))
	}
	for i, c := range calls {
		c.err = err
		if err == nil {
			c.answer = answers[i]
		}
		close(c.done)
	}
}
