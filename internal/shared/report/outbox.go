package report

import (
	"context"
	"log/slog"
	"math"
	"sync"
	"time"
)

const (
	// maxRecords and maxEvents bound the queues for a Logger or an Observer that is stuck. More items
	// are dropped. maxEvents is large because all leases may have an event at the same moment.
	maxRecords = 1000
	maxEvents  = 1 << 18
	// flushTimeout is how long Close waits for each queue.
	flushTimeout = time.Second
)

// outbox is a queue whose items a background goroutine delivers to the user's code, in order. The
// goroutine runs only while there is something to deliver.
type outbox[T any] struct {
	deliver func(T)
	limit   int

	mu      sync.Mutex // guards what follows
	pending []T
	drained chan struct{} // closed when the goroutine ends; nil while none runs
}

// put queues v, or drops it if the queue is full. It never blocks.
func (o *outbox[T]) put(v T) { o.putBelow(o.limit, v) }

// putAlways queues v even if the queue is full. It is for the rare items that the user must not miss.
func (o *outbox[T]) putAlways(v T) { o.putBelow(math.MaxInt, v) }

// putBelow queues v if fewer than limit items are pending.
func (o *outbox[T]) putBelow(limit int, v T) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.pending) < limit {
		o.pending = append(o.pending, v)
	}
	if o.drained == nil {
		o.drained = make(chan struct{})
		go o.run(nil)
	}
}

// run delivers batch, and then more items until the queue is empty. If the user's code calls
// runtime.Goexit, as t.Fatal does, a new goroutine continues with the next item.
func (o *outbox[T]) run(batch []T) {
	finished := false
	defer func() {
		if !finished {
			go o.run(batch)
		}
	}()
	for !finished {
		for len(batch) > 0 {
			next := batch[0]
			batch = batch[1:]
			o.deliver(next)
		}
		batch = o.take()
		finished = batch == nil
	}
}

// take removes and returns all pending items. If there are none, it records that run has ended.
func (o *outbox[T]) take() []T {
	o.mu.Lock()
	defer o.mu.Unlock()
	batch := o.pending
	o.pending = nil
	if batch == nil {
		close(o.drained)
		o.drained = nil
	}
	return batch
}

// flush waits until all items are delivered, ctx ends or flushTimeout has passed.
func (o *outbox[T]) flush(ctx context.Context) {
	o.mu.Lock()
	drained := o.drained
	o.mu.Unlock()
	if drained == nil {
		return
	}
	select {
	case <-drained:
	case <-ctx.Done():
	case <-time.After(flushTimeout):
	}
}

// queuedHandler is the user's handler behind a repeatFilter and an outbox.
type queuedHandler struct {
	slog.Handler
	filter  *repeatFilter
	records *outbox[slog.Record]
}

// newQueuedHandler returns a handler that queues each record for h.
func newQueuedHandler(h slog.Handler) queuedHandler {
	records := &outbox[slog.Record]{limit: maxRecords, deliver: func(r slog.Record) {
		if ctx := context.Background(); h.Enabled(ctx, r.Level) {
			_ = h.Handle(ctx, r) // a failure to log cannot be reported anywhere
		}
	}}
	return queuedHandler{h, &repeatFilter{write: records.put, topics: make(map[topicKey]*topic)}, records}
}

// flush writes the summaries of suppressed repeats, and waits for the user's handler.
func (q queuedHandler) flush(ctx context.Context) {
	q.filter.flush()
	q.records.flush(ctx)
}

// Enabled always returns true. The user's Enabled method might block, so it is only called on delivery.
func (queuedHandler) Enabled(context.Context, slog.Level) bool { return true }

// Handle queues a copy of r, unless it is a repeat.
func (q queuedHandler) Handle(_ context.Context, r slog.Record) error {
	q.filter.add(r.Clone())
	return nil
}
