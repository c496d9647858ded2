package driver_test

import (
	"regexp"
	"testing"

	"example.com/redlock/internal/testutil/mutant"
)

// TestMutants demands of each mutant that a test of the package catches it.
func TestMutants(t *testing.T) {
	mutant.Suite{Root: "../..", Caught: regexp.MustCompile(`\w+_test\.go:\d+: .*`)}.Run(t)
}
