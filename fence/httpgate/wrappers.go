package httpgate

import (
	"io"
	"math"
	"net/http"
	"reflect"
	"strings"
	"sync/atomic"
)

// chunkSize limits how many bytes each read or write has to copy.
const chunkSize = 64 << 10

// heldBack is how much of an HTTP/1 response net/http buffers before it sends the header.
const heldBack = 2048

var maxBytesReader = reflect.TypeOf(http.MaxBytesReader(nil, nil, 0))

// wrap returns the handler's writer, and makes r read from body. The reads and writes go through t.
func (t *transfer) wrap(w http.ResponseWriter, r *http.Request, body io.ReadCloser) *responseWriter {
	wrapped := &responseWriter{inner: w, transfer: t, limit: responseCountdown()}
	if r.Body == nil || r.Body == http.NoBody {
		return wrapped
	}
	upload, limited := &requestBody{inner: body, transfer: t, limit: uploadCountdown()}, reflect.TypeOf(r.Body) == maxBytesReader
	r.Body = upload
	if limited { // ParseForm applies its own limit to any other type
		r.Body = http.MaxBytesReader(nil, upload, math.MaxInt64)
	}
	if r.ProtoMajor == 1 {
		wrapped.upload = upload
	}
	return wrapped
}

type requestBody struct {
	inner    io.ReadCloser
	transfer *transfer
	limit    countdown
	buf      []byte      // belongs to the latest read, even after a cut
	partial  atomic.Bool // some of the body has been read, but not its end
}

func (b *requestBody) Read(p []byte) (int, error) {
	size := min(len(p), chunkSize)
	if len(b.buf) < size {
		b.buf = make([]byte, size)
	}
	buf := b.buf[:size]
	n, err := b.transfer.run(b.limit, func() (int, error) { return b.inner.Read(buf) })
	b.partial.Store(err == nil)
	return copy(p, buf[:n]), err
}

// Close can block too, because it reads the rest of the body.
func (b *requestBody) Close() error {
	_, err := b.transfer.run(b.limit, func() (int, error) { return 0, b.inner.Close() })
	return err
}

// responseWriter also has the optional methods of net/http's own writers, because handlers find them with type assertions.
type responseWriter struct {
	inner     http.ResponseWriter
	transfer  *transfer
	limit     countdown
	buf       []byte       // belongs to the latest write, even after a cut
	upload    *requestBody // the body of an HTTP/1 request, while the server might wait for the rest of it; otherwise nil
	size      int64        // of the response's body so far
	endHijack func()       // nil unless the connection was hijacked
}

func (w *responseWriter) Unwrap() http.ResponseWriter { return w.inner }

func (w *responseWriter) Header() http.Header {
	if w.transfer.wasCut() {
		return make(http.Header) // a write that was left behind may be using the real one
	}
	return w.inner.Header()
}

func (w *responseWriter) WriteHeader(status int) {
	if !w.transfer.wasCut() {
		w.inner.WriteHeader(status)
	}
}

// beforeSending keeps the server from waiting for the rest of an upload that the handler has abandoned, as it otherwise does
// before it sends the header. It must not be called earlier, because until then the handler may continue to read.
//
// The handler's MaxBytesReader has this effect only on net/http's own writer, so the gate exceeds a limit there in its place.
// The header Connection: close would be ignored after WriteHeader.
func (w *responseWriter) beforeSending() {
	if w.upload != nil && w.upload.partial.Load() {
		_, _ = http.MaxBytesReader(w.inner, io.NopCloser(strings.NewReader("x")), 0).Read(make([]byte, 1))
	}
	w.upload = nil
}

func (w *responseWriter) EnableFullDuplex() error {
	err := http.NewResponseController(w.inner).EnableFullDuplex()
	if err == nil {
		w.upload = nil
	}
	return err
}

func (w *responseWriter) Write(p []byte) (written int, err error) {
	if w.transfer.wasCut() {
		return 0, errCut
	}
	if w.size += int64(len(p)); w.size > heldBack {
		w.beforeSending()
	}
	for {
		chunk := append(w.buf[:0], p[written:min(len(p), written+chunkSize)]...)
		w.buf = chunk
		n, err := w.transfer.run(w.limit, func() (int, error) { return w.inner.Write(chunk) })
		if written += n; err != nil || written == len(p) {
			return written, err
		}
		if n < len(chunk) {
			return written, io.ErrShortWrite
		}
	}
}

func (w *responseWriter) WriteString(s string) (int, error) { return w.Write([]byte(s)) }

func (w *responseWriter) ReadFrom(r io.Reader) (int64, error) {
	return io.Copy(struct{ io.Writer }{w}, r) // the struct hides this method from Copy
}

func (w *responseWriter) Flush() { _ = w.FlushError() }

func (w *responseWriter) FlushError() error {
	if w.transfer.wasCut() {
		return errCut
	}
	w.beforeSending()
	_, err := w.transfer.run(w.limit, func() (int, error) { return 0, http.NewResponseController(w.inner).Flush() })
	return err
}

func (w *responseWriter) Push(target string, o *http.PushOptions) error {
	pusher, ok := w.inner.(http.Pusher)
	if !ok {
		return http.ErrNotSupported
	}
	_, err := w.transfer.run(w.limit, func() (int, error) { return 0, pusher.Push(target, o) })
	return err
}

// CloseNotify is deprecated in net/http, but some routers assume it.
func (w *responseWriter) CloseNotify() <-chan bool {
	if notifier, ok := w.inner.(interface{ CloseNotify() <-chan bool }); ok {
		return notifier.CloseNotify()
	}
	return nil
}
