// Package need skips the tests whose servers or tools `make test` does without.
//
// A test is skipped only if REDLOCK_TEST_WITHOUT names what it needs. make test names what it could
// not install, and says so when it ends. For its unit tests it names all servers. Under a plain go test
// a missing server fails the test, so that a run which checked nothing never looks like a pass.
package need

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// Package is a Debian package, as scripts/missing-deps.sh prints it.
type Package string

// The packages that tests need.
const (
	Redis     Package = "redis-server"
	Postgres  Package = "postgresql"
	PgBouncer Package = "pgbouncer"
	Etcd      Package = "etcd-server"
	Etcdctl   Package = "etcd-client"
	ZooKeeper Package = "zookeeper"
	Kazoo     Package = "python3-kazoo"
	Curator   Package = "libcurator-recipes-java"
	CCompiler Package = "gcc" // for testkit/clockshim
	Python    Package = "python3"
	Less      Package = "less"
)

// Missing reports whether the tests that need p are to be left out. It is for a TestMain that starts
// a shared server. The tests that use the server still call Installed.
func Missing(p Package) bool {
	return slices.Contains(strings.Fields(os.Getenv("REDLOCK_TEST_WITHOUT")), string(p))
}

// Installed skips the test if one of the packages is missing.
func Installed(t testing.TB, packages ...Package) {
	t.Helper()
	for _, p := range packages {
		if Missing(p) {
			t.Skipf("REDLOCK_TEST_WITHOUT names %s", p)
		}
	}
}
