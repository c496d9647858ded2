package testaid

import (
	"flag"
	"testing"
)

// OptIn skips a test unless a -run pattern has selected it, which keeps it out of a plain go test.
// It is for the tests that have a step of their own in CI, and command is that step.
func OptIn(t testing.TB, command string) {
	t.Helper()
	if flag.Lookup("test.run").Value.String() == "" {
		t.Skipf("runs only with -run, as in %s", command)
	}
}
