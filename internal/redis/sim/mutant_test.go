package sim

import (
	"regexp"
	"testing"

	"example.com/redlock/internal/testutil/mutant"
)

// TestMutants demands of each mutant that one of the fixed seeds catches it.
func TestMutants(t *testing.T) {
	mutant.Suite{Root: "../../..", Caught: regexp.MustCompile(`(seed \d+ failed|two holders): .*`)}.Run(t)
}
