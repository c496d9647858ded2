package driver

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"
)

// readsPerQueue lets a hand-over read its queue beside one arrival, without waiting for it.
const readsPerQueue = 2

// QueueReader helps a store whose waiters must read their whole queue. Waiters that ask at about the same
// time share one read, so that n waiters do not cost n reads of n entries. Results are not cached: every
// caller gets the result of a read that was sent after its call. Create a QueueReader with
// [NewQueueReader].
type QueueReader[Queue any] struct {
	read func(ctx context.Context, key string) (Queue, error)
	// epoch is what Again counts from. It differs between processes, so that they do not all read at once.
	epoch time.Time

	mu    sync.Mutex // guards byKey, and queueReads.callers
	byKey map[string]*queueReads[Queue]
}

// queueReads has the reads of one queue, while there are callers.
type queueReads[Queue any] struct {
	batcher *Batcher[string, Queue]
	callers int
}

// NewQueueReader returns a QueueReader that fetches a queue with read.
func NewQueueReader[Queue any](read func(ctx context.Context, key string) (Queue, error)) *QueueReader[Queue] {
	return &QueueReader[Queue]{read: read, epoch: time.Now(), byKey: make(map[string]*queueReads[Queue])}
}

// Read returns the queue under key. Other callers may get the same value, so none may change it.
func (r *QueueReader[Queue]) Read(ctx context.Context, key string) (Queue, error) {
	reads := r.join(key)
	defer r.leave(key, reads)
	return reads.batcher.Do(ctx, key)
}

// Again returns a Turn.Again of interval at most, which makes all waiters with that interval try
// at the same moment, and so share their reads.
func (r *QueueReader[Queue]) Again(interval time.Duration) time.Duration {
	return interval - time.Since(r.epoch)%max(interval, 1)
}

func (r *QueueReader[Queue]) join(key string) *queueReads[Queue] {
	r.mu.Lock()
	defer r.mu.Unlock()
	reads := r.byKey[key]
	if reads == nil {
		reads = &queueReads[Queue]{batcher: NewBatcher(math.MaxInt, readsPerQueue, r.readOnce)}
		r.byKey[key] = reads
	}
	reads.callers++
	return reads
}

func (r *QueueReader[Queue]) leave(key string, reads *queueReads[Queue]) {
	r.mu.Lock()
	defer r.mu.Unlock()
	reads.callers--
	if reads.callers == 0 {
		delete(r.byKey, key)
	}
}

// readOnce answers a batch, whose keys are all the same.
func (r *QueueReader[Queue]) readOnce(ctx context.Context, keys []string) ([]Queue, error) {
	q, err := r.read(ctx, keys[0])
	return slices.Repeat([]Queue{q}, len(keys)), err
}
