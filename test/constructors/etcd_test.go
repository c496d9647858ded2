//go:build linux

package constructors

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"example.com/redlock"
	"example.com/redlock/etcd"
	"example.com/redlock/internal/testkit/etcdserver"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/setup"
)

const (
	etcdPrefix      = "redlock/"
	certifiedPrefix = "certified/"
)

// startEtcd freezes the leader, because that is the member which a Locker chooses.
func startEtcd(t *testing.T) store {
	need.Installed(t, need.Etcd)
	cluster, err := etcdserver.Start(bounded(t), 3, "--log-level=info")
	fixture.Must(t, err)
	t.Cleanup(func() { fixture.Must(t, cluster.Stop()) })
	t.Cleanup(func() { logElections(t, cluster) })
	hosts := cluster.Addrs()
	enableEtcdLogins(t, address{Hosts: hosts})
	return store{
		address: address{URLs: []string{urlOf("etcd", hosts...)}, Hosts: hosts},
		logins: func() (n int) {
			for _, host := range hosts {
				n += sumOf(`grpc_server_started_total\{grpc_method="Authenticate".* (\d+)`, etcdMetrics(t, host))
			}
			return n
		},
		victim: func() setup.Server {
			leader, err := cluster.Leader(bounded(t))
			fixture.Must(t, err)
			return cluster.Members[leader]
		},
	}
}

// logElections shows whether a starved cluster has changed its leader before the freeze.
func logElections(t *testing.T, cluster *etcdserver.Cluster) {
	for _, m := range cluster.Members {
		log, err := m.Log()
		fixture.Must(t, err)
		for line := range strings.Lines(string(log)) {
			if strings.Contains(line, "became leader") {
				t.Log(strings.TrimSpace(line))
			}
		}
	}
}

// enableEtcdLogins gives the application the permission that the README asks for. The user that a client
// certificate names gets another prefix, so that a test can tell which of the two has logged in.
func enableEtcdLogins(t *testing.T, a address) {
	admin, err := clientv3.New(clientv3.Config{Endpoints: a.Hosts, TLS: a.TLS, Logger: zap.NewNop()})
	fixture.Must(t, err)
	defer admin.Close()
	ctx := bounded(t)
	must := func(_ any, err error) {
		t.Helper()
		fixture.Must(t, err)
	}
	for _, name := range []string{"root", user, certUser} {
		must(admin.RoleAdd(ctx, name))
		must(admin.UserAdd(ctx, name, password))
		must(admin.UserGrantRole(ctx, name, name))
	}
	for role, prefix := range map[string]string{user: etcdPrefix, certUser: certifiedPrefix} {
		must(admin.RoleGrantPermission(ctx, role, prefix, clientv3.GetPrefixRangeEnd(prefix), clientv3.PermissionType(clientv3.PermReadWrite)))
	}
	must(admin.AuthEnable(ctx))
}

func etcdMetrics(t *testing.T, host string) string {
	client := http.Client{Timeout: fixture.Patience, Transport: &http.Transport{DisableKeepAlives: true, DisableCompression: true}}
	response, err := client.Get("http://" + host + "/metrics")
	fixture.Must(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	fixture.Must(t, err)
	return string(text)
}

func etcdOpen(ctx context.Context, a address) (connection, error) {
	return connection{newLocker: func(o *redlock.Options) (*redlock.Locker, error) { return etcd.Open(ctx, a.URLs[0], o) }}, nil
}

func etcdNew(_ context.Context, a address) (connection, error) {
	return connection{newLocker: func(o *redlock.Options) (*redlock.Locker, error) { return etcd.New(etcdConfig(a), o) }}, nil
}

func etcdNewWithPrefix(_ context.Context, a address) (connection, error) {
	return connection{newLocker: func(o *redlock.Options) (*redlock.Locker, error) {
		return etcd.NewWithPrefix(etcdConfig(a), etcdPrefix+"shared/", o)
	}}, nil
}

func etcdConfig(a address) clientv3.Config {
	return clientv3.Config{Endpoints: a.Hosts, Username: user, Password: password, TLS: a.TLS}
}
