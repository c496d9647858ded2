package tidy

import (
	"fmt"
	"go/ast"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// go doc shows nothing of the type behind an alias, so the aliases' comments repeat parts of package backend.
func TestAliasCommentsAreTrue(t *testing.T) {
	packages := byPackage(publishedFiles(t))
	for _, pkg := range packages {
		report(t, outdatedAliases(pkg, packages["backend"]))
	}
}

// outdatedAliases compares the exported aliases of one package with their types in backend.
func outdatedAliases(pkg, backend []*file) (violations []string) {
	originals := map[string]ast.TypeSpec{}
	for _, s := range typeSpecs(backend...) {
		originals["backend."+s.Name.Name] = s
	}
	for _, alias := range typeSpecs(pkg...) {
		original, ok := originals[source(alias.Type)]
		if !ok || !alias.Assign.IsValid() || !alias.Name.IsExported() {
			continue
		}
		comment := alias.Doc.Text()
		compare := func(got, want []string) {
			if !slices.Equal(got, want) {
				violations = append(violations, fmt.Sprintf("%s: the comment of %s lists %q, want %q", pkg[0].pkg(), alias.Name, got, want))
			}
		}
		compare(listedMembers(comment), members(original, backend))
		compare(submatches(quoted, comment, listItem), submatches(quoted, fieldComments(original), listItem))
	}
	return violations
}

var (
	codeLine = regexp.MustCompile(`(?m)^\t[^/\n]+`) // without its comment
	listItem = regexp.MustCompile(`(?m)^  - .*`)
	quoted   = regexp.MustCompile(`"(\w+)"`)
)

// submatches returns the group of each match of pattern in the selected lines of text.
func submatches(pattern *regexp.Regexp, text string, lines *regexp.Regexp) (list []string) {
	for _, m := range pattern.FindAllStringSubmatch(strings.Join(lines.FindAllString(text, -1), "\n"), -1) {
		list = append(list, m[1])
	}
	return list
}

// listedMembers returns the fields and methods in a comment, sorted.
func listedMembers(comment string) (list []string) {
	for _, line := range codeLine.FindAllString(comment, -1) {
		list = append(list, strings.Join(strings.Fields(line), " "))
	}
	slices.Sort(list)
	return list
}

// members returns the exported fields and methods of a type, sorted. It omits the methods that only
// packages errors and fmt call.
func members(s ast.TypeSpec, pkg []*file) (list []string) {
	_, isInterface := s.Type.(*ast.InterfaceType)
	for _, field := range fields(s) {
		if embedded, local := field.Type.(*ast.Ident); field.Names == nil && (isInterface || !local || embedded.IsExported()) {
			list = append(list, source(field.Type))
		}
		for _, name := range field.Names {
			if isInterface {
				list = append(list, signature(name, field.Type))
			} else if name.IsExported() {
				list = append(list, name.Name+" "+source(field.Type))
			}
		}
	}
	for _, f := range pkg {
		for _, d := range f.ast.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if ok && receiver(fn) == s.Name.Name && fn.Name.IsExported() && !slices.Contains([]string{"Error", "Unwrap", "String"}, fn.Name.Name) {
				list = append(list, signature(fn.Name, fn.Type))
			}
		}
	}
	slices.Sort(list)
	return list
}

func signature(name *ast.Ident, typ ast.Expr) string {
	return name.Name + strings.TrimPrefix(source(typ), "func")
}

// fields returns the fields of a struct or the methods of an interface.
func fields(s ast.TypeSpec) []*ast.Field {
	switch typ := s.Type.(type) {
	case *ast.StructType:
		return typ.Fields.List
	case *ast.InterfaceType:
		return typ.Methods.List
	}
	return nil
}

func fieldComments(s ast.TypeSpec) (text string) {
	for _, field := range fields(s) {
		text += field.Doc.Text()
	}
	return text
}

// Users can name every type and constant of package backend without importing it.
func TestRootHasEveryNameOfBackend(t *testing.T) {
	packages := byPackage(publishedFiles(t))
	report(t, missingAliases(packages["."], packages["backend"]))
}

func missingAliases(pkg, backend []*file) (violations []string) {
	have := topLevelNames(pkg)
	for _, name := range topLevelNames(backend) {
		if !slices.Contains(have, name) {
			violations = append(violations, "package redlock has no alias of backend."+name)
		}
	}
	return violations
}

// topLevelNames returns the exported functions, types, constants and variables of a package.
func topLevelNames(pkg []*file) (names []string) {
	for _, f := range pkg {
		for n := range ast.Preorder(f.ast) {
			switch n := n.(type) {
			case *ast.FuncDecl:
				if n.Recv == nil {
					names = append(names, n.Name.Name)
				}
			case *ast.TypeSpec:
				names = append(names, n.Name.Name)
			case *ast.ValueSpec:
				for _, name := range n.Names {
					names = append(names, name.Name)
				}
			}
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return !ast.IsExported(name) })
}

func TestMissingAliasIsFound(t *testing.T) {
	backend := parse(t, "backend/b.go", "package backend\ntype Mode int\nconst Shared, own Mode = 1, 2\ntype Vote int\nfunc (Vote) String() string")
	root := parse(t, "a.go", "package a\ntype Vote = backend.Vote")
	wantViolations(t, missingAliases([]*file{root}, []*file{backend}), "backend.Mode", "backend.Shared")
}

func TestOutdatedAliasIsFound(t *testing.T) {
	const original = `package backend
type Vote struct {
	// State is:
	//   - "ok"
	State, Node string
	Why Reason
	private int
}
func (Vote) String() string
type Keeper interface{ Keep(d int) error }
`
	aliases := parse(t, "a.go", `package a
// Vote has:
//
//	Node  string // a comment
//	State string
//	Why   Reason
//
// The values are:
//   - "ok"
type Vote = backend.Vote
// Keeper has:
//
//	Keep(d int) error
type Keeper = backend.Keeper
`)
	after := func(from, to string) []string {
		return outdatedAliases([]*file{aliases}, []*file{parse(t, "backend/b.go", strings.Replace(original, from, to, 1))})
	}
	wantViolations(t, after("", ""))
	wantViolations(t, after("private", "Added"), "Added int")
	wantViolations(t, after(", Node", ""), "Node string")
	wantViolations(t, after("Why Reason", "Why error"), "Why error")
	wantViolations(t, after("String()", "Label()"), "Label() string")
	wantViolations(t, after("d int", "d uint"), "Keep(d uint) error")
	wantViolations(t, after(`"ok"`, `"ok" or "new"`), "new")
}
