package report

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

const (
	// maxRecords and maxEvents bound what waits for a Logger or an Observer that is stuck. The
	// rest is dropped. Each lease may have an event at the same moment.
	maxRecords = 1000
	maxEvents  = 1 << 18
	// flushLimit is how long Close waits for each of them.
	flushLimit = time.Second
)

// outbox passes things on to the user's code in a goroutine of its own, in order. While that
// code is slow or stuck, leases go on.
type outbox[T any] struct {
	deliver func(T)
	most    int

	mu      sync.Mutex // guards what follows
	waiting []T
	empty   chan struct{} // closed when all is delivered; nil if it is
}

// put has v delivered, and does not wait.
func (o *outbox[T]) put(v T) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.waiting) < o.most {
		o.waiting = append(o.waiting, v)
	}
	if o.empty == nil {
		o.empty = make(chan struct{})
		go o.run()
	}
}

func (o *outbox[T]) run() {
	for batch := o.take(); batch != nil; batch = o.take() {
		for _, v := range batch {
			o.deliver(v)
		}
	}
}

func (o *outbox[T]) take() []T {
	o.mu.Lock()
	defer o.mu.Unlock()
	batch := o.waiting
	o.waiting = nil
	if batch == nil {
		close(o.empty)
		o.empty = nil
	}
	return batch
}

// flush waits until all is delivered, up to ctx and flushLimit.
func (o *outbox[T]) flush(ctx context.Context) {
	o.mu.Lock()
	empty := o.empty
	o.mu.Unlock()
	if empty == nil {
		return
	}
	select {
	case <-empty:
	case <-ctx.Done():
	case <-time.After(flushLimit):
	}
}

// queuedHandler is the user's handler behind an outbox.
type queuedHandler struct {
	slog.Handler
	records *outbox[slog.Record]
}

func newQueuedHandler(h slog.Handler) queuedHandler {
	return queuedHandler{h, &outbox[slog.Record]{most: maxRecords, deliver: func(r slog.Record) {
		if ctx := context.Background(); h.Enabled(ctx, r.Level) {
			_ = h.Handle(ctx, r) // there is nobody to tell
		}
	}}}
}

func (queuedHandler) Enabled(context.Context, slog.Level) bool { return true }

func (q queuedHandler) Handle(_ context.Context, r slog.Record) error {
	q.records.put(r.Clone())
	return nil
}
