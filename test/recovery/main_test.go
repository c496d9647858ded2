// Package recovery_test checks that a brief disturbance does not become a lasting outage. It runs seeded mixes of
// callers in virtual time, on both engines, and compares the adaptive limit with the store's plain queue.
//
// To add a kind of caller, write a lockFunc in caller_test.go and a class for it in mix_test.go. The same mixes
// also run on a semaphore and on sets of locks: see kind_test.go. The loads of family_test.go measure how
// much the limit gains or loses while a lock stays busy.
//
// That cannot show a fault which the plain queue shares. So slotmix_test.go, slots_test.go and sets_test.go compare
// semaphores and sets with the references in reference_test.go.
package recovery_test

import (
	"regexp"
	"testing"
	"time"

	"go.uber.org/goleak"

	"example.com/redlock/internal/testutil/mutant"
	"example.com/redlock/internal/testutil/testaid"
)

func TestMain(m *testing.M) {
	testaid.ProtectBubbles()
	goleak.VerifyTestMain(m)
}

// TestMutants demands that TestRecovery catches each mistake in the adaptive limit.
func TestMutants(t *testing.T) {
	mutant.Suite{Root: "../..", Caught: regexp.MustCompile(`no recovery: .*`)}.Run(t)
}

// pass lets d pass on the fake clock.
func pass(d time.Duration) { <-time.After(d) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
