package redisserver_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/internal/testutil/testaid"
)

func startSentinel(t *testing.T, o redisserver.SentinelOptions) (context.Context, *redisserver.Sentinel) {
	t.Helper()
	need.Installed(t, need.Redis)
	ctx := bounded(t)
	began := time.Now()
	s, err := redisserver.StartSentinel(ctx, o)
	succeed(t, err)
	t.Log("started in", time.Since(began))
	t.Cleanup(func() { succeed(t, s.Stop()) })
	return ctx, s
}

func TestSentinelsFailOverOnRequestAndRolesOutlastARestart(t *testing.T) {
	testaid.Nightly(t, "it waits for the timers of a failover")
	t.Parallel()
	ctx, s := startSentinel(t, redisserver.SentinelOptions{Password: "a b", SentinelPassword: "c&d", TLS: newTLS(t)})
	url := s.URL()
	if !strings.HasPrefix(url, "rediss+sentinel://:a%20b@"+s.Sentinels()[0].Addr()+",") ||
		!strings.HasSuffix(url, "/mymaster?sentinel_password=c%26d") {
		t.Errorf("the URL is %s", url)
	}
	old := s.Servers()[0]
	expect(t, old, "OK", "SET", "key", "x")
	succeed(t, s.Whole(ctx))
	master, err := s.Failover(ctx)
	succeed(t, err)
	if master == old {
		t.Fatal("the master is the old one")
	}
	expect(t, master, int64(2), "APPEND", "key", "y")
	succeed(t, s.Whole(ctx))

	succeed(t, s.Sentinels()[0].Restart(ctx))
	succeed(t, old.Restart(ctx))
	_, err = old.Do(ctx, "SET", "key", "z")
	if err == nil {
		t.Error("the old master is a master again")
	}
	succeed(t, s.Whole(ctx))
	expect(t, old, "xy", "GET", "key")
}

func TestAMasterThatIsCutOffServesItsClientsBesideItsSuccessor(t *testing.T) {
	testaid.Nightly(t, "it waits for the timers of a failover")
	t.Parallel()
	ctx, s := startSentinel(t, redisserver.SentinelOptions{DownAfter: 500 * time.Millisecond})
	old, err := s.Master(ctx)
	succeed(t, err)
	succeed(t, s.CutOff(ctx, old))
	do(t, old.Addr(), "SET", "key", "old")
	master, err := s.Successor(ctx, old)
	succeed(t, err)
	expect(t, master, "OK", "SET", "key", "new", "NX")
	do(t, old.Addr(), "APPEND", "key", "er")
	expect(t, old, "older", "GET", "key")

	succeed(t, s.Reconnect(ctx, old))
	succeed(t, s.Whole(ctx))
	expect(t, old, "new", "GET", "key")
}
