//go:build !unix

package ui

import "io"

// isTerminal returns false: no job runs on this system.
func isTerminal(io.Writer) bool { return false }

// foregroundColumns returns 0: no status is shown on this system.
func foregroundColumns(io.Writer) int { return 0 }
