package httpgate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"sync"
	"time"
)

// spoolAfter is how long a request waits at the gate before its body is read. It lets most requests in untouched.
const spoolAfter = 100 * time.Millisecond

var errNoRoom = errors.New("httpgate: the upload cannot be buffered while it waits for its turn")

// spools is shared by all gates in the process, because they share its disk.
var spools = quota{each: 256 << 20, total: 1 << 30}

// quota limits the bytes that waiting requests buffer.
type quota struct {
	each, total int64

	mu   sync.Mutex // guards used
	used int64
}

// reserve makes room for n more bytes of a request that already has some.
func (q *quota) reserve(has, n int64) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case has+n > q.each:
		return fmt.Errorf("it exceeds %d bytes", q.each)
	case q.used+n > q.total:
		return fmt.Errorf("all waiting uploads together exceed %d bytes", q.total)
	}
	q.used += n
	return nil
}

func (q *quota) release(n int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.used -= n
}

// spool buffers the body of an HTTP/2 request that waits at the gate. The requests of a connection share one flow-control
// window, so an unread body would keep the admitted request from receiving its own, and neither could finish.
type spool struct {
	body  io.ReadCloser
	quota *quota
	timer *time.Timer // starts fill; nil if fill never runs
	// waiting is the request's context, which giveUp ends if the body cannot be buffered.
	waiting context.Context
	giveUp  context.CancelFunc

	mu       sync.Mutex // guards this group, which is final once stopped is set
	stopped  bool
	head     []byte   // the first bytes, so that small requests need no file
	file     *os.File // the bytes after head, or nil
	unlinked bool     // the file has no name any more
	size     int64    // of head and file, as reserved in quota
	failure  error    // why the body could not be buffered

	done chan struct{} // closed when fill no longer reads body, and the fields below are final
	tail []byte        // from the read that was in progress when the wait ended
	err  error         // with which body has ended, or nil
}

// startSpool buffers r's body until stop is called. The caller must call discard when the request is over.
func startSpool(r *http.Request, q *quota) *spool {
	s := &spool{body: r.Body, quota: q, done: make(chan struct{})}
	s.waiting, s.giveUp = context.WithCancel(r.Context())
	if r.ProtoMajor >= 2 && r.Body != nil && r.ContentLength != 0 { // on HTTP/1, an unread body blocks no other request
		s.timer = time.AfterFunc(spoolAfter, s.fill)
	}
	return s
}

func (s *spool) fill() {
	defer close(s.done)
	defer func() {
		if p := recover(); p != nil { // net/http recovers only in the handler's goroutine
			s.err = fmt.Errorf("httpgate: panic while reading the request's body: %v", p)
		}
	}()
	buf := make([]byte, chunkSize)
	for more := true; more && s.err == nil; {
		var n int
		n, s.err = s.body.Read(buf)
		more = s.add(buf[:n])
	}
}

// add keeps p, and reports whether to continue.
func (s *spool) add(p []byte) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		s.tail = p
		return false
	}
	if err := s.store(p); err != nil {
		s.failure = fmt.Errorf("%w: %w", errNoRoom, err)
		s.giveUp()
	}
	return s.failure == nil
}

func (s *spool) store(p []byte) (err error) {
	if err := s.quota.reserve(s.size, int64(len(p))); err != nil {
		return err
	}
	if s.size += int64(len(p)); s.size <= chunkSize {
		s.head = append(s.head, p...)
		return nil
	}
	if s.file == nil {
		if s.file, err = os.CreateTemp("", "httpgate-"); err != nil {
			return err
		}
		s.unlinked = os.Remove(s.file.Name()) == nil // so that a crash leaves nothing; this fails on Windows
	}
	_, err = s.file.Write(p)
	return err
}

// stop returns the whole body, or an error if some of it could not be buffered. It does not wait for a read in progress,
// because the client may have frozen, or may want a response to what it has sent.
func (s *spool) stop() (io.ReadCloser, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = true
	if s.timer == nil || s.timer.Stop() {
		s.timer = nil
		return s.body, nil
	}
	if s.failure != nil {
		return http.NoBody, s.failure
	}
	parts := []io.Reader{bytes.NewReader(s.head)}
	if s.file != nil {
		parts = append(parts, io.NewSectionReader(s.file, 0, s.size-int64(len(s.head))))
	}
	return struct {
		io.Reader
		io.Closer
	}{io.MultiReader(append(parts, unspooled{s})...), s.body}, nil
}

// unspooled reads the part of the body that had not been buffered when the wait ended.
type unspooled struct{ *spool }

func (s unspooled) Read(p []byte) (int, error) {
	<-s.done
	switch {
	case len(s.tail) > 0:
		n := copy(p, s.tail)
		s.tail = s.tail[n:]
		return n, nil
	case s.err != nil:
		return 0, s.err
	}
	return s.body.Read(p)
}

// discard frees the buffers, and ends a read in progress. If middleware hides the deadline, that read ends when
// the server closes the stream. Waiting for it could then withhold the response from a client that sends nothing more.
func (s *spool) discard(w http.ResponseWriter) {
	s.giveUp()
	if _, _ = s.stop(); s.timer == nil { // stop has not been called if the Store has panicked
		return
	}
	if s.file != nil {
		_ = s.file.Close() // the data is no longer needed
		if !s.unlinked {
			_ = os.Remove(s.file.Name())
		}
	}
	s.quota.release(s.size)
	if !isClosed(s.done) && http.NewResponseController(w).SetReadDeadline(longAgo) == nil {
		<-s.done
	}
}
