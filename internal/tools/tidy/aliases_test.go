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
	var code strings.Builder
	for _, f := range pkg {
		code.WriteString(f.text)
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
		var values []string // of the types that have no alias
		for _, typ := range submatches(qualified, comment, codeLine) {
			values = append(values, constants(typ, backend)...)
		}
		compare(submatches(qualified, comment, listItem), values)
		for _, name := range constants(original.Name.Name, backend) {
			if !strings.Contains(code.String(), "= backend."+name+"\n") {
				violations = append(violations, fmt.Sprintf("%s: %s lacks the constant %s", pkg[0].pkg(), alias.Name, name))
			}
		}
	}
	return violations
}

var (
	codeLine  = regexp.MustCompile(`(?m)^\t[^/\n]+`) // without its comment
	listItem  = regexp.MustCompile(`(?m)^  - .*`)
	quoted    = regexp.MustCompile(`"(\w+)"`)
	qualified = regexp.MustCompile(`\bbackend\.(\w+)`)
)

// submatches returns the group of each match of pattern in the selected lines of text.
func submatches(pattern *regexp.Regexp, text string, lines *regexp.Regexp) (list []string) {
	for _, m := range pattern.FindAllStringSubmatch(strings.Join(lines.FindAllString(text, -1), "\n"), -1) {
		list = append(list, m[1])
	}
	return list
}

// listedMembers returns the fields and methods in a comment, sorted and as package backend would write them.
func listedMembers(comment string) (list []string) {
	for _, line := range codeLine.FindAllString(comment, -1) {
		list = append(list, qualified.ReplaceAllString(strings.Join(strings.Fields(line), " "), "$1"))
	}
	slices.Sort(list)
	return list
}

// members returns the exported fields and methods of a type, sorted. It omits the methods that only
// packages errors and fmt call.
func members(s ast.TypeSpec, pkg []*file) (list []string) {
	_, isInterface := s.Type.(*ast.InterfaceType)
	for _, field := range fields(s) {
		if field.Names == nil {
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

// constants returns the names of the exported constants of a type.
func constants(typ string, pkg []*file) (names []string) {
	for _, f := range pkg {
		ofType := false
		for n := range ast.Preorder(f.ast) {
			s, ok := n.(*ast.ValueSpec)
			if !ok {
				continue
			}
			if s.Type != nil || s.Values != nil { // otherwise it continues an iota
				ofType = s.Type != nil && source(s.Type) == typ
			}
			if ofType && s.Names[0].IsExported() {
				names = append(names, s.Names[0].Name)
			}
		}
	}
	return names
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
type Mode int
const ( Exclusive Mode = iota )
const ( Late Reason = "late" )
`
	aliases := parse(t, "a.go", `package a
// Vote has:
//
//	Node  string // a comment
//	State string
//	Why   backend.Reason
//
// The values are:
//   - "ok"
//   - [backend.Late]
type Vote = backend.Vote
// Keeper has:
//
//	Keep(d int) error
type Keeper = contract.Keeper
type Mode = backend.Mode
const Exclusive = backend.Exclusive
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
	wantViolations(t, after("Late", "Early"), "Early")
	wantViolations(t, after("iota", "iota; Shared"), "lacks the constant Shared")
}
