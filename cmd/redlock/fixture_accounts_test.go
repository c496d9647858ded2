//go:build linux

package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"strings"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/etcdserver"
	"example.com/redlock/internal/testkit/pgserver"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/need"
	"github.com/go-zookeeper/zk"
	"github.com/jackc/pgx/v5"
	clientv3 "go.etcd.io/etcd/client/v3"
)

type account struct{ user, password string }

// securedStore is a store that accepts one account at a time.
type securedStore struct {
	// nodes has USER and PASSWORD in place of the credentials.
	nodes string
	// replace makes the servers accept next in place of old, which is zero the first time.
	replace func(old, next account)
}

// securedStores start a securedStore of each kind.
var securedStores = map[string]func(*testing.T) securedStore{
	"redis":     func(t *testing.T) securedStore { return securedRedis(t, 3) },
	"sentinel":  securedSentinel,
	"cluster":   securedCluster,
	"postgres":  securedPostgres,
	"etcd":      securedEtcd,
	"zk":        securedZooKeeper,
	"one redis": func(t *testing.T) securedStore { return securedRedis(t, 1) },
}

// config returns the text of a configuration file.
func (s securedStore) config(a account) string {
	return "nodes: " + strings.NewReplacer("USER", a.user, "PASSWORD", a.password).Replace(s.nodes) + "\n"
}

func withAccount(urls string) string { return strings.ReplaceAll(urls, "://", "://USER:PASSWORD@") }

func securedServers(t *testing.T, nodes string, servers []*redisserver.Server) securedStore {
	onAll := func(command ...string) {
		for _, s := range servers {
			_, err := s.Do(t.Context(), command...)
			must(t, err)
		}
	}
	return securedStore{withAccount(nodes), func(old, next account) {
		onAll("ACL", "DELUSER", old.user) // closes its connections
		onAll("ACL", "SETUSER", next.user, "on", ">"+next.password, "~*", "&*", "+@all")
	}}
}

func securedRedis(t *testing.T, n int) securedStore {
	servers := startRedis(t, n)
	return securedServers(t, strings.Join(urlsOf(servers), ","), servers)
}

func securedSentinel(t *testing.T) securedStore {
	need.Installed(t, need.Redis)
	s, err := redisserver.StartSentinel(t.Context(), redisserver.SentinelOptions{DownAfter: time.Minute})
	stopAtEnd(t, s, err)
	data := securedServers(t, s.URL()+"?sentinel_username=USER&sentinel_password=own-PASSWORD", s.Servers())
	sentinels := securedServers(t, "", s.Sentinels())
	return securedStore{data.nodes, func(old, next account) {
		sentinels.replace(old, account{next.user, "own-" + next.password})
		data.replace(old, next)
	}}
}

func securedCluster(t *testing.T) securedStore {
	need.Installed(t, need.Redis)
	c, err := redisserver.StartCluster(t.Context(), redisserver.ClusterOptions{NodeTimeout: 15 * time.Second})
	stopAtEnd(t, c, err)
	return securedServers(t, c.URL(), c.Servers())
}

// postgresWithPasswords starts a server that asks new users for their passwords. nodes is as in securedStore, and do
// runs a statement as the superuser.
func postgresWithPasswords(t *testing.T) (nodes string, do func(format string, args ...any)) {
	need.Installed(t, need.Postgres)
	s, err := pgserver.Start(t.Context())
	stopAtEnd(t, s, err)
	must(t, s.WriteFile("pg_hba.conf", []byte("host all test all trust\nhost all all all scram-sha-256\n")))
	conn, err := pgx.Connect(t.Context(), s.URL("postgres"))
	must(t, err)
	t.Cleanup(func() { conn.Close(context.Background()) })
	do = func(format string, args ...any) {
		_, err := conn.Exec(t.Context(), fmt.Sprintf(format, args...))
		must(t, err)
	}
	do("SELECT pg_reload_conf()")
	return withAccount("postgres://" + s.Addr() + "/postgres"), do
}

// securedPostgres ends a user's sessions when its password changes, but leaves those of a dropped user open.
func securedPostgres(t *testing.T) securedStore {
	nodes, do := postgresWithPasswords(t)
	do("CREATE ROLE lockers; GRANT CREATE ON DATABASE postgres TO lockers")
	return securedStore{nodes, func(old, next account) {
		if old.user == next.user {
			do("ALTER USER %s PASSWORD '%s'", next.user, next.password)
			do("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '%s'", old.user)
			return
		}
		do("CREATE USER %s PASSWORD '%s' IN ROLE lockers", next.user, next.password)
		if old.user != "" {
			do("REASSIGN OWNED BY %s TO lockers; DROP USER %[1]s", old.user)
		}
	}}
}

func securedEtcd(t *testing.T) securedStore {
	need.Installed(t, need.Etcd)
	c, err := etcdserver.Start(t.Context(), 1, "--bcrypt-cost=4")
	stopAtEnd(t, c, err)
	ctx := t.Context()
	check := func(_ any, err error) { must(t, err) }
	asRoot := func(work func(*clientv3.Client)) {
		root, err := clientv3.New(clientv3.Config{Endpoints: c.Addrs(), Username: "root", Password: "root"})
		must(t, err)
		defer root.Close()
		work(root)
	}
	add := func(root *clientv3.Client, a account) {
		check(root.UserAdd(ctx, a.user, a.password))
		check(root.UserGrantRole(ctx, a.user, "root"))
	}
	asRoot(func(root *clientv3.Client) {
		add(root, account{"root", "root"})
		check(root.AuthEnable(ctx))
	})
	return securedStore{withAccount(c.URL()), func(old, next account) {
		asRoot(func(root *clientv3.Client) {
			if old.user == next.user {
				check(root.UserChangePassword(ctx, next.user, next.password))
				return
			}
			add(root, next)
			if old.user != "" {
				check(root.UserDelete(ctx, old.user))
			}
		})
	}}
}

// securedZooKeeper changes the ACL of every znode, as setAcl -R does.
func securedZooKeeper(t *testing.T) securedStore {
	s := blankStore(t, "zk")
	base := "/" + s.namespace
	conn, _, err := zk.Connect(s.addrs, patience, zk.WithLogger(log.New(io.Discard, "", 0)))
	must(t, err)
	t.Cleanup(conn.Close)
	_, err = conn.Create(base, nil, 0, zk.WorldACL(zk.PermAll))
	must(t, err)
	return securedStore{withAccount(s.url + base), func(_, next account) {
		must(t, conn.AddAuth("digest", []byte(next.user+":"+next.password)))
		for paths := []string{base}; len(paths) > 0; paths = paths[1:] {
			// These fail for a znode that has just been deleted.
			_, _ = conn.SetACL(paths[0], zk.DigestACL(zk.PermAll, next.user, next.password), -1)
			children, _, _ := conn.Children(paths[0])
			for _, child := range children {
				paths = append(paths, paths[0]+"/"+child)
			}
		}
	}}
}
