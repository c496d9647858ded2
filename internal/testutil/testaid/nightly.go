package testaid

import (
	"os"
	"testing"
)

// IsNightly reports whether this is the nightly run, which has an idle machine and uses fresh seeds.
func IsNightly() bool { return os.Getenv("NIGHTLY") != "" }

// Nightly leaves a test out of the check before a merge, because it takes long or a busy machine could fail it.
// The reason says which. Call it in the Test function or its subtests, where scripts/nightly-tests.sh looks for it.
func Nightly(t testing.TB, reason string) {
	t.Helper()
	if !IsNightly() {
		t.Skipf("%s: it runs only with NIGHTLY=1", reason)
	}
}
