package tidy

import (
	"go/ast"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// publishedFiles returns the files of the packages that pkg.go.dev lists, apart from the example programs.
func publishedFiles(t *testing.T) []*file {
	t.Helper()
	return slices.DeleteFunc(nonTestFiles(t), func(f *file) bool {
		return isInternal(f.path) || strings.HasPrefix(f.path, "test/") || strings.Contains("/"+f.path, "/examples/")
	})
}

func isInternal(name string) bool { return strings.Contains("/"+name+"/", "/internal/") }

func TestPackageCommentsMentionNothingPrivate(t *testing.T) {
	for _, pkg := range byPackage(publishedFiles(t)) {
		report(t, privateMentions(pkg))
	}
}

var (
	privatePath = regexp.MustCompile(`[\w*]+\.go\b|\binternal/[\w/]+`)
	camelCase   = regexp.MustCompile(`\b[a-z]+[A-Z]\w*`)
)

// privateMentions finds Go files, internal packages and private identifiers in the comment of one package.
// It recognises only identifiers of several words, because the others are also ordinary English.
func privateMentions(pkg []*file) (violations []string) {
	for _, f := range pkg {
		text := f.ast.Doc.Text()
		names := slices.DeleteFunc(camelCase.FindAllString(text, -1), func(word string) bool { return !hasIdentifier(pkg, word) })
		for _, name := range append(names, privatePath.FindAllString(text, -1)...) {
			violations = append(violations, f.path+": the package comment mentions "+name+": put notes for contributors below the package clause")
		}
	}
	return violations
}

func hasIdentifier(pkg []*file, name string) bool {
	for _, f := range pkg {
		for n := range ast.Preorder(f.ast) {
			if id, ok := n.(*ast.Ident); ok && id.Name == name {
				return true
			}
		}
	}
	return false
}

func TestPrivateMentionIsFound(t *testing.T) {
	f := parse(t, "a/doc.go", `// Package a calls readClock in run.go, and uses gRPC and internal/b.
package a

// See other.go.

func readClock() {}
`)
	wantViolations(t, privateMentions([]*file{f}), "readClock", "run.go", "internal/b")
}

// TestEveryPackageIsIntroduced checks that a reader can tell which packages concern them.
func TestEveryPackageIsIntroduced(t *testing.T) {
	module, overview := modulePath(t), readText(t, "doc.go")
	for _, f := range publishedFiles(t) {
		report(t, missingIntroduction(f, module, overview))
	}
}

func missingIntroduction(f *file, module, overview string) []string {
	if f.ast.Doc == nil || f.pkg() == "." || strings.Contains(overview, "["+module+"/"+f.pkg()+"]") {
		return nil
	}
	return []string{"doc.go: has no link to package " + f.pkg()}
}

func TestMissingIntroductionIsFound(t *testing.T) {
	const src = "// Package a helps.\npackage a\n"
	wantViolations(t, missingIntroduction(parse(t, "a/a.go", src), "m", "[m/a]"))
	wantViolations(t, missingIntroduction(parse(t, "a/a.go", src), "m", "[m/a/b]"), "no link to package a")
}

func TestAPIMentionsNoInternalType(t *testing.T) {
	for _, f := range publishedFiles(t) {
		if f.ast.Name.Name != "main" {
			report(t, internalTypes(parse(t, f.path, f.text)))
		}
	}
}

// internalTypes finds exported functions and types that mention an internal package, which users cannot name.
// It removes the private declarations from f.
func internalTypes(f *file) (violations []string) {
	var internal []string
	for _, p := range f.imports() {
		if isInternal(p) {
			internal = append(internal, path.Base(p))
		}
	}
	check := func(name *ast.Ident, typ ast.Expr) {
		if mentionsPackage(typ, internal) {
			violations = append(violations, f.at(name)+": "+name.Name+" mentions an internal type")
		}
	}
	ast.FileExports(f.ast)
	for _, d := range f.ast.Decls {
		if fn, ok := d.(*ast.FuncDecl); ok && (fn.Recv == nil || ast.IsExported(receiver(fn))) {
			check(fn.Name, fn.Type)
		}
	}
	for _, s := range typeSpecs(f) {
		check(s.Name, s.Type)
	}
	return violations
}

func mentionsPackage(typ ast.Expr, names []string) bool {
	for n := range ast.Preorder(typ) {
		if sel, ok := n.(*ast.SelectorExpr); ok && slices.Contains(names, source(sel.X)) {
			return true
		}
	}
	return false
}

func TestInternalTypeIsFound(t *testing.T) {
	f := parse(t, "a/a.go", `package a
import "m/internal/b"
type Opaque struct{ call b.Call }
type Open struct{ Call b.Call }
func (*Opaque) Send(b.Call) {}
func (*private) Send(b.Call) {}
`)
	wantViolations(t, internalTypes(f), "a.go:4: Open", "a.go:5: Send")
}
