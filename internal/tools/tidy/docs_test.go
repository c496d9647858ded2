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
	if isInternal(f.path) || !hasExample([]*file{f}) {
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

// TestGoInTheManualIsCompiled requires each Go block of a page to be part of a Go file, which CI compiles.
func TestGoInTheManualIsCompiled(t *testing.T) {
	var code strings.Builder
	for _, f := range goFiles(t) {
		code.WriteString(unindented(f.text))
	}
	for _, page := range findFiles(t, os.DirFS(root), isPage) {
		report(t, uncompiled(page, readText(t, page), code.String()))
	}
}

var goBlock = regexp.MustCompile("(?s)```go\n(.*?)```")

func unindented(code string) string { return strings.ReplaceAll(code, "\t", "") }

// uncompiled finds the Go blocks of a page that code lacks. The command's tests run the block that is a whole program.
func uncompiled(page, text, code string) (violations []string) {
	for _, m := range goBlock.FindAllStringSubmatch(text, -1) {
		isProgram := page == "docs/getting-started.md" && strings.HasPrefix(m[1], "package main\n")
		if !isProgram && !strings.Contains(code, "\n"+unindented(m[1])) {
			violations = append(violations, page+": no Go file has this example:\n"+m[1])
		}
	}
	return violations
}

func TestUncompiledExampleIsFound(t *testing.T) {
	wantViolations(t, uncompiled("a.md", "```go\n\tone()\n```\n```go\ntwo()\n```\n", "\none()\n// two()\n"), "two()")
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

func TestManualShowsTheSlotsThatAreTested(t *testing.T) {
	slots := regexp.MustCompile(`\?slots=[\d,]+`).FindAllString(readText(t, "test/integration/lockers_test.go"), -1)
	if len(slots) == 0 {
		t.Fatal("the test names no slots")
	}
	for _, text := range slots {
		if !strings.Contains(readText(t, "docs/benchmarks.md"), text) {
			t.Errorf("docs/benchmarks.md does not show %s", text)
		}
	}
}
