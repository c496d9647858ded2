package main

import (
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
)

var (
	// Other module paths do not reveal where the repository's files can be viewed.
	gitHubRepository = regexp.MustCompile(`^github\.com/[^/]+/[^/]+$`)
	// unlisted matches the Go files that the reference on pkg.go.dev does not show.
	unlisted = regexp.MustCompile(`^test/|(^|/)(internal|testdata)/|_test\.go$`)
	// citedPage matches a page's path from the root of the repository, unless it is part of a URL.
	citedPage = regexp.MustCompile(`([\s(])((?:[\w-]+/)+[\w-]+\.md)\b`)
)

// linkPages turns the pages that the comments of a public Go file cite into URLs, so that readers of
// pkg.go.dev can follow them. The file's name begins with root.
func linkPages(root, name string, text []byte, module string) ([]byte, error) {
	rel, err := filepath.Rel(root, name)
	if err != nil {
		return nil, err
	}
	if filepath.Ext(name) != ".go" || unlisted.MatchString(filepath.ToSlash(rel)) || !gitHubRepository.MatchString(module) {
		return text, nil
	}
	f, err := parser.ParseFile(token.NewFileSet(), name, text, parser.ParseComments)
	if err != nil {
		return nil, err
	}
	url := []byte("${1}https://" + module + "/blob/HEAD/${2}")
	for _, c := range slices.Backward(f.Comments) { // so that the remaining offsets stay valid
		start, end := c.Pos()-f.FileStart, c.End()-f.FileStart
		text = slices.Concat(text[:start], citedPage.ReplaceAll(text[start:end], url), text[end:])
	}
	return text, nil
}
