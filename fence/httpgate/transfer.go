package httpgate

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// grace is how long an upload or a download may continue after a newer token has arrived.
const grace = 5 * time.Second

// longAgo is a deadline that ends a read or a write at once.
var longAgo = time.Unix(1, 0)

var errCut = errors.New("httpgate: the transfer was ended, because a newer holder has waited for 5 seconds")

// transfer runs a request's reads and writes, so that its handler can return even if the client has frozen.
//
// Each operation has its own goroutine, which the handler can leave behind. Deadlines would not be enough. Middleware often
// hides them, and on HTTP/2 a write deadline takes effect only once the client accepts another frame.
type transfer struct {
	superseded chan struct{} // closed by supersede
	supersede  func()
	cancel     context.CancelCauseFunc // ends the handler's context
	running    sync.WaitGroup

	mu  sync.Mutex // guards cut, and orders running.Go before running.Wait
	cut bool       // no further operation starts
}

func newTransfer(cancel context.CancelCauseFunc) *transfer {
	t := &transfer{superseded: make(chan struct{}), cancel: cancel}
	t.supersede = sync.OnceFunc(func() { close(t.superseded) })
	return t
}

// countdown measures a grace period. It returns the time that is left for an operation, and a function to call afterwards.
type countdown func() (left time.Duration, stop func())

// uploadCountdown runs only while the handler waits for data, so that the handler's own work does not count.
func uploadCountdown() countdown {
	var waited atomic.Int64
	return func() (time.Duration, func()) {
		began := time.Now()
		return grace - time.Duration(waited.Load()), func() { waited.Add(int64(time.Since(began))) }
	}
}

// responseCountdown keeps running between writes, because buffers can accept a slow stream for hours after its client has
// frozen. It starts with the first write, so that a slow handler can still report what it has done.
func responseCountdown() countdown {
	deadline := sync.OnceValue(func() time.Time { return time.Now().Add(grace) })
	return func() (time.Duration, func()) { return time.Until(deadline()), func() {} }
}

// run returns the result of op, or errCut if the request is superseded and limit expires first. In that case op may still be
// running, so it must not use the handler's buffers.
func (t *transfer) run(limit countdown, op func() (int, error)) (int, error) {
	var result struct {
		n        int
		err      error
		panicked any
	}
	done := make(chan struct{})
	started := t.start(func() {
		defer close(done)
		defer func() { result.panicked = recover() }() // net/http recovers only in the handler's goroutine
		result.n, result.err = op()
	})
	if !started {
		return 0, errCut
	}
	if !t.await(done, limit) {
		return 0, t.cutOff()
	}
	if result.panicked != nil {
		panic(result.panicked)
	}
	return result.n, result.err
}

func (t *transfer) start(op func()) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.cut {
		t.running.Go(op)
	}
	return !t.cut
}

// await reports whether an operation is done in time.
func (t *transfer) await(done <-chan struct{}, limit countdown) bool {
	select {
	case <-done:
	case <-t.superseded:
	}
	if !isClosed(t.superseded) {
		return true
	}
	left, stop := limit()
	defer stop()
	select {
	case <-done:
		return left > 0
	case <-time.After(left):
		return false
	}
}

func (t *transfer) cutOff() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cut = true
	t.cancel(errCut)
	return errCut
}

func (t *transfer) wasCut() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.cut
}

// finish waits for the operations that the handler has left behind, because w must not be used once the server has it back.
// Where deadlines work, they end that wait at once. Otherwise it lasts until the client continues or disconnects.
func (t *transfer) finish(w http.ResponseWriter) {
	if !t.wasCut() {
		return
	}
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(longAgo)
	_ = control.SetWriteDeadline(longAgo)
	t.running.Wait()
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
