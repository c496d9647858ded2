package testaid

import (
	"flag"
	"testing"
)

// Long leaves a test out of make quick and make test, which pass -short. make test-race runs it, or in the
// root module and cmd/redlock/internal, make suite NAME=threads.
// The reason says what takes the time.
func Long(t testing.TB, reason string) {
	t.Helper()
	if testing.Short() {
		t.Skipf("%s: it runs only without -short", reason)
	}
}

// AllLong is Long for a whole package. Its TestMain calls it before it runs the tests.
func AllLong() {
	flag.Parse()
	if testing.Short() {
		_ = flag.Set("test.run", "^$") // any pattern is valid
	}
}
