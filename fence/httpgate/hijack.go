package httpgate

import (
	"bufio"
	"net"
	"net/http"
)

// Hijack hands over the connection for as long as the request is inside the gate. The application's Close cannot end
// the turn instead, because it may come from any goroutine, or never.
func (w *responseWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	if w.transfer.wasCut() {
		return nil, nil, errCut
	}
	conn, buffered, err := http.NewResponseController(w.inner).Hijack()
	if err != nil {
		return nil, nil, err
	}
	returned := make(chan struct{})
	w.endHijack = func() {
		close(returned)
		disconnect(conn)
	}
	w.upload = nil // the server no longer reads it
	// A newer holder waits for this connection as long as it would for an upload.
	go func() {
		if !w.transfer.await(returned, uploadCountdown()) {
			_ = w.transfer.cutOff()
			disconnect(conn)
		}
	}()
	return conn, buffered, nil
}

// disconnect makes all reads and writes on conn fail, without waiting for its client.
func disconnect(conn net.Conn) {
	_ = conn.SetDeadline(longAgo)
	if tls, ok := conn.(interface{ NetConn() net.Conn }); ok {
		conn = tls.NetConn() // TLS would first send an alert, which can wait for a frozen client
	}
	_ = conn.Close() // the handler may have closed it
}

// serve calls the handler, and then closes a connection that it has hijacked.
func (w *responseWriter) serve(h http.Handler, r *http.Request) {
	defer func() {
		if w.endHijack != nil {
			w.endHijack()
		}
	}()
	h.ServeHTTP(w, r)
}
