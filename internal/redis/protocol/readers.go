package protocol

import (
	"strconv"
	"strings"
)

const (
	// MaxReaderOwners is the largest number of readers that an answer names: contract.MaxReaderOwners.
	MaxReaderOwners = 16
	// MaxReadersExamined limits the work for such an answer. Of a larger crowd, a node considers
	// only the readers whose leases expire first.
	MaxReadersExamined = 1000
)

// FormatReaderOwners returns the Answer.Owner that names readers: "<length> <owner>" for each one.
func FormatReaderOwners(owners []string) string {
	var list strings.Builder
	for _, owner := range owners {
		list.WriteString(strconv.Itoa(len(owner)) + " " + owner)
	}
	return list.String()
}

// ParseReaderOwners returns the labels in the Answer.Owner of a shared lock. They are in the order of the
// readers' tokens, and omit readers whose label is not stored.
func ParseReaderOwners(list string) (owners []string) {
	for {
		digits, rest, _ := strings.Cut(list, " ")
		length, ok := ParseNumber(digits)
		if !ok || length > uint64(len(rest)) {
			return owners
		}
		owners = append(owners, rest[:length])
		list = rest[length:]
	}
}
