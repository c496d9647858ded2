package driver

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"sync"
)

// ErrUnsent is in the error of a request that has never left this process, and never will.
var ErrUnsent = errors.New("the request was not sent")

// Batcher lets the requests of many claims share a round trip. A request leaves at once if it can.
// Otherwise it goes with the next batch, so a batch is always sent after its requests were made.
// Make it with NewBatcher. It has goroutines only while batches are under way.
type Batcher[Request, Answer any] struct {
	size, parallel int
	send           func(context.Context, []Request) ([]Answer, error)

	mu      sync.Mutex // guards what follows, call.queued, call.batch and batch.callers
	queue   list.List  // of *call
	senders int
}

// call is one request. Its answer and err may be read when done is closed.
type call[Request, Answer any] struct {
	request Request
	queued  *list.Element
	batch   *batch // nil while the call is queued
	done    chan struct{}
	answer  Answer
	err     error
}

// batch counts the callers that still wait for one send.
type batch struct {
	callers int
	cancel  context.CancelFunc
}

// NewBatcher returns a Batcher with at most size requests in a batch, and at most parallel batches
// under way. send returns an answer for each request, in their order, or one error for all. Its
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
		return none, unsent(ctx)
	}
	c := b.enqueue(r)
	select {
	case <-c.done:
		return c.answer, c.err
	case <-ctx.Done():
		return none, b.abandon(ctx, c)
	}
}

func unsent(ctx context.Context) error { return fmt.Errorf("%w: %w", ErrUnsent, ctx.Err()) }

func (b *Batcher[Request, Answer]) enqueue(r Request) *call[Request, Answer] {
	c := &call[Request, Answer]{request: r, done: make(chan struct{})}
	b.mu.Lock()
	defer b.mu.Unlock()
	c.queued = b.queue.PushBack(c)
	if b.senders < b.parallel {
		b.senders++
		go b.drain()
	}
	return c
}

// abandon returns the error of a caller whose ctx has ended.
func (b *Batcher[Request, Answer]) abandon(ctx context.Context, c *call[Request, Answer]) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if c.batch == nil {
		b.queue.Remove(c.queued)
		return unsent(ctx)
	}
	c.batch.callers--
	if c.batch.callers == 0 {
		c.batch.cancel()
	}
	return ctx.Err()
}

// drain sends batches until the queue is empty.
func (b *Batcher[Request, Answer]) drain() {
	for {
		ctx, cancel := context.WithCancel(context.Background())
		calls := b.take(cancel)
		if len(calls) == 0 {
			cancel()
			return
		}
		b.answer(ctx, calls)
		cancel()
	}
}

// take returns the next batch. The sender ends if there is none.
func (b *Batcher[Request, Answer]) take(cancel context.CancelFunc) []*call[Request, Answer] {
	b.mu.Lock()
	defer b.mu.Unlock()
	calls := make([]*call[Request, Answer], min(b.queue.Len(), b.size))
	if len(calls) == 0 {
		b.senders--
		return nil
	}
	together := &batch{callers: len(calls), cancel: cancel}
	for i := range calls {
		calls[i] = b.queue.Remove(b.queue.Front()).(*call[Request, Answer])
		calls[i].batch = together
	}
	return calls
}

func (b *Batcher[Request, Answer]) answer(ctx context.Context, calls []*call[Request, Answer]) {
	requests := make([]Request, len(calls))
	for i, c := range calls {
		requests[i] = c.request
	}
	answers, err := b.send(ctx, requests)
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
