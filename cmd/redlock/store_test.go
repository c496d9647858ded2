//go:build linux

package main

import (
	"net"
	"strings"
	"testing"

	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/postgres"
)

// Nothing is sent, and no password is shown.
func TestWhatDoesNotFitAStoreIsRefused(t *testing.T) {
	t.Parallel()
	proxy := startProxy(t, testaid.Serve(t, func(net.Conn) {}))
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
		{"zk://H/base extend --ttl 30 HANDLE", 64, "no handles"},
		{"zk://H/base release HANDLE", 64, "no handles"},
		{"zk://H/base run --min-hold 1 n true", 64, "does not support minimum holds"},
		{"zk://H/base run -s --min-hold 1 n true", 64, "does not support minimum holds"},
		{"zk://H/base init --durable", 64, "for Redis"},
		{"etcd://H init --durable=false", 64, "for Redis"},
		{"postgres://H/db init --reconfigure", 64, "for Redis"},
		{"postgres://H/db init --print-sql --force", 64, "cannot be combined"},
		{"etcd://H init --print-sql", 64, "for PostgreSQL"},
		{"postgres://H/db run --quorum 1 n true", 64, "for Redis"},
		{"etcd://H run --plain-keys n true", 64, "for Redis"},
		{"zk://H/base run --cluster c n true", 64, "for Redis"},
	} {
		r := run(t, strings.Fields("--nodes "+fill.Replace(c.args))...)
		r.check(t, c.code, onStdout.is(""), onStderr.has(c.says), onStderr.lacks("secret"))
	}
	if n := proxy.Stats().Accepted; n != 0 {
		t.Errorf("the server got %d connections, want none", n)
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
		t.Errorf("init printed the SQL %q, want %q", got.SQL, want)
	}
	runEnv(t, env[:1], "init", "--print-sql").mustSucceed(t)
	runEnv(t, env, "init", "--print-sql", "--namespace", "a;b").want(t, 78, "")
}
