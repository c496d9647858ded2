package quorum_test

import (
	"regexp"
	"testing"

	"example.com/redlock/internal/testutil/mutant"
)

// TestMutants checks that a test of the package catches each mutant.
func TestMutants(t *testing.T) {
	mutant.Suite{Root: "../../..", Caught: regexp.MustCompile(`\w+_test\.go:\d+: .*`)}.Run(t)
}
