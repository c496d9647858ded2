//go:build !race

package explore

import (
	"regexp"
	"testing"

	"example.com/redlock/internal/testutil/mutant"
)

// TestMutants demands of each mutant that some world catches it.
func TestMutants(t *testing.T) {
	mutant.Suite{Root: "../../..", Caught: regexp.MustCompile("world failed: (.*)")}.Run(t)
}
