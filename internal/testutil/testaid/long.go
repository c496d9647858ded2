package testaid

import "testing"

// Long leaves a test out of make test, which passes -short. make test-race runs it, and so does CI.
// The reason says what takes the time.
func Long(t testing.TB, reason string) {
	t.Helper()
	if testing.Short() {
		t.Skipf("%s: make test-race runs it", reason)
	}
}
