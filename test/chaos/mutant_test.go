package main

import (
	"regexp"
	"testing"

	"example.com/redlock/internal/testutil/mutant"
	"example.com/redlock/internal/testutil/need"
)

// TestMutants demands that the checker catches each mistake that is planted into the lock.
func TestMutants(t *testing.T) {
	need.Installed(t, need.Redis)
	caught := regexp.MustCompile(`violation of (exclusion|token order|kept name|lease kept|waiter served): .*`)
	mutant.Suite{Root: "../..", Caught: caught}.Run(t)
}
