package httpgate

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"
)

// grace is how long an upload or a download may continue after a newer token has arrived.
const grace = 5 * time.Second

var errCut = errors.New("httpgate: the transfer was ended, because a newer holder has waited for 5 seconds")

// transfer runs a request's reads and writes, so that its handler can return although the client has frozen.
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

// countdown returns a channel that is closed when the grace period after its first call has passed. The upload and the
// response each have their own, so that a slow handler can still report what it has done.
type countdown func() <-chan struct{}

func newCountdown() countdown {
	return sync.OnceValue(func() <-chan struct{} {
		expired := make(chan struct{})
		time.AfterFunc(grace, func() { close(expired) })
		return expired
	})
}

// run returns the result of op, or errCut if the request is superseded and limit expires first. In that case op may still be
// running, so it must not use the handler's buffers.
func (t *transfer) run(limit countdown, op func() (int, error)) (int, error) {
	if isClosed(t.superseded) && isClosed(limit()) {
		return 0, t.cutOff()
	}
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
	select {
	case <-done:
	case <-t.superseded:
		select {
		case <-done:
		case <-limit():
			return 0, t.cutOff()
		}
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
	control, past := http.NewResponseController(w), time.Unix(1, 0)
	_ = control.SetReadDeadline(past)
	_ = control.SetWriteDeadline(past)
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
