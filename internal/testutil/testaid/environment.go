package testaid

import (
	"os"
	"strings"
)

// IgnoreStoreSettings removes the user's PostgreSQL and etcd variables from the environment, because
// clients would apply them to the servers of the tests. Call it from TestMain.
func IgnoreStoreSettings() {
	for _, setting := range os.Environ() {
		if name, _, _ := strings.Cut(setting, "="); strings.HasPrefix(name, "PG") || strings.HasPrefix(name, "ETCD") {
			_ = os.Unsetenv(name) // it fails only for a malformed name
		}
	}
}
