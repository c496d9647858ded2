//go:build linux

package budget

import (
	"context"
	"fmt"
	"io"
	"log"
	"testing"

	"github.com/go-zookeeper/zk"
	"github.com/jackc/pgx/v5"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"example.com/redlock"
	"example.com/redlock/etcd"
	"example.com/redlock/internal/testkit/etcdserver"
	"example.com/redlock/internal/testkit/pgserver"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/postgres"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/zookeeper"
)

type openFunc func(ctx context.Context, url string, o *redlock.Options) (*redlock.Locker, error)

// overTCP returns a store.connect for a store that dials by itself.
func overTCP(open openFunc, scheme, path string) func(context.Context, network, *redlock.Options) (*redlock.Locker, error) {
	return func(ctx context.Context, n network, o *redlock.Options) (*redlock.Locker, error) {
		var hosts []string
		for _, p := range n {
			hosts = append(hosts, p.listen())
		}
		return open(ctx, urlOf(scheme, hosts...)+path, o)
	}
}

func members(addresses []string) (servers []server) {
	for i, address := range addresses {
		servers = append(servers, server{name: fmt.Sprint("member ", i+1), address: address})
	}
	return servers
}

// startPostgres leaves sslmode at its default, with which a login can take two connections.
func startPostgres(t *testing.T) *store {
	primary := fixture.StartPostgres(t, "--max_connections=200").Nodes[0].Server.(*pgserver.Server)
	admin, err := pgx.Connect(t.Context(), primary.URL("postgres"))
	fixture.Must(t, err)
	defer admin.Close(t.Context())
	_, err = admin.Exec(t.Context(), "CREATE USER "+user+" SUPERUSER")
	fixture.Must(t, err)
	standby, err := primary.Standby(t.Context())
	fixture.Must(t, err)
	t.Cleanup(func() { fixture.Must(t, standby.Stop()) })
	return &store{
		servers:        []server{{name: "the server", address: primary.Addr(), replica: standby.Addr()}},
		extents:        []extent{{name: "the server", ports: firstServer, hasReplicas: true}},
		drops:          []fault{dropsAtOnce, dropsSoon},
		holdersHurry:   true,
		readMessage:    readPostgres,
		dialsPerLookup: 2.0 / 3, // a login looks the name up, and then again for each of its two attempts
		connect:        overTCP(postgres.Open, "postgres", "/postgres"),
	}
}

// startEtcd has no replica, because every member takes writes. The same goes for ZooKeeper.
func startEtcd(t *testing.T) *store {
	need.Installed(t, need.Etcd)
	cluster, err := etcdserver.Start(t.Context(), 3, "--bcrypt-cost=4")
	fixture.Must(t, err)
	t.Cleanup(func() { fixture.Must(t, cluster.Stop()) })
	admin, err := clientv3.New(clientv3.Config{Endpoints: cluster.Addrs(), Logger: zap.NewNop()})
	fixture.Must(t, err)
	defer admin.Close()
	must := func(_ any, err error) {
		t.Helper()
		fixture.Must(t, err)
	}
	for _, name := range []string{"root", user} {
		must(admin.UserAdd(t.Context(), name, password))
		must(admin.UserGrantRole(t.Context(), name, "root"))
	}
	must(admin.AuthEnable(t.Context()))
	return &store{
		servers:        members(cluster.Addrs()),
		extents:        []extent{memberInUse, everyServer},
		drops:          []fault{dropsAtOnce, dropsSoon, closesMost},
		holdersHurry:   true,
		readMessage:    readEtcd,
		dialsPerLookup: 1,
		connect:        overTCP(etcd.Open, "etcd", ""),
		endLogins: func() {
			root, err := clientv3.New(clientv3.Config{Endpoints: cluster.Addrs(), Username: "root", Password: password, Logger: zap.NewNop()})
			fixture.Must(t, err)
			defer root.Close()
			must(root.UserChangePassword(t.Context(), user, password))
		},
	}
}

func startZooKeeper(t *testing.T) *store {
	addresses := fixture.StartZooKeeper(t, 3).Ensemble.Addrs()
	admin, _, err := zk.Connect(addresses, fixture.Patience, zk.WithLogger(log.New(io.Discard, "", 0)))
	fixture.Must(t, err)
	defer admin.Close()
	_, err = admin.Create("/locks", nil, 0, zk.DigestACL(zk.PermAll, user, password))
	fixture.Must(t, err)
	return &store{
		servers:        members(addresses),
		extents:        []extent{memberInUse, everyServer},
		drops:          []fault{dropsAfterLogin, dropsSoon},
		readMessage:    readZooKeeper,
		dialsPerLookup: 1,
		connect:        overTCP(zookeeper.Open, "zk", "/locks"),
	}
}
