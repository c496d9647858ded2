package driver

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

// Queued reports that the request with this context has started to wait behind other requests from this
// process. The store must call leave when the wait is over. As long as the server answers other requests,
// the wait does not count against the request's timeout. Only report a wait for requests that end in
// bounded time, and not, for example, a wait for a login.
//
// A [Batcher] reports its own queue. The context that it passes to send represents all requests in the
// batch.
func Queued(ctx context.Context) (leave func()) {
	timeouts := timeoutsOf(ctx)
	for _, t := range timeouts {
		t.enterQueue()
	}
	return sync.OnceFunc(func() {
		for _, t := range timeouts {
			t.leaveQueue()
		}
	})
}

// timeoutsKey is the context key of the storeTimeouts that bound a request.
type timeoutsKey struct{}

func timeoutsOf(ctx context.Context) []*storeTimeout {
	timeouts, _ := ctx.Value(timeoutsKey{}).([]*storeTimeout)
	return timeouts
}

// errTimedOut is the cause with which a storeTimeout ends by itself.
var errTimedOut = errors.New("the request to the store timed out")

// storeTimeout is a context that limits the time which the store gets for a call. Time in our own
// queues is excused up to the store's latest answer: see lastProgress. So a call outlasts any queue that
// moves, and yet learns of a silent store as soon as a call that is not queued.
type storeTimeout struct {
	parent context.Context
	// ended ends with parent, or with the cause errTimedOut.
	ended  context.Context
	end    context.CancelCauseFunc
	health *health
	start  time.Time
	limit  time.Duration

	mu    sync.Mutex // guards the fields below, and is locked before health.mu
	timer *time.Timer
	// waits are the periods in which the call was queued. The last is open while queued > 0.
	waits  []period
	queued int
}

// period is a stretch of time. Its end is zero while it lasts.
type period struct{ start, end time.Time }

// withTimeout returns a context that ends with ctx, or when the store has had limit. The caller must stop it.
func (h *health) withTimeout(ctx context.Context, limit time.Duration) *storeTimeout {
	t := &storeTimeout{parent: ctx, health: h, start: time.Now(), limit: limit}
	if outer, ok := ctx.(*storeTimeout); ok {
		ctx = outer.ended // passes errTimedOut on
	}
	t.ended, t.end = context.WithCancelCause(ctx)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.timer = time.AfterFunc(limit, t.onTimer)
	return t
}

// callWithTimeout calls request under a storeTimeout.
func (h *health) callWithTimeout(ctx context.Context, limit time.Duration, request requestFunc) error {
	t := h.withTimeout(ctx, limit)
	defer t.stop()
	return t.blame(request(t))
}

// blame returns err, the result of a call under t. It returns errQueueTimeout instead if the caller
// has given up after spending most of its time in our queues.
func (t *storeTimeout) blame(err error) error {
	callerGaveUp := isTimeout(err) && t.Err() != nil && !timedOut(t)
	if callerGaveUp && t.mostlyQueued() {
		return errQueueTimeout
	}
	return err
}

// mostlyQueued reports whether the call has spent most of its time so far in queues that were moving.
func (t *storeTimeout) mostlyQueued() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.excusedLocked() > time.Since(t.start)/2
}

// timedOut reports whether ctx is a storeTimeout that has ended because the store did not answer.
func timedOut(ctx context.Context) bool {
	t, ok := ctx.(*storeTimeout)
	return ok && context.Cause(t.ended) == errTimedOut
}

// callerDeadline returns the deadline of ctx that no wait in a queue moves, or zero if there is none.
func callerDeadline(ctx context.Context) time.Time {
	if t, ok := ctx.(*storeTimeout); ok {
		return callerDeadline(t.parent)
	}
	deadline, _ := ctx.Deadline()
	return deadline
}

func (t *storeTimeout) stop() {
	t.end(nil)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.timer.Stop()
}

func (t *storeTimeout) onTimer() {
	left := time.Until(t.due())
	if left <= 0 {
		t.end(errTimedOut)
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ended.Err() == nil {
		t.timer.Reset(left)
	}
}

// due returns when the store's time is over, unless more of it is excused.
func (t *storeTimeout) due() time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.start.Add(t.limit).Add(t.excusedLocked())
}

// excusedLocked returns how long the call was queued before the store's latest answer.
func (t *storeTimeout) excusedLocked() (excused time.Duration) {
	answered := t.health.lastProgress(t.start)
	for _, w := range t.waits {
		if w.end.IsZero() || w.end.After(answered) {
			w.end = answered
		}
		excused += max(w.end.Sub(w.start), 0)
	}
	return excused
}

func (t *storeTimeout) enterQueue() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.queued++
	if t.queued == 1 {
		t.waits = append(t.waits, period{start: time.Now()})
	}
}

func (t *storeTimeout) leaveQueue() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.queued--
	if t.queued == 0 {
		t.waits[len(t.waits)-1].end = time.Now()
	}
}

// Deadline is for a store that passes it on to a socket. Unlike other deadlines, it moves with a wait in a queue.
func (t *storeTimeout) Deadline() (time.Time, bool) {
	due := t.due()
	if outer, ok := t.parent.Deadline(); ok && outer.Before(due) {
		return outer, true
	}
	return due, true
}

func (t *storeTimeout) Done() <-chan struct{} { return t.ended.Done() }

func (t *storeTimeout) Err() error {
	err := t.ended.Err()
	if err != nil && timedOut(t) {
		return context.DeadlineExceeded
	}
	return err
}

// Value bypasses t.ended, or derived contexts would attach to it and report a timeout as context.Canceled.
func (t *storeTimeout) Value(key any) any {
	if key == (timeoutsKey{}) {
		return append(slices.Clip(timeoutsOf(t.parent)), t)
	}
	return t.parent.Value(key)
}

// AfterFunc lets package context derive from t without a goroutine.
func (t *storeTimeout) AfterFunc(f func()) (stop func() bool) { return context.AfterFunc(t.ended, f) }
