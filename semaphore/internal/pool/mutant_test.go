package pool

import (
	"regexp"
	"testing"

	"example.com/redlock/internal/testutil/mutant"
)

// TestMutants removes the semaphore's tuning rules one at a time, and checks that a test notices.
func TestMutants(t *testing.T) {
	mutant.Suite{Root: "../../..", Caught: regexp.MustCompile(`\w+_test\.go:\d+: .*`)}.Run(t)
}
