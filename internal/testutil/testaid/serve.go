package testaid

import (
	"io"
	"net"
	"testing"
)

// Serve starts a server that calls talk for each connection, and returns its address.
func Serve(t testing.TB, talk func(net.Conn)) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				talk(conn)
			}()
		}
	}()
	return l.Addr().String()
}

// ServeText starts a server that waits for the client's first byte, answers with text, and then ends the stream
// without a reset.
func ServeText(t testing.TB, text string) string {
	t.Helper()
	return Serve(t, func(conn net.Conn) {
		_, _ = conn.Read(make([]byte, 1))
		_, _ = io.WriteString(conn, text)
		_ = conn.(*net.TCPConn).CloseWrite()
		_, _ = io.Copy(io.Discard, conn)
	})
}

// ServeReset starts a server that waits for the client's first byte, and then resets the connection.
func ServeReset(t testing.TB) string {
	t.Helper()
	return Serve(t, func(conn net.Conn) {
		_, _ = conn.Read(make([]byte, 1))
		_ = conn.(*net.TCPConn).SetLinger(0)
	})
}
