package testaid

import "testing"

// Long leaves a test out of make quick and make test, which pass -short. CI runs it.
// The reason says what takes the time.
func Long(t testing.TB, reason string) {
	t.Helper()
	if testing.Short() {
		t.Skipf("%s: it runs only without -short", reason)
	}
}
