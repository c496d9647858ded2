package tidy

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// These limits keep the manual short enough to read. Words are counted as by wc -w.
const (
	maxManualWords = 34000
	maxReadmeWords = 800
)

func isPage(name string) bool { return path.Ext(name) == ".md" }

func inTestdata(name string) bool { return strings.Contains("/"+name, "/testdata/") }

// inManual excludes the pages of the tests, which are mostly data.
func inManual(name string) bool {
	return isPage(name) && !strings.HasPrefix(name, "test/") && !inTestdata(name)
}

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

func TestManualIsShort(t *testing.T) {
	report(t, tooManyWords(t, os.DirFS(root)))
}

func tooManyWords(t *testing.T, repo fs.FS) (violations []string) {
	t.Helper()
	total := 0
	for _, page := range findFiles(t, repo, inManual) {
		text, err := fs.ReadFile(repo, page)
		if err != nil {
			t.Fatal(err)
		}
		words := len(strings.Fields(string(text)))
		if page == "README.md" && words > maxReadmeWords {
			violations = append(violations, fmt.Sprintf("README.md has %d words, want at most %d", words, maxReadmeWords))
		}
		total += words
	}
	if total > maxManualWords {
		violations = append(violations, fmt.Sprintf("the manual has %d words, want at most %d", total, maxManualWords))
	}
	return violations
}

func TestLongManualIsFound(t *testing.T) {
	words := func(n int) *fstest.MapFile { return &fstest.MapFile{Data: []byte(strings.Repeat("word\n", n))} }
	repo := fstest.MapFS{
		"README.md":          words(maxReadmeWords),
		"locktest/README.md": words(maxManualWords - maxReadmeWords),
		"test/a.md":          words(1),
		"a/testdata/a.md":    words(1),
		"bin/a.md":           words(1),
	}
	wantViolations(t, tooManyWords(t, repo))
	repo["README.md"] = words(maxReadmeWords + 1)
	wantViolations(t, tooManyWords(t, repo), "README.md has", "the manual has")
}
