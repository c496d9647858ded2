//go:build linux

package compat

import (
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"example.com/redlock/test/internal/fixture"
)

// apiListing describes an API in lines that each stay true if something is added to it. The
// exception is an interface, whose methods stand in one line. Of an internal type it has only the name.
type apiListing struct {
	module string
	lines  []string
}

// listAPI returns the API of all that can be imported from the modules in the workspace at dir.
// It reads what the compiler has left in the build cache.
func listAPI(t *testing.T, dir string) []string {
	t.Helper()
	l := apiListing{module: modulePath(t, dir)}
	var public []string
	for _, path := range goList(t, dir, "-find", "-f", `{{if and .GoFiles (ne .Name "main")}}{{.ImportPath}}{{end}}`, "work") {
		if !strings.Contains(path+"/", "/internal/") {
			public = append(public, path)
		}
	}
	compiled := map[string]string{}
	for _, line := range goList(t, dir, slices.Concat([]string{"-export", "-f", "{{.ImportPath}} {{.Export}}"}, public)...) {
		path, file, _ := strings.Cut(line, " ")
		compiled[path] = file
	}
	packages := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(compiled[path])
	})
	for _, path := range public {
		pkg, err := packages.Import(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range pkg.Scope().Names() {
			if token.IsExported(name) {
				l.declare(pkg.Scope().Lookup(name))
			}
		}
	}
	slices.Sort(l.lines)
	return l.lines
}

func modulePath(t *testing.T, dir string) string {
	t.Helper()
	return goList(t, dir, "-find", "-f", "{{.ImportPath}}", ".")[0]
}

func goList(t *testing.T, dir string, args ...string) []string {
	t.Helper()
	out, err := output(dir, "go", append([]string{"list"}, args...)...)
	fixture.Must(t, err)
	return strings.Split(strings.TrimSpace(out), "\n")
}

func (l *apiListing) add(format string, args ...any) {
	l.lines = append(l.lines, fmt.Sprintf(format, args...))
}

// qualifier leaves out the module's path, which internal/tools/rename changes. It also leaves out
// the folders between internal and a package: no program can import that package, so it may move.
func (l *apiListing) qualifier(pkg *types.Package) string {
	if pkg.Path() == l.module {
		return pkg.Name()
	}
	if strings.HasPrefix(pkg.Path(), l.module+"/internal/") {
		return "internal/" + pkg.Name()
	}
	return strings.TrimPrefix(pkg.Path(), l.module+"/")
}

func (l *apiListing) name(o types.Object) string { return l.qualifier(o.Pkg()) + "." + o.Name() }

func (l *apiListing) declare(o types.Object) {
	switch o := o.(type) {
	case *types.Const:
		l.add("%s const %s = %s", l.name(o), l.text(o.Type()), o.Val().ExactString())
	case *types.Var:
		l.add("%s var %s", l.name(o), l.text(o.Type()))
	case *types.Func:
		l.add("%s %s", l.name(o), l.text(o.Type()))
	case *types.TypeName:
		if o.IsAlias() {
			l.add("%s = %s", l.name(o), l.text(o.Type()))
		} else {
			l.describe(l.name(o), o.Type().(*types.Named))
		}
	}
}

// describe adds a type with its fields and methods.
func (l *apiListing) describe(name string, typ *types.Named) {
	if s, isStruct := typ.Underlying().(*types.Struct); isStruct {
		l.add("%s type%s struct", name, l.constraints(typ.TypeParams()))
		l.fields(name, s)
		if types.Comparable(typ) {
			l.add("%s is comparable", name)
		}
	} else {
		l.add("%s type%s %s", name, l.constraints(typ.TypeParams()), l.text(typ.Underlying()))
	}
	for m := range types.NewMethodSet(types.NewPointer(typ)).Methods() {
		if m.Obj().Exported() {
			l.add("%s.%s method %s", name, m.Obj().Name(), l.text(m.Type()))
			if types.NewMethodSet(typ).Lookup(nil, m.Obj().Name()) != nil {
				l.add("%s.%s needs no pointer", name, m.Obj().Name())
			}
		}
	}
}

func (l *apiListing) fields(name string, s *types.Struct) {
	for f := range s.Fields() {
		if f.Exported() {
			l.add("%s.%s field %s", name, f.Name(), l.text(f.Type()))
		} else if inner, isStruct := f.Type().Underlying().(*types.Struct); isStruct && f.Embedded() {
			l.fields(name, inner)
		}
	}
}

func (l *apiListing) constraints(params *types.TypeParamList) (text string) {
	for p := range params.TypeParams() {
		text += "[" + p.String() + " " + l.text(p.Constraint()) + "]"
	}
	return text
}

// text spells a type without aliases and the names of parameters, on which no program depends.
func (l *apiListing) text(typ types.Type) string {
	switch typ := types.Unalias(typ).(type) {
	case *types.Pointer:
		return "*" + l.text(typ.Elem())
	case *types.Slice:
		return "[]" + l.text(typ.Elem())
	case *types.Map:
		return "map[" + l.text(typ.Key()) + "]" + l.text(typ.Elem())
	case *types.Signature:
		return "func" + l.constraints(typ.TypeParams()) + l.signature(typ)
	case *types.Interface:
		var methods []string
		for m := range typ.Methods() {
			methods = append(methods, m.Name()+l.signature(m.Signature()))
		}
		if !typ.IsMethodSet() { // a constraint
			for terms := range typ.EmbeddedTypes() {
				methods = append(methods, l.text(terms))
			}
		}
		return "interface{" + strings.Join(methods, "; ") + "}"
	}
	return types.TypeString(types.Unalias(typ), l.qualifier)
}

func (l *apiListing) signature(s *types.Signature) string {
	var params, results []string
	for v := range s.Params().Variables() {
		params = append(params, l.text(v.Type()))
	}
	if last := len(params) - 1; s.Variadic() {
		params[last] = "..." + strings.TrimPrefix(params[last], "[]")
	}
	for v := range s.Results().Variables() {
		results = append(results, l.text(v.Type()))
	}
	return "(" + strings.Join(params, ", ") + ") (" + strings.Join(results, ", ") + ")"
}
