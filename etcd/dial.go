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
)

// dial returns a connection to a member, and sends nothing. The connection passes its unary requests through intercept.
// It calls onRead whenever bytes arrive, unless the target's options replace the transport.
//
// It uses gRPC directly, because the connections of clientv3 log in, retry and log on their own.
func (c *cluster) dial(m *member, intercept grpc.UnaryClientInterceptor, onRead func()) (*grpc.ClientConn, error) {
	transport := insecure.NewCredentials()
	if m.tls != nil {
		transport = credentials.NewTLS(m.tls)
	}
	const window = 1 << 20 // a fixed flow-control window saves a ping for each answer
	options := []grpc.DialOption{
		grpc.WithChainUnaryInterceptor(intercept),
		grpc.WithTransportCredentials(observedTransport{transport, onRead}),
		grpc.WithStaticStreamWindowSize(window), grpc.WithStaticConnWindowSize(window),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: baseBackoff, Multiplier: 1 + backoffGrowth, Jitter: backoffJitter, MaxDelay: maxBackoff},
			MinConnectTimeout: 5 * time.Second,
		}),
	}
	if m.isDirect() { // gRPC ignores HTTPS_PROXY if it is given a dialer
		options = append(options, grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			if err := m.dials.await(ctx); err != nil {
				return nil, err
			}
			return c.dialer.DialContext(ctx, "tcp", m.dialAddr)
		}))
	}
	return grpc.NewClient("passthrough:///"+url.PathEscape(m.dialAddr), append(options, c.dialOptions...)...)
}

// isDirect reports whether the member is reached by TCP, without a proxy. It reads the environment in the same way as
// gRPC, which also reports a bad setting.
func (e endpoint) isDirect() bool {
	proxy, err := http.ProxyFromEnvironment(&http.Request{URL: &url.URL{Scheme: "https", Host: e.dialAddr}})
	return !e.unix && proxy == nil && err == nil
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
