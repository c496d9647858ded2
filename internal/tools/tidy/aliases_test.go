package tidy

import (
	"go/ast"
	"iter"
	"regexp"
	"strings"
	"testing"
)

// For an alias, go doc prints the alias's own comment and nothing about its target. The comment
// must therefore link to the target and name its fields.
func TestAliasesNameTheirFields(t *testing.T) {
	report(t, opaqueAliases(nonTestFiles(t)))
}

// opaqueAliases finds what is missing from the comments of exported aliases in importable packages.
func opaqueAliases(list []*file) (violations []string) {
	members := map[string][]string{}
	for _, f := range list {
		for s := range exportedTypes(f) {
			name := f.ast.Name.Name + "." + s.Name.Name
			members[name] = append(members[name], exportedMembers(s.Type)...)
		}
	}
	for _, f := range list {
		if strings.Contains("/"+f.path, "/internal/") {
			continue
		}
		for s, doc := range exportedTypes(f) {
			sel, ok := s.Type.(*ast.SelectorExpr)
			if !ok || !s.Assign.IsValid() {
				continue
			}
			target := sel.X.(*ast.Ident).Name + "." + sel.Sel.Name
			prefix := f.at(s) + ": the comment of " + s.Name.Name
			if !strings.Contains(doc, "["+target+"]") {
				violations = append(violations, prefix+" does not link to ["+target+"]")
			}
			for _, member := range members[target] {
				if !regexp.MustCompile(`\b` + member + `\b`).MatchString(doc) {
					violations = append(violations, prefix+" does not name "+member)
				}
			}
		}
	}
	return violations
}

// exportedTypes yields the exported types of f with their comments.
func exportedTypes(f *file) iter.Seq2[*ast.TypeSpec, string] {
	return func(yield func(*ast.TypeSpec, string) bool) {
		for _, d := range f.ast.Decls {
			group, ok := d.(*ast.GenDecl)
			if !ok {
				continue
			}
			for _, spec := range group.Specs {
				s, ok := spec.(*ast.TypeSpec)
				if ok && s.Name.IsExported() && !yield(s, group.Doc.Text()+s.Doc.Text()) {
					return
				}
			}
		}
	}
}

// exportedMembers lists the named fields of a struct or the methods of an interface.
func exportedMembers(typ ast.Expr) (names []string) {
	var fields []*ast.Field
	switch typ := typ.(type) {
	case *ast.StructType:
		fields = typ.Fields.List
	case *ast.InterfaceType:
		fields = typ.Methods.List
	}
	for _, field := range fields {
		for _, name := range field.Names {
			if name.IsExported() {
				names = append(names, name.Name)
			}
		}
	}
	return names
}

func TestOpaqueAliasIsFound(t *testing.T) {
	target := parse(t, "internal/b/b.go", "package b\ntype S struct{ Err, Name, hidden int }\ntype I interface{ Do() }\n")
	check := func(path, src string, says ...string) {
		t.Helper()
		wantViolations(t, opaqueAliases([]*file{target, parse(t, path, "package a\n"+src)}), says...)
	}
	check("a.go", "// S is [b.S], with Err and Name.\ntype S = b.S\n")
	check("a.go", "// S is [b.S], with ErrHeld and Name.\ntype S = b.S\n", "does not name Err")
	check("a.go", "type (\n// I does.\nI = b.I\n)\n", "does not link to [b.I]", "does not name Do")
	check("internal/a/a.go", "type S = b.S\n")
}
