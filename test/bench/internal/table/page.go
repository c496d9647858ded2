package table

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
)

// part is generated text. On the page it stands between two marks that carry its name. All text
// outside of marks is written by hand, and is kept.
type part struct {
	name string
	text string
}

func beginMark(name string) string {
	return "<!-- begin " + name + ": written by `make bench`; do not edit -->\n"
}

func endMark(name string) string { return "<!-- end " + name + " -->\n" }

// rewritePage replaces the parts in the page at path. If there is no such file, it makes one that
// has only the parts.
func rewritePage(path string, parts []part) error {
	page, err := withParts(path, parts)
	if err != nil {
		return err
	}
	return os.WriteFile(path, []byte(page), 0o644)
}

// checkPage fails if the page at path lacks the marks of one of the parts.
func checkPage(path string, parts []part) error {
	_, err := withParts(path, parts)
	return err
}

// withParts returns the page at path with the parts in their places.
func withParts(path string, parts []part) (string, error) {
	raw, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return joinParts(parts), nil
	}
	if err != nil {
		return "", err
	}
	page := string(raw)
	for _, p := range parts {
		before, rest, _ := strings.Cut(page, beginMark(p.name))
		_, after, found := strings.Cut(rest, endMark(p.name))
		if !found {
			return "", fmt.Errorf("%s has no section between %q and %q", path, beginMark(p.name), endMark(p.name))
		}
		page = before + p.marked() + after
	}
	return page, nil
}

func joinParts(parts []part) string {
	var b strings.Builder
	for _, p := range parts {
		b.WriteString(p.marked())
	}
	return b.String()
}

// marked returns the text between its marks. Markdown needs the empty lines around a table.
func (p part) marked() string {
	return beginMark(p.name) + "\n" + strings.TrimSpace(p.text) + "\n\n" + endMark(p.name)
}
