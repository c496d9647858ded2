package reclaim

import (
	"context"
	"log/slog"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"

	"example.com/redlock"
	"example.com/redlock/contrib/goredis"
	"example.com/redlock/internal/testutil/leftover"
	"example.com/redlock/test/internal/fixture"
)

// go-redis's own dialer would wait for the nameserver at every reconnect. The test is not parallel, because it
// replaces the resolver of the process.
func TestAGoRedisClientReclaimsWhileDNSIsDown(t *testing.T) {
	var down atomic.Bool
	fixture.ServeNames(t, func(string) netip.Addr {
		if down.Load() {
			<-t.Context().Done()
		}
		return netip.MustParseAddr("127.0.0.1")
	})
	rs := fixture.StartRedis(t, 1)
	client := redis.NewClient(&redis.Options{Addr: strings.Replace(rs.Servers[0].Addr(), "127.0.0.1", "redis.test", 1)})
	defer client.Close()
	holder, err := goredis.New(&redlock.Options{BestEffort: true, TTL: longTTL, Logger: slog.New(slog.DiscardHandler)}, client)
	fixture.Must(t, err)
	defer leftover.Close(context.Background(), holder)
	lease := acquire(t, holder, job, redlock.AcquireOptions{})

	down.Store(true)
	(&site{rs, t, holder}).restartAndReclaim()
	fixture.Must(t, extend(t, lease))
}
