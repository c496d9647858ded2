package etcd

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"

	"example.com/redlock/driver"
)

// dialFunc returns a connection to a member, and sends nothing. If it can, it makes the connection call
// onRead whenever bytes arrive, so that a long answer is not mistaken for silence.
type dialFunc func(addr string, onRead func()) (*grpc.ClientConn, error)

// newDialFunc dials with gRPC directly, because clientv3.New would log in immediately.
func newDialFunc(c driver.Config) dialFunc {
	var dialer driver.Dialer
	return func(addr string, onRead func()) (*grpc.ClientConn, error) {
		transport := insecure.NewCredentials()
		if c.TLS != nil {
			transport = credentials.NewTLS(driver.TLSFor(addr, c.TLS))
		}
		const window = 1 << 20 // a fixed flow-control window saves a ping for each answer
		options := []grpc.DialOption{
			grpc.WithTransportCredentials(observedTransport{transport, onRead}),
			grpc.WithStaticStreamWindowSize(window), grpc.WithStaticConnWindowSize(window),
			grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}),
			grpc.WithConnectParams(grpc.ConnectParams{
				Backoff:           backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: 500 * time.Millisecond},
				MinConnectTimeout: 5 * time.Second,
			}),
		}
		if !needsProxy(addr) { // gRPC ignores HTTPS_PROXY if it is given a dialer
			options = append(options, grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
				return dialer.DialContext(ctx, "tcp", addr)
			}))
		}
		return grpc.NewClient("passthrough:///"+url.PathEscape(addr), options...)
	}
}

// needsProxy reads the environment in the same way as gRPC, which also reports a bad setting.
func needsProxy(addr string) bool {
	proxy, err := http.ProxyFromEnvironment(&http.Request{URL: &url.URL{Scheme: "https", Host: addr}})
	return proxy != nil || err != nil
}

// observedTransport makes each connection an observedConn. If the dialer did that, gRPC could not set
// the options of the socket.
type observedTransport struct {
	credentials.TransportCredentials
	onRead func()
}

func (t observedTransport) ClientHandshake(ctx context.Context, authority string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return t.TransportCredentials.ClientHandshake(ctx, authority, observedConn{conn, t.onRead})
}

func (t observedTransport) Clone() credentials.TransportCredentials {
	return observedTransport{t.TransportCredentials.Clone(), t.onRead}
}

// observedConn calls onRead whenever bytes arrive.
type observedConn struct {
	net.Conn
	onRead func()
}

func (c observedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.onRead()
	}
	return n, err
}
