package oneline

import (
	"fmt"
	"strconv"
)

// Quote returns refused input as an error shows it: in quotes, or as "of N bytes" if it is long.
func Quote(input string) string {
	const maxQuoted = 100
	if len(input) > maxQuoted {
		return fmt.Sprintf("of %d bytes", len(input))
	}
	return strconv.Quote(input)
}
