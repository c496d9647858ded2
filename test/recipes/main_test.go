//go:build unix

// Package recipes tests on real servers what docs/recipes.md says of package once, of handles and of two modes in one
// service.
package recipes

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/etcd"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testutil/leftover"
	"example.com/redlock/postgres"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/zookeeper"
)

func TestMain(m *testing.M) { fixture.Main(m, 4) }

// store is one real server, and the way to open a Locker on it.
type store struct {
	start   func(t *testing.T) (addr string)
	open    func(ctx context.Context, addr string, o *redlock.Options) (*redlock.Locker, error)
	options redlock.Options
}

func startRedis(t *testing.T) string { return fixture.StartRedis(t, 1).Servers[0].Addr() }

func openRedis(ctx context.Context, addr string, o *redlock.Options) (*redlock.Locker, error) {
	o.Cluster = "recipes" // each Locker has a proxy of its own
	return redlock.Open(ctx, []string{addr}, o)
}

var stores = map[string]store{
	"Redis":       {start: startRedis, open: openRedis},
	"best effort": {start: startRedis, open: openRedis, options: redlock.Options{BestEffort: true}},
	"plain keys":  {start: startRedis, open: openRedis, options: redlock.Options{PlainKeys: true}},
	"twemproxy": {
		start:   func(t *testing.T) string { return fixture.StartTwemproxy(t, nil, startRedis(t)) },
		open:    openRedis,
		options: redlock.Options{BestEffort: true},
	},
	"PostgreSQL": {
		start: func(t *testing.T) string { return fixture.StartPostgres(t).Nodes[0].Addr() },
		open: func(ctx context.Context, addr string, o *redlock.Options) (*redlock.Locker, error) {
			return postgres.Open(ctx, "postgres://test@"+addr+"/postgres", o)
		},
	},
	"etcd": {
		start: func(t *testing.T) string { return fixture.StartEtcd(t, 1).Nodes[0].Addr() },
		open: func(ctx context.Context, addr string, o *redlock.Options) (*redlock.Locker, error) {
			return etcd.Open(ctx, "etcd://"+addr, o)
		},
	},
	"ZooKeeper": {
		start: func(t *testing.T) string { return fixture.StartZooKeeper(t, 1).Nodes[0].Addr() },
		open: func(ctx context.Context, addr string, o *redlock.Options) (*redlock.Locker, error) {
			return zookeeper.Open(ctx, "zk://"+addr, o)
		},
	},
}

// connectFunc returns a new Locker, and the proxy through which it reaches the server.
type connectFunc func() (*redlock.Locker, *faultproxy.Proxy)

func onEachStore(t *testing.T, test func(t *testing.T, connect connectFunc)) {
	for name, s := range stores {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			addr, initialised := s.start(t), s.options.BestEffort
			test(t, func() (*redlock.Locker, *faultproxy.Proxy) {
				proxy, o := fixture.Proxy(t, addr), s.options
				o.Logger = slog.New(slog.DiscardHandler)
				o.NodeTimeout = 2500 * time.Millisecond // Extend asks only once, and the machine may be busy
				lk, err := s.open(t.Context(), proxy.Addr(), &o)
				fixture.Must(t, err)
				t.Cleanup(func() { _ = leftover.Close(context.Background(), lk) }) // it may have been cut off
				if !initialised {
					_, err = lk.Init(t.Context(), &redlock.InitOptions{Force: true})
					fixture.Must(t, err)
					initialised = true
				}
				return lk, proxy
			})
		})
	}
}
