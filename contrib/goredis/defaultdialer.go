package goredis

import (
	"context"
	"net"
	"reflect"
	"runtime"
	"strings"
	"sync/atomic"

	"github.com/redis/go-redis/v9"

	"example.com/redlock/internal/shared/netdial"
)

// serverDialer returns how to reach the server of a client, or nil for the way of package redisnode.
//
// It avoids go-redis's default dialer, which looks the name up for every connection. While DNS is down, a holder
// would then miss its second for reclaiming a lease after a restart, and another client could take the lock.
func serverDialer(o *redis.Options) dialer {
	// The dialer gets the address as the application wrote it, not as the node is named.
	theirs := func(ctx context.Context, _, _ string) (net.Conn, error) { return o.Dialer(ctx, o.Network, o.Addr) }
	switch {
	case o.Network != "tcp" || !isDefault(o.Dialer):
		return theirs
	case o.TLSConfig != nil:
		return nil
	}
	// The dialer may stem from other options that have TLS. Only its first connection shows that.
	var isPlain atomic.Bool
	var ours netdial.Dialer
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if !isPlain.Load() {
			conn, err := theirs(ctx, network, address)
			if _, plain := conn.(*net.TCPConn); !plain {
				return conn, err
			}
			hangUp(conn) // ours must learn the name's addresses while the nameserver works
			isPlain.Store(true)
		}
		return ours.DialContext(ctx, o.Network, o.Addr)
	}
}

// isDefault reports whether d is go-redis's own dialer. Only the function's name shows that, and its
// middle depends on inlining. If a later go-redis renames it, d is used like a dialer of the application's.
func isDefault(d dialer) bool {
	name := runtime.FuncForPC(reflect.ValueOf(d).Pointer()).Name()
	return strings.HasPrefix(name, "github.com/redis/go-redis/v9.") && strings.Contains(name, ".NewDialer.")
}
