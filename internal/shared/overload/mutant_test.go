package overload_test

import (
	"regexp"
	"testing"

	"example.com/redlock/internal/testutil/mutant"
)

// TestMutants demands of each mutant that a test of the package catches it. Those that only a mix of callers shows are
// in test/recovery.
func TestMutants(t *testing.T) {
	mutant.Suite{Root: "../../..", Caught: regexp.MustCompile(`\w+_test\.go:\d+: .*`)}.Run(t)
}
