//go:build !unix

package ui

import "io"

// foregroundColumns returns 0: no status is shown on this system.
func foregroundColumns(io.Writer) int { return 0 }
