package tidy

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

func TestLinksLeadSomewhere(t *testing.T) {
	repo := os.DirFS(root)
	for _, pattern := range []string{"*.md", "*/*.md", "cmd/*/*.md", "contrib/*/*.md"} {
		pages, err := fs.Glob(repo, pattern)
		if err != nil || len(pages) == 0 {
			t.Fatalf("no page matches %s: %v", pattern, err)
		}
		for _, page := range pages {
			report(t, deadLinks(repo, page, readText(t, page)))
		}
	}
}

var (
	codeBlock   = regexp.MustCompile("(?s)```.*?```")
	localLink   = regexp.MustCompile(`\]\(([^():\s]+)\)`)
	heading     = regexp.MustCompile(`(?m)^#+ (.*)`)
	punctuation = regexp.MustCompile(`[^\w -]`)
)

// deadLinks finds the links of a page to files or headings that the repository does not have.
func deadLinks(repo fs.FS, page, text string) (violations []string) {
	for _, m := range localLink.FindAllStringSubmatch(codeBlock.ReplaceAllString(text, ""), -1) {
		target, anchor, _ := strings.Cut(m[1], "#")
		if target == "" {
			target = path.Base(page)
		}
		if !exists(repo, path.Join(path.Dir(page), target), anchor) {
			violations = append(violations, page+": the link "+m[1]+" leads nowhere")
		}
	}
	return violations
}

// exists reports whether the repository has the file, and in it the anchor unless that is empty.
func exists(repo fs.FS, name, anchor string) bool {
	if anchor == "" {
		_, err := fs.Stat(repo, name)
		return err == nil
	}
	text, err := fs.ReadFile(repo, name)
	return err == nil && slices.Contains(anchors(string(text)), anchor)
}

// anchors returns the anchors that GitHub makes of the headings of a page.
func anchors(text string) []string {
	var list []string
	for _, m := range heading.FindAllStringSubmatch(codeBlock.ReplaceAllString(text, ""), -1) {
		words := punctuation.ReplaceAllString(strings.ToLower(m[1]), "")
		list = append(list, strings.ReplaceAll(words, " ", "-"))
	}
	return list
}

func TestDeadLinkIsFound(t *testing.T) {
	const page = "# A's top\n[a](#as-top) [b](../b.md#what-holds-and-when) [c](https://example.org/#x) [d](../b.md#comment) [e](gone.md)\n"
	repo := fstest.MapFS{
		"docs/a.md": {Data: []byte(page)},
		"b.md":      {Data: []byte("## What holds, and when\n```\n# comment\n```\n")},
	}
	wantViolations(t, deadLinks(repo, "docs/a.md", page), "#comment", "gone.md")
}
