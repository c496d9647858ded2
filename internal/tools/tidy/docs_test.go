package tidy

import (
	"go/ast"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestExamplesWorkElsewhere(t *testing.T) {
	for _, f := range goFiles(t) {
		report(t, internalInExample(f))
	}
}

// internalInExample finds imports that keep an example from compiling outside of
// this repository, where users paste it.
func internalInExample(f *file) (violations []string) {
	if !hasExample([]*file{f}) {
		return nil
	}
	for _, p := range f.imports() {
		if isInternal(p) {
			violations = append(violations, f.path+": has an Example, and imports "+p+", which users cannot")
		}
	}
	return violations
}

func hasExample(list []*file) bool {
	for _, f := range list {
		for _, d := range f.ast.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if ok && f.isTest() && fn.Recv == nil && strings.HasPrefix(fn.Name.Name, "Example") {
				return true
			}
		}
	}
	return false
}

func TestInternalInExampleIsFound(t *testing.T) {
	const imports = "package a_test\nimport (\"example.org/m/a\"; \"example.org/m/internal/b\")\n"
	wantViolations(t, internalInExample(parse(t, "a/example_test.go", imports+"func ExampleA() {}\n")), "imports example.org/m/internal/b")
	wantViolations(t, internalInExample(parse(t, "a/a_test.go", imports+"func TestA() {}\n")))
}

// TestSentinelsAreExplained keeps docs/errors.md complete.
func TestSentinelsAreExplained(t *testing.T) {
	table := readText(t, "docs/errors.md")
	for _, f := range files(t, func(f *file) bool { return f.path == "errors.go" }) {
		report(t, unexplained(f, table))
	}
}

func unexplained(f *file, table string) (violations []string) {
	for _, d := range f.ast.Decls {
		group, ok := d.(*ast.GenDecl)
		if !ok || group.Tok != token.VAR {
			continue
		}
		for _, s := range group.Specs {
			name := s.(*ast.ValueSpec).Names[0].Name
			if strings.HasPrefix(name, "Err") && !strings.Contains(table, "\n| `"+name+"` |") {
				violations = append(violations, f.path+": docs/errors.md has no row for "+name)
			}
		}
	}
	return violations
}

func TestUnexplainedSentinelIsFound(t *testing.T) {
	f := parse(t, "errors.go", "package a\nvar (\n\tErrOne = 1\n\tErrTwo = 2\n)\n")
	wantViolations(t, unexplained(f, "| |\n| `ErrOne` | |\n"), "ErrTwo")
}

func TestArchitectureNamesRealFiles(t *testing.T) {
	report(t, missingFiles(readText(t, "docs/architecture.md")))
}

// missingFiles finds the paths in a page that do not exist, relative to the root.
func missingFiles(page string) (violations []string) {
	named := regexp.MustCompile("`([\\w/]+\\.(?:go|lua|md)|\\w+/[\\w/]+)`")
	for _, m := range named.FindAllStringSubmatch(page, -1) {
		if _, err := os.Stat(filepath.Join(root, m[1])); err != nil {
			violations = append(violations, "docs/architecture.md: "+err.Error())
		}
	}
	return violations
}

func TestMissingFileIsFound(t *testing.T) {
	wantViolations(t, missingFiles("`internal/tools/tidy`, `internal/lost`, `README.md`, `gone.go`"), "lost", "gone.go")
}

// This test is not in test/integration, whose cached result would outlast a change in the manual.
func TestManualShowsHowToSpreadNames(t *testing.T) {
	source := readText(t, "test/integration/lockers_test.go")
	_, code, _ := strings.Cut(source, "// docs begin\n")
	code, rest, _ := strings.Cut(code, "\n// docs end\n")
	slots := regexp.MustCompile(`\?slots=[\d,]+`).FindAllString(rest, -1)
	if len(slots) == 0 {
		t.Fatal("the test names no slots")
	}
	page := readText(t, "docs/benchmarks.md")
	for _, text := range append(slots, "```go\n"+code+"```\n") {
		if !strings.Contains(page, text) {
			t.Errorf("docs/benchmarks.md does not show:\n%s", text)
		}
	}
}
