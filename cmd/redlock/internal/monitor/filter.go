package monitor

import (
	"slices"
	"strings"
)

// filter is what the viewer has typed, after normalize. The empty filter selects all rows, but finds no text.
type filter string

func newFilter(query string) filter { return filter(normalize(strings.TrimSpace(query))) }

// normalize removes the differences that a viewer does not type.
func normalize(text string) string { return strings.ToLower(strings.ReplaceAll(text, "\u00a0", " ")) }

// finds reports whether one of texts contains f.
func (f filter) finds(texts ...string) bool {
	return f != "" && slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(normalize(text), string(f)) })
}
