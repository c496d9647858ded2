// Package need knows which servers and tools the tests need, and skips a test if one of them is missing.
//
// With CI=true, as in .ci/run, the test fails instead, so that a run which checked nothing never looks like a pass.
package need

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
)

// Package is the name of a Debian package.
type Package string

// The packages that tests need.
const (
	Redis      Package = "redis-server"
	Postgres   Package = "postgresql"
	PgBouncer  Package = "pgbouncer"
	Etcd       Package = "etcd-server"
	Etcdctl    Package = "etcd-client"
	ZooKeeper  Package = "zookeeper"
	Kazoo      Package = "python3-kazoo"
	Curator    Package = "libcurator-recipes-java"
	MariaDB    Package = "mariadb-server-core"
	HAProxy    Package = "haproxy"
	Twemproxy  Package = "nutcracker"
	Nginx      Package = "nginx"
	CCompiler  Package = "gcc"
	CHeaders   Package = "libc6-dev"
	Python     Package = "python3"
	Less       Package = "less"
	Node       Package = "nodejs"
	NPM        Package = "npm"
	Chromium   Package = "chromium-driver"
	Prometheus Package = "prometheus"
	IPRoute    Package = "iproute2"
	NFTables   Package = "nftables"
)

// probes look for the programs instead of asking dpkg, because a server from any other source is just as good.
var probes = map[Package]func() bool{
	Redis:     program("redis-server", "valkey-server"),
	Postgres:  func() bool { return program("postgres")() || exists("/usr/lib/postgresql/*/bin/postgres") },
	PgBouncer: daemon("pgbouncer"),
	Etcd:      program("etcd"),
	Etcdctl:   program("etcdctl"),
	ZooKeeper: func() bool { return program("java")() && exists("/usr/share/java/zookeeper.jar") },
	Kazoo:     succeeds("/usr/bin/python3", "-c", "import kazoo"),
	Curator:   func() bool { return exists("/usr/share/java/curator-recipes.jar") },
	// The package would replace an installed MySQL, so the tests use that instead.
	MariaDB:    func() bool { return os.Getenv("MYSQLD") != "" || daemon("mariadbd")() || daemon("mysqld")() },
	HAProxy:    daemon("haproxy"),
	Twemproxy:  daemon("nutcracker"),
	Nginx:      daemon("nginx"),
	CCompiler:  canCompileC,
	CHeaders:   canCompileC,
	Python:     program("/usr/bin/python3"),
	Less:       program("less"),
	Node:       program("node"),
	NPM:        program("npm"),
	Chromium:   program("chromedriver"),
	Prometheus: program("promtool"),
	IPRoute:    daemon("ip"),
	NFTables:   daemon("nft"),
}

// A compiler is of no use without the headers, which are a package of their own.
var canCompileC = succeeds("cc", "-E", "-include", "time.h", "-x", "c", os.DevNull)

// program returns a probe for any of the programs, which are paths or names on PATH.
func program(names ...string) func() bool {
	return func() bool {
		return slices.ContainsFunc(names, func(name string) bool {
			_, err := exec.LookPath(name)
			return err == nil
		})
	}
}

// daemon is program for what Debian installs in /usr/sbin, which only root has on PATH.
func daemon(name string) func() bool { return program(name, "/usr/sbin/"+name) }

func succeeds(name string, args ...string) func() bool {
	return sync.OnceValue(func() bool { return exec.Command(name, args...).Run() == nil })
}

func exists(pattern string) bool {
	found, _ := filepath.Glob(pattern) // fails only for a malformed pattern
	return len(found) > 0
}

// Missing reports whether the machine lacks p. It is for a TestMain that starts a shared server. The tests that use
// the server still call Installed.
func Missing(p Package) bool {
	probe, known := probes[p]
	if !known {
		panic("need: unknown package " + p)
	}
	return !probe()
}

// Installed skips the test if one of the packages is missing.
func Installed(t testing.TB, packages ...Package) {
	t.Helper()
	for _, p := range packages {
		if Missing(p) {
			Skip(t, fmt.Sprintf("this test needs the Debian package %s: run sh scripts/install-deps.sh %[1]s", p))
		}
	}
}

// Skip skips a test because the machine lacks something, or fails it in CI. The reason says how to provide it.
func Skip(t testing.TB, reason string) {
	t.Helper()
	stop := t.Skip
	if os.Getenv("CI") == "true" {
		stop = t.Fatal
	}
	stop(reason)
}
