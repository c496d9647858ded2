// Package soak tells tests whether their long forms are to run: `make soak` says so.
package soak

import (
	"os"
	"testing"
)

// On reports whether long forms run.
func On() bool { return os.Getenv("REDLOCK_SOAK") == "1" }

// Only skips a test that is nothing but a long form, unless they run.
func Only(t testing.TB) {
	t.Helper()
	if !On() {
		t.Skip("takes minutes: make soak")
	}
}
