//go:build !race

package main

import (
	"regexp"
	"testing"

	"example.com/redlock/internal/testutil/mutant"
)

// TestMutants demands that the checker catches each mistake that is planted into the lock.
func TestMutants(t *testing.T) {
	mutant.Suite{Root: "../..", Caught: regexp.MustCompile(`violation of (exclusion|lease kept): .*`)}.Run(t)
}
