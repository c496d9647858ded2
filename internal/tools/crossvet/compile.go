package main

import (
	"cmp"
	"go/ast"
	"go/build"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

// compileUnusual compiles the packages that contain something which only the compiler or the
// assembler can check. That is slow, but ordinary Go code does not need it.
func compileUnusual(sys system, pkgs []*packages.Package) error {
	var paths []string
	for _, pkg := range pkgs {
		if needsCompiler(pkg) {
			paths = append(paths, cmp.Or(pkg.ForTest, pkg.PkgPath))
		}
	}
	if len(paths) == 0 {
		return nil
	}
	_, err := sys.goList(append([]string{"-export", "-test"}, paths...)...)
	return err
}

// needsCompiler reports whether pkg has assembly, a function without a body, or a compiler
// directive such as go:embed in a file that the tests on Linux do not compile anyway.
func needsCompiler(pkg *packages.Package) bool {
	return len(pkg.OtherFiles) > 0 || slices.ContainsFunc(pkg.Syntax, func(file *ast.File) bool {
		return slices.ContainsFunc(file.Decls, lacksBody) ||
			hasDirective(file) && !builtOnLinux(pkg.Fset.File(file.FileStart).Name())
	})
}

func lacksBody(decl ast.Decl) bool {
	fn, ok := decl.(*ast.FuncDecl)
	return ok && fn.Body == nil
}

func hasDirective(file *ast.File) bool {
	for _, group := range file.Comments {
		for _, c := range group.List {
			if strings.HasPrefix(c.Text, "//go:") && !strings.HasPrefix(c.Text, "//go:build ") {
				return true
			}
		}
	}
	return false
}

func builtOnLinux(path string) bool {
	linux := build.Default
	linux.GOOS, linux.GOARCH = "linux", "amd64"
	match, err := linux.MatchFile(filepath.Split(path))
	return err == nil && match
}
