//go:build linux

package main

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"testing"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/certs"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/internal/testutil/leftover"
	"example.com/redlock/internal/testutil/need"
)

// testStore is a namespace on a store, and a route to the store's servers.
type testStore struct {
	// url is the value of REDLOCK_NODES, and addrs are the servers in it.
	url       string
	addrs     []string
	namespace string
	// cluster lets clients reach Redis nodes under other addresses.
	cluster string
}

var (
	otherStores = []string{"postgres", "etcd", "zk"}
	allStores   = append([]string{"redis"}, otherStores...)
)

// blankStore returns a new namespace on the shared servers of one of allStores.
func blankStore(t *testing.T, kind string) testStore {
	t.Helper()
	s := testStore{namespace: fmt.Sprint("test", lockNames.Add(1))}
	switch kind {
	case "redis":
		urls := sharedNodes(t)[:3]
		s.url, s.cluster = strings.Join(urls, ","), "c"
		s.addrs = strings.Split(strings.ReplaceAll(s.url, "redis://", ""), ",")
	case "postgres":
		need.Installed(t, need.Postgres)
		server, err := sharedPostgres()
		must(t, err)
		s.url, s.addrs = server.URL("postgres"), []string{server.Addr()}
	case "etcd":
		need.Installed(t, need.Etcd)
		cluster, err := sharedEtcd()
		must(t, err)
		s.url, s.addrs = cluster.URL(), cluster.Addrs()
	case "zk":
		need.Installed(t, need.ZooKeeper)
		ensemble, err := sharedZooKeeper()
		must(t, err)
		s.url, s.addrs = ensemble.URL(), ensemble.Addrs()
	}
	return s
}

// newStore is blankStore after redlock init.
func newStore(t *testing.T, kind string) testStore {
	t.Helper()
	s := blankStore(t, kind)
	runEnv(t, s.env(), "init", "--force").mustSucceed(t)
	return s
}

// addr is the address of the first server.
func (s testStore) addr() string { return s.addrs[0] }

// via is the same store with another address in place of each server's.
func (s testStore) via(addrs ...string) testStore {
	var pairs []string
	for i, addr := range addrs {
		pairs = append(pairs, s.addrs[i], addr)
	}
	s.url, s.addrs = strings.NewReplacer(pairs...).Replace(s.url), addrs
	return s
}

// behindProxies returns the same store by a route of its own, which can be cut.
func (s testStore) behindProxies(t *testing.T) (testStore, faultproxy.Network) {
	t.Helper()
	network, err := faultproxy.StartNetwork(s.addrs...)
	must(t, err)
	t.Cleanup(func() { network.Close() })
	return s.via(network.Addrs()...), network
}

// env leaves it to the store how long a request may take, except on Redis, whose default is too short for a busy machine.
func (s testStore) env() []string {
	timeout := "0"
	if strings.HasPrefix(s.url, "redis") {
		timeout = "2s"
	}
	return []string{
		"REDLOCK_NODES=" + s.url, "REDLOCK_NAMESPACE=" + cmp.Or(s.namespace, "redlock"), "REDLOCK_CLUSTER=" + s.cluster,
		"REDLOCK_NODE_TIMEOUT=" + timeout,
	}
}

// open returns a Locker for the test itself.
func (s testStore) open(t *testing.T) *redlock.Locker {
	t.Helper()
	o := &redlock.Options{Namespace: s.namespace, Cluster: s.cluster, Logger: slog.New(slog.DiscardHandler)}
	lk, err := openURLs(t.Context(), strings.Split(s.url, ","), o)
	must(t, err)
	t.Cleanup(func() { leftover.Close(context.Background(), lk) })
	return lk
}

func (s testStore) start(t *testing.T, args ...string) *process {
	t.Helper()
	return startEnv(t, s.env(), args...)
}

// hold returns a run that holds its lock, and the token. args end with the name.
func (s testStore) hold(t *testing.T, args ...string) (*process, int) {
	t.Helper()
	p := s.start(t, slices.Concat([]string{"run", "--owner", "ann"}, args, []string{"sh", "-c", "echo $REDLOCK_FENCE; exec sleep 1000"})...)
	return p, number(t, p.Line())
}

// forbiddenOutput matches Redis terminology and the tests' password, which must not appear in the output.
var forbiddenOutput = regexp.MustCompile(`no quorum|quarantine\b|vote|redlock up|of 1 nodes|secret`)

// want runs redlock, checks its exit code and what it says, and returns its output.
func (s testStore) want(t *testing.T, code int, says string, args ...string) string {
	t.Helper()
	r := runEnv(t, s.env(), args...)
	if said := r.stdout + r.stderr; r.code != code || !strings.Contains(said, says) || forbiddenOutput.MatchString(said) {
		t.Fatalf("%q: %+v, want %d and %q", args, r, code, says)
	}
	return strings.TrimSpace(r.stdout)
}

// behindTLS returns the same store behind a TLS port that presents pair, and requires a client certificate from ca.
func (s testStore) behindTLS(t *testing.T, ca *certs.Authority, pair certs.Pair) testStore {
	t.Helper()
	url, addr := cliproc.BehindTLS(t, s.url, s.addr(), pair.Cert, pair.Key, ca.Pool(t))
	s.url, s.addrs = url, []string{addr}
	return s
}
