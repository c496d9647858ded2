package sim

import (
	"regexp"
	"testing"

	"example.com/redlock/internal/testutil/mutant"
)

// TestMutants checks that each mutant is caught by one of the fixed seeds.
func TestMutants(t *testing.T) {
	mutant.Suite{Root: "../../..", Caught: regexp.MustCompile(`(seed \d+ failed|two holders): .*`)}.Run(t)
}
