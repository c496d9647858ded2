//go:build linux

package compat

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testkit/zkserver"
	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/setup"
)

// store is a kind of server, or a way to use Redis. Its name is that of its folder in stored.
type store struct {
	name string
	// start starts empty servers.
	start func(t *testing.T) servers
	// restore starts servers with the data in a folder.
	restore func(t *testing.T, folder string) servers
	// record starts empty servers, calls fill, and saves their data in a folder.
	record func(t *testing.T, folder string, fill func(servers))
}

var (
	redis      = store{"redis", startThreeNodes, restoreDurable, recordDurable}
	cluster    = storeOfKeys("cluster", startCluster)
	sentinel   = storeOfKeys("sentinel", startSentinel)
	bestEffort = storeOfKeys("best-effort", startBestEffort)
	postgres   = store{"postgres", startPostgres, restorePostgres, recordPostgres}
	etcd       = store{"etcd", startEtcd, restoreEtcd, recordEtcd}
	zooKeeper  = store{"zk", startEmptyZooKeeper, restoreZooKeeper, recordZooKeeper}
)

// storeOfKeys is a way to use Redis whose data are recorded key by key.
func storeOfKeys(name string, start func(*testing.T) servers) store {
	return store{name, start, restoreKeys(start), recordKeys(start)}
}

// servers are the running servers of one store.
type servers struct {
	url  string
	addr string   // of the first server
	env  []string // what a client must set besides the URL

	// The other fields are for Redis only.
	masters []*redisserver.Server
	nodes   *fixture.Redis // set for three independent nodes
	tag     string         // what follows the namespace in the keys of the first master
	// forgets is true if the nodes cannot be marked as durable, so that a restore costs a quarantine.
	forgets bool
}

// patientNodes gives Redis nodes time to answer on a busy machine.
const patientNodes = "REDLOCK_NODE_TIMEOUT=1s"

func onRedis(url string, masters ...*redisserver.Server) servers {
	return servers{url: url, addr: masters[0].Addr(), env: []string{patientNodes}, masters: masters}
}

func independent(nodes *fixture.Redis) servers {
	s := onRedis(strings.Join(nodes.URLs(), ","), nodes.Servers...)
	s.nodes = nodes
	return s
}

func startThreeNodes(t *testing.T) servers { return independent(fixture.StartRedis(t, 3)) }

// startDurable starts a node in each of the folders n1, n2 and n3 of dir. clock may be nil.
func startDurable(t *testing.T, dir string) servers {
	nodes := fixture.StartRedis(t, 0)
	for _, name := range []string{"n1", "n2", "n3"} {
		data := filepath.Join(dir, name)
		fixture.Must(t, os.MkdirAll(data, 0o755))
		nodes.Add(redisserver.Options{Dir: data, Args: []string{"--appendonly", "yes", "--appendfsync", "always"}})
	}
	s := independent(nodes)
	s.env = append(s.env, "REDLOCK_CLUSTER=released") // or the name would be made of the ports
	return s
}

// The long timeouts keep a busy machine from causing a failover.

func startCluster(t *testing.T) servers {
	c := fixture.StartCluster(t, redisserver.ClusterOptions{NodeTimeout: 15 * time.Second}).Cluster
	s := onRedis(c.URL(), c.Servers()...)
	s.tag, s.forgets = "{18679}:", true // the tag of slot 1000
	return s
}

func startSentinel(t *testing.T) servers {
	group := fixture.StartSentinel(t, redisserver.SentinelOptions{Sentinels: 1, DownAfter: time.Minute}).Sentinel
	s := onRedis(group.URL(), group.Servers()[0])
	s.forgets = true
	return s
}

func startOneServer(t *testing.T) servers {
	server := fixture.StartServer(t, redisserver.Options{})
	return onRedis(server.URL(), server)
}

func startBestEffort(t *testing.T) servers {
	s := startOneServer(t)
	s.env = append(s.env, "REDLOCK_BEST_EFFORT=true")
	return s
}

func single(s *setup.Setup) servers { return servers{url: s.URLs[0], addr: s.Nodes[0].Addr()} }

func startPostgres(t *testing.T) servers { return single(fixture.StartPostgres(t)) }

func startEtcd(t *testing.T) servers { return single(fixture.StartEtcd(t, 1)) }

func startEmptyZooKeeper(t *testing.T) servers {
	s, _ := startZooKeeper(t, t.TempDir())
	return s
}

// startZooKeeper starts a server that keeps its data in dir. Config.Snapshot would lose the last
// zxid, which is in the name of the file.
func startZooKeeper(t *testing.T, dir string) (servers, *zkserver.Cluster) {
	need.Installed(t, need.ZooKeeper)
	c, err := zkserver.Config{Settings: []string{"dataDir=" + dir}}.Start(t.Context(), 1)
	fixture.Must(t, err)
	t.Cleanup(func() { _ = c.Stop() })
	return servers{url: c.URL(), addr: c.Addrs()[0]}, c
}

func (s servers) isPostgres() bool { return strings.HasPrefix(s.url, "postgres:") }

func (s servers) isCluster() bool { return strings.HasPrefix(s.url, "redis+cluster:") }

func (s servers) isZooKeeper() bool { return strings.HasPrefix(s.url, "zk:") }

// keepsNames reports whether the store supports handles, minimum holds and periods.
func (s servers) keepsNames() bool { return !s.isZooKeeper() }

// settings are the environment of a client in a namespace. The empty one is the default.
func (s servers) settings(namespace string) []string {
	return append(slices.Clone(s.env), "REDLOCK_NAMESPACE="+cmp.Or(namespace, "redlock"))
}

// client returns a command that uses a namespace of these servers.
func (s servers) client(c cliproc.Client, namespace string) cliproc.Client {
	return c.With(s.settings(namespace)...).With("REDLOCK_NODES=" + s.url)
}

var namespaces atomic.Int64

// newNamespace returns a namespace that no other test uses.
func newNamespace() string { return fmt.Sprint("released", namespaces.Add(1)) }

// do sends a command to a Redis server.
func do(t *testing.T, server *redisserver.Server, command ...string) any {
	t.Helper()
	reply, err := server.Do(t.Context(), command...)
	fixture.Must(t, err)
	return reply
}

// keys returns the keys of a Redis server that match a pattern.
func keys(t *testing.T, server *redisserver.Server, pattern string) (list []string) {
	t.Helper()
	for _, key := range do(t, server, "KEYS", pattern).([]any) {
		list = append(list, key.(string))
	}
	return list
}

// connectSQL returns a connection to PostgreSQL for the time of the test.
func (s servers) connectSQL(t *testing.T) *pgx.Conn {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), s.url)
	fixture.Must(t, err)
	t.Cleanup(func() { conn.Close(t.Context()) })
	return conn
}
