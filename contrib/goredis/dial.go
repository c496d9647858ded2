package goredis

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
)

var errPlainText = errors.New("goredis: TLSConfig is set, but the Dialer's connection does not use TLS: " +
	"return a *tls.Conn from the Dialer, or leave TLSConfig nil")

type dialer func(ctx context.Context, network, address string) (net.Conn, error)

// checked returns d as package redisnode needs it. Where TLS is wanted, no password goes over
// a connection without.
func (d dialer) checked(wantTLS bool) dialer {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		dial := func(ctx context.Context) (net.Conn, error) { return d(ctx, network, address) }
		conn, err := untilDone(ctx, dial, hangUp)
		if conn == nil || err != nil {
			return nil, err
		}
		_, secure := conn.(interface{ ConnectionState() tls.ConnectionState })
		if wantTLS && !secure {
			hangUp(conn)
			return nil, errPlainText
		}
		return conn, nil
	}
}

func hangUp(conn net.Conn) {
	if conn != nil {
		_ = conn.Close()
	}
}
