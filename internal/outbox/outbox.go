// Package outbox keeps the user's Logger and Observer from holding anything up.
package outbox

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

// Box passes things on to the user's code in a goroutine of its own, in order. While that
// code is slow or stuck, leases go on.
type Box[T any] struct {
	deliver func(T)
	most    int

	mu      sync.Mutex // guards what follows
	waiting []T
	empty   chan struct{} // closed when all is delivered; nil if it is
}

// New returns a Box for events. deliver may be nil.
func New[T any](deliver func(T)) *Box[T] { return &Box[T]{deliver: deliver, most: maxEvents} }

// Put has v delivered, and does not wait.
func (o *Box[T]) Put(v T) {
	if o.deliver == nil {
		return
	}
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

func (o *Box[T]) run() {
	for batch := o.take(); batch != nil; batch = o.take() {
		for _, v := range batch {
			o.deliver(v)
		}
	}
}

func (o *Box[T]) take() []T {
	o.mu.Lock()
	defer o.mu.Unlock()
	batch := o.waiting
	if o.waiting = nil; batch == nil {
		close(o.empty)
		o.empty = nil
	}
	return batch
}

// Flush waits until all is delivered, up to ctx and flushLimit.
func (o *Box[T]) Flush(ctx context.Context) {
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

// Log is the user's handler behind a Box.
type Log struct {
	slog.Handler
	Box[slog.Record]
}

// NewLog puts h behind a Box.
func NewLog(h slog.Handler) *Log {
	return &Log{h, Box[slog.Record]{most: maxRecords, deliver: func(r slog.Record) {
		if ctx := context.Background(); h.Enabled(ctx, r.Level) {
			_ = h.Handle(ctx, r) // there is nobody to tell
		}
	}}}
}

// Enabled implements slog.Handler.
func (*Log) Enabled(context.Context, slog.Level) bool { return true }

// Handle implements slog.Handler.
func (l *Log) Handle(_ context.Context, r slog.Record) error {
	l.Put(r.Clone())
	return nil
}
