package config

import (
	"cmp"
	"fmt"
	"io"

	"go.yaml.in/yaml/v3"
)

// The limits of input, as docs/reference.md states them.
const (
	maxConfigBytes = 64 << 10
	// maxConfigEntries is needed in addition to the size limit, because package yaml compares each key with every
	// other.
	maxConfigEntries = 256
	maxPEMBytes      = 4 << 20
)

// tooLarge is the error for input of more than limit bytes.
func tooLarge(what string, limit int) error {
	return fmt.Errorf("%s is larger than %d KiB", what, limit>>10)
}

// readAtMost reads all of the file at path from r, unless it has more than limit bytes.
func readAtMost(r io.Reader, path string, limit int) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(r, int64(limit)+1))
	if len(text) > limit {
		return nil, tooLarge(path, limit)
	}
	return text, err
}

// checkExpandedSize checks a document against the limits. An alias counts as the value that it
// stands for.
func checkExpandedSize(root *yaml.Node) error {
	entries := []*yaml.Node{root}
	size := 0
	for i := 0; i < len(entries); i++ {
		n := cmp.Or(entries[i].Alias, entries[i])
		entries = append(entries, n.Content...)
		size += len(n.Value)
		switch {
		case len(entries[1:]) > maxConfigEntries:
			return fmt.Errorf("it has more than %d keys and values", maxConfigEntries)
		case size > maxConfigBytes:
			return tooLarge("with its aliases expanded, it", maxConfigBytes)
		}
	}
	return nil
}
