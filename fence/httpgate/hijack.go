package httpgate

import (
	"bufio"
	"net"
	"net/http"
	"sync"
	"time"
)

// hijackedConn is a connection that the handler has taken over. Its request stays in the gate until the application closes
// it, because only that shows that the application has finished with what it has read.
type hijackedConn struct {
	net.Conn
	closed     chan struct{} // closed by markClosed
	markClosed func()
}

func (c *hijackedConn) Close() error {
	defer c.markClosed()
	return c.Conn.Close()
}

func (w *responseWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	if w.transfer.wasCut() {
		return nil, nil, errCut
	}
	conn, buffered, err := http.NewResponseController(w.inner).Hijack()
	if err != nil {
		return nil, nil, err
	}
	c := &hijackedConn{Conn: conn, closed: make(chan struct{})}
	c.markClosed = sync.OnceFunc(func() { close(c.closed) })
	w.hijacked = c
	go c.watch(w.transfer)
	return c, buffered, nil
}

// watch makes reads and writes fail once a newer holder has waited for the grace period.
func (c *hijackedConn) watch(t *transfer) {
	select {
	case <-c.closed:
		return
	case <-t.superseded:
	}
	select {
	case <-c.closed:
	case <-time.After(grace):
		_ = t.cutOff()
		_ = c.SetDeadline(longAgo) // closing a TLS connection can wait for a frozen client
		_ = c.Conn.Close()
	}
}

// serve calls the handler, and waits until a connection that it has hijacked is closed.
func (w *responseWriter) serve(h http.Handler, r *http.Request) {
	defer func() {
		if w.hijacked != nil && !isClosed(w.hijacked.closed) { // the handler has panicked
			_ = w.hijacked.Close()
		}
	}()
	h.ServeHTTP(w, r)
	if w.hijacked != nil {
		<-w.hijacked.closed
	}
}
