package goredis

import (
	"context"
	"crypto/tls"
	"net"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/need"
)

func TestAHolderLeavesTheServerFromWhichItsAddressHasMoved(t *testing.T) {
	need.Installed(t, need.Redis)
	t.Parallel()
	files, config := secrets(t)
	dialers := map[string]func(ctx context.Context, network, address string) (net.Conn, error){
		"the default dialer": nil,
		"a custom dialer":    (&tls.Dialer{Config: config}).DialContext,
	}
	for name, dial := range dialers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			start := func() string {
				s := must(redisserver.Start(bounded(t), redisserver.Options{TLS: files, Args: []string{"--user", "app", "on", ">secret", "~*", "&*", "+@all"}}))
				t.Cleanup(func() { _ = s.Stop() })
				return s.Addr()
			}
			address, next := must(faultproxy.Start(start())), start()
			t.Cleanup(func() { _ = address.Close() })
			o := checked()
			o.MaxTTL, o.TTL, o.NodeTimeout = 3*time.Second, 3*time.Second, 0
			held := take(t, declared(t, lockerOf(t, o, &redis.Options{Addr: address.Addr(), Username: "app", Password: "secret", TLSConfig: config, Dialer: dial})))
			address.Retarget(next)
			await.True(t, patience, "the lease has ended", func() bool { return held.Context().Err() != nil })
			wantErr(t, context.Cause(held.Context()), redlock.ErrLost)
		})
	}
}
