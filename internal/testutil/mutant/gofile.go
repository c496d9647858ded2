package mutant

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"strings"
)

// goFile is the text of a Go file, and where its functions are.
type goFile struct {
	text  string
	pkg   string
	funcs []function
}

// function is a function or method that has a body.
type function struct {
	fileText string
	decl     *ast.FuncDecl
}

func parseGo(text string) (*goFile, error) {
	tree, err := parser.ParseFile(token.NewFileSet(), "", text, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	file := &goFile{text: text, pkg: tree.Name.Name}
	for _, decl := range tree.Decls {
		if fn, ok := decl.(*ast.FuncDecl); ok && fn.Body != nil {
			file.funcs = append(file.funcs, function{text, fn})
		}
	}
	return file, nil
}

// offset converts a position from parseGo. Each file is alone in its FileSet, and begins at 1.
func offset(pos token.Pos) int { return int(pos) - 1 }

// outsideBodies returns the texts before, between and after the bodies of the functions.
func (f *goFile) outsideBodies() []string {
	var parts []string
	from := 0
	for _, fn := range f.funcs {
		parts = append(parts, f.text[from:offset(fn.decl.Body.Pos())])
		from = offset(fn.decl.Body.End())
	}
	return append(parts, f.text[from:])
}

func (fn function) text(from, to token.Pos) string { return fn.fileText[offset(from):offset(to)] }

func (fn function) textOf(node ast.Node) string { return fn.text(node.Pos(), node.End()) }

func (fn function) body() string { return fn.textOf(fn.decl.Body) }

func (fn function) line() int {
	return 1 + strings.Count(fn.fileText[:offset(fn.decl.Pos())], "\n")
}

// renamed returns the whole declaration under another name.
func (fn function) renamed(name string) string {
	return fn.text(fn.decl.Pos(), fn.decl.Name.Pos()) + name + fn.text(fn.decl.Name.End(), fn.decl.End())
}

// canForward reports whether header and forwardTo make a function that behaves as fn does.
// They know no type parameters, and recover works only in the function that was deferred.
func (fn function) canForward() bool {
	return fn.decl.Type.TypeParams == nil && !strings.Contains(fn.body(), "recover()")
}

// header returns the declaration without its body. The receiver and the parameters get
// new names, because the old ones may be blank or missing.
func (fn function) header() string {
	var receiver, results string
	if fn.decl.Recv != nil {
		receiver = "(receiver " + fn.textOf(fn.decl.Recv.List[0].Type) + ")"
	}
	if fn.decl.Type.Results != nil {
		results = strings.Join(fn.types(fn.decl.Type.Results), ", ")
	}
	var params []string
	for i, typ := range fn.types(fn.decl.Type.Params) {
		params = append(params, fmt.Sprintf("p%d %s", i, typ))
	}
	return fmt.Sprintf("func %s %s(%s) (%s)", receiver, fn.decl.Name.Name, strings.Join(params, ", "), results)
}

// forwardTo returns a statement for a function with fn's header. It leaves the work to callee.
func (fn function) forwardTo(callee string) string {
	var args []string
	for i, typ := range fn.types(fn.decl.Type.Params) {
		arg := fmt.Sprintf("p%d", i)
		if strings.HasPrefix(typ, "...") {
			arg += "..."
		}
		args = append(args, arg)
	}
	call := callee + "(" + strings.Join(args, ", ") + ")"
	if fn.decl.Recv != nil {
		call = "receiver." + call
	}
	if fn.decl.Type.Results.NumFields() == 0 {
		return call
	}
	return "return " + call
}

// types returns the type of each parameter or result: "a, b int" gives two.
func (fn function) types(fields *ast.FieldList) []string {
	var types []string
	for _, field := range fields.List {
		for range max(1, len(field.Names)) {
			types = append(types, fn.textOf(field.Type))
		}
	}
	return types
}
