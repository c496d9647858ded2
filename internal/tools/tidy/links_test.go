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
	for _, page := range findFiles(t, repo, isPage) {
		report(t, deadLinks(repo, page, readText(t, page)))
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

func TestCitedPagesExist(t *testing.T) {
	repo := os.DirFS(root)
	ownURL := "https://" + modulePath(t) + "/blob/HEAD/" // see internal/tools/rename
	for _, name := range findFiles(t, repo, mayCitePages) {
		report(t, deadCitations(repo, name, strings.ReplaceAll(readText(t, name), ownURL, "")))
	}
}

// mayCitePages selects source code, scripts and YAML. It excludes testdata, which records earlier
// versions, and the tests that invent the pages of a repository.
func mayCitePages(name string) bool {
	if inTestdata(name) || path.Dir(name) == "internal/tools/tidy" || name == "internal/tools/rename/main_test.go" {
		return false
	}
	return isSource(name) || name == "Makefile" || path.Ext(name) == ".yml" || path.Ext(name) == ".yaml"
}

var (
	webAddress = regexp.MustCompile(`https?://\S+`)
	escape     = regexp.MustCompile(`\\[nt]`)
	citation   = regexp.MustCompile(`([\w./-]*\w\.md)\b(?:#([\w-]+))?`)
)

// deadCitations finds the pages and headings that a file cites but the repository does not have. A path
// may be relative to the file or to the root.
func deadCitations(repo fs.FS, name, text string) (violations []string) {
	if !strings.Contains(text, ".md") {
		return nil // much faster than the patterns
	}
	text = webAddress.ReplaceAllString(escape.ReplaceAllString(text, " "), "")
	for _, m := range citation.FindAllStringSubmatch(text, -1) {
		page, anchor := m[1], m[2]
		if strings.HasSuffix(name, "_test.go") && !strings.Contains(page, "/") {
			continue // a temporary file, or the last part of a path
		}
		if !exists(repo, path.Join(".", page), anchor) && !exists(repo, path.Join(path.Dir(name), page), anchor) {
			violations = append(violations, name+": cites "+m[0]+", which does not exist")
		}
	}
	return violations
}

func TestDeadCitationIsFound(t *testing.T) {
	repo := fstest.MapFS{"docs/a.md": {Data: []byte("# Top\n")}, "b/README.md": {}}
	const text = `See\ndocs/a.md#top, ../docs/a.md, README.md, https://example.org/c.md, docs/a.md#end, docs/gone.md and temp.md.`
	wantViolations(t, deadCitations(repo, "b/b.go", text), "#end", "docs/gone.md", "temp.md")
	wantViolations(t, deadCitations(repo, "b/b_test.go", text), "#end", "docs/gone.md")
}

func isPage(name string) bool { return path.Ext(name) == ".md" }

func inTestdata(name string) bool { return strings.Contains("/"+name, "/testdata/") }

// findFiles returns the paths that keep selects, apart from build output and downloads.
func findFiles(t *testing.T, repo fs.FS, keep func(name string) bool) (names []string) {
	t.Helper()
	err := fs.WalkDir(repo, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains([]string{".git", "bin", "dist", "node_modules"}, d.Name()):
			return fs.SkipDir
		case !d.IsDir() && keep(name):
			names = append(names, name)
		}
		return nil
	})
	if err != nil || len(names) == 0 {
		t.Fatalf("found %d files: %v", len(names), err)
	}
	return names
}
