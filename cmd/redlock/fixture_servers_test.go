//go:build linux

package main

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"example.com/redlock/internal/testkit/etcdserver"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testkit/pgserver"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testkit/zkserver"
	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/internal/testutil/need"
)

// server is a server of any store, or a set of them.
type server interface{ Stop() error }

// The shared servers are for tests that do not harm them. Each starts when a test first asks for it.
var (
	sharedRedis = sync.OnceValues(startSharedRedis)

	sharedPostgres = sync.OnceValues(func() (*pgserver.Server, error) {
		return share(pgserver.Start(context.Background(), "--max_connections=300"))
	})
	sharedEtcd = sync.OnceValues(func() (*etcdserver.Cluster, error) {
		return share(etcdserver.Start(context.Background(), 1))
	})
	sharedZooKeeper = sync.OnceValues(func() (*zkserver.Cluster, error) {
		return share(zkserver.Start(context.Background(), 1))
	})
)

// shared lists the shared servers that have started.
var shared struct {
	mu      sync.Mutex // guards servers
	servers []server
}

// share has stopSharedServers stop s, unless it has failed to start.
func share[S server](s S, err error) (S, error) {
	if err != nil {
		return s, fmt.Errorf("%w (`make test` installs the servers)", err)
	}
	shared.mu.Lock()
	defer shared.mu.Unlock()
	shared.servers = append(shared.servers, s)
	return s, nil
}

func stopSharedServers() {
	shared.mu.Lock()
	defer shared.mu.Unlock()
	for _, s := range shared.servers {
		_ = s.Stop()
	}
}

func startSharedRedis() (urls []string, err error) {
	for range 5 {
		s, err := share(redisserver.Start(context.Background(), redisserver.Options{}))
		if err != nil {
			return nil, err
		}
		urls = append(urls, s.URL())
	}
	declare := exec.Command(binary, "init", "--force", "--nodes", strings.Join(urls, ","))
	declare.Env = []string{"REDLOCK_NODE_TIMEOUT=2s", cliproc.ExitAtOnce}
	if out, err := declare.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("init: %w\n%s", err, out)
	}
	return urls, nil
}

// sharedNodes returns the URLs of five Redis servers that have been initialised.
func sharedNodes(t *testing.T) []string {
	t.Helper()
	need.Installed(t, need.Redis)
	urls, err := sharedRedis()
	must(t, err)
	return urls
}

// startRedis starts servers that no other test uses.
func startRedis(t *testing.T, n int, args ...string) []*redisserver.Server {
	t.Helper()
	need.Installed(t, need.Redis)
	return redisserver.StartN(t, n, args...)
}

// ownServers is startRedis for a test that needs only the URLs.
func ownServers(t *testing.T, n int) []string { return urlsOf(startRedis(t, n)) }

func urlsOf(servers []*redisserver.Server) (urls []string) {
	for _, s := range servers {
		urls = append(urls, s.URL())
	}
	return urls
}

func stopAtEnd(t *testing.T, s server, started error) {
	t.Helper()
	must(t, started)
	t.Cleanup(func() { s.Stop() })
}

func startProxy(t *testing.T, addr string) *faultproxy.Proxy {
	t.Helper()
	proxy, err := faultproxy.Start(addr)
	must(t, err)
	t.Cleanup(func() { proxy.Close() })
	return proxy
}
