package explore

import (
	"regexp"
	"testing"

	"example.com/redlock/internal/testutil/mutant"
)

// TestMutants demands of each mutant that some configuration catches it.
func TestMutants(t *testing.T) {
	mutant.Suite{Root: "../../..", Caught: regexp.MustCompile("exploration failed: (.*)")}.Run(t)
}
