//go:build linux

package main

import (
	"slices"
	"strings"
	"testing"

	"example.com/redlock/cmd/redlock/internal/store"
	"example.com/redlock/postgres"
)

func TestACommaInTheURLOfAStoreIsNoNewNode(t *testing.T) {
	t.Parallel()
	for _, url := range []string{"etcd://a:1,b:2,c:3", "zks://u:p,q@a:1,b:2/base", "postgresql://a,b/db"} {
		for _, c := range []struct{ paths, env, flags []string }{
			{flags: []string{"--nodes", url}},
			{env: []string{"REDLOCK_NODES=" + url}},
			{paths: []string{writeConfig(t, "nodes: "+url)}},
			{paths: []string{writeConfig(t, "nodes:\n  - "+url)}},
			{paths: []string{writeConfig(t, "nodes: ["+url+"]")}},
		} {
			if got, _, err := configured(t, c.paths, c.env, c.flags...); err != nil || !slices.Equal(got.Nodes, store.List{url}) {
				t.Errorf("%s by %v: %q, %v", url, c, got.Nodes, err)
			}
		}
	}
}

func TestRedisURLsKeepTheirCommas(t *testing.T) {
	t.Parallel()
	for _, want := range []store.List{
		{"redis+sentinel://:p/w,x@a:1,b,[::1]:2/m/1?sentinel_password=s"},
		{"redis+sentinel://a,b/one", "VALKEYS+SENTINEL://c,d/two", "redis-sentinel://e,f#three"},
		{"rediss+cluster://a:1,b:2?slots=1,2,3&pool_size=4"},
		{"redis://a?password=x,y", "redis://b?password=x&db=1", "c:1"},
		{"redis://u:p?password=x@a", "b:1", "unix:///s?password=x@y,z"},
		{"redis://a", "b:1", "valkey://c?db=1", "d"},
	} {
		list := strings.Join(want, ",")
		for _, c := range []struct{ paths, env, flags []string }{
			{flags: []string{"--nodes", list}},
			{env: []string{"REDLOCK_NODES=" + list}},
			{paths: []string{writeConfig(t, "nodes: "+list)}},
			{paths: []string{writeConfig(t, "nodes:\n  - "+strings.Join(want, "\n  - "))}},
			{paths: []string{writeConfig(t, "nodes: ['"+strings.Join(want, "', '")+"']")}},
		} {
			got, _, err := configured(t, c.paths, c.env, c.flags...)
			if err != nil || !slices.Equal(got.Nodes, want) {
				t.Errorf("%s by %v: %q, %v", list, c, got.Nodes, err)
			}
		}
	}
}

// Nothing is sent, and no password is shown.
func TestWhatDoesNotFitAStoreIsRefused(t *testing.T) {
	t.Parallel()
	proxy := startProxy(t, strings.TrimPrefix(nodes[0], "redis://"))
	fill := strings.NewReplacer("//H", "//u:secret@"+proxy.Addr(), ",H", ","+proxy.Addr(), "HANDLE", "rl1.eyJuIjoiZUE9PSIsImkiOiJpIn0")
	for _, c := range []struct {
		args string
		code int
		says string
	}{
		{"etcd://H,etcd://H status", 78, "etcd takes one URL"},
		{"zk://H/base,H status", 78, "all hosts before the path"},
		{"redis://H,etcd://H,H status", 78, "mix etcd with another"},
		{"postgres://H/db,zk://H status", 78, "mix PostgreSQL with another"},
		{"postgres://Hx/db?password=secret status", 78, "bad option"},
		{"etcd://Hx status", 78, "bad option"},
		{"zk://Hx status", 78, "bad option"},
		{"etcd://H postgres:///db?password=secret", 64, "unknown command"},
		{"zk://H/base acquire n", 64, "no handles: use 'redlock run'"},
		{"zk://H/base extend HANDLE", 64, "no handles"},
		{"zk://H/base release HANDLE", 64, "no handles"},
		{"zk://H/base run --min-hold 1 n true", 64, "keeps no names"},
		{"zk://H/base run -s --min-hold 1 n true", 64, "keeps no names"},
		{"zk://H/base init --force", 64, "for Redis"},
		{"etcd://H init --durable=false", 64, "for Redis"},
		{"postgres://H/db init --reconfigure", 64, "for Redis"},
		{"postgres://H/db init --print-sql --force", 64, "for Redis"},
		{"etcd://H init --print-sql", 64, "for PostgreSQL"},
		{"postgres://H/db run --quorum 1 n true", 64, "for Redis"},
		{"etcd://H run --plain-keys n true", 64, "for Redis"},
		{"zk://H/base run --cluster c n true", 64, "for Redis"},
	} {
		r := run(t, strings.Fields("--nodes "+fill.Replace(c.args))...)
		if r.code != c.code || r.stdout != "" || !strings.Contains(r.stderr, c.says) || strings.Contains(r.stderr, "secret") {
			t.Errorf("%s: %+v", c.args, r)
		}
	}
	if n := proxy.Stats().Accepted; n != 0 {
		t.Errorf("%d connections", n)
	}
}

func TestInitPrintsTheSQLOfItsNamespace(t *testing.T) {
	t.Parallel()
	want, err := postgres.Schema("shop")
	if err != nil {
		t.Fatal(err)
	}
	env := []string{"REDLOCK_NODES=", "REDLOCK_NAMESPACE=shop"}
	runEnv(t, env, "init", "--print-sql").want(t, 0, strings.TrimSpace(want)+"\n")
	if got := decode[sqlLine](t, runEnv(t, env, "init", "--print-sql", "--json").stdout); got.SQL != want {
		t.Error(got)
	}
	runEnv(t, env[:1], "init", "--print-sql").mustSucceed(t)
	runEnv(t, env, "init", "--print-sql", "--namespace", "a;b").want(t, 78, "")
}
