package main

import (
	"errors"
	"strings"

	"golang.org/x/tools/go/packages"
)

// load type-checks the matching packages, their tests and all their dependencies. It keeps the
// function bodies of dependencies, because the analyzers learn from them which functions wrap
// Printf and which never return.
func load(sys system, patterns []string) ([]*packages.Package, error) {
	// go/packages ignores a pattern that matches nothing, so a typo would leave code unchecked.
	warnings, err := sys.goList(append([]string{"-find", "--"}, patterns...)...)
	if err != nil {
		return nil, err
	}
	if strings.Contains(warnings, "matched no packages") {
		return nil, errors.New(warnings)
	}
	return packages.Load(&packages.Config{
		// Without NeedEmbedFiles, the go command would not resolve embed patterns.
		Mode:  packages.LoadAllSyntax | packages.NeedModule | packages.NeedForTest | packages.NeedEmbedFiles,
		Env:   sys.environ(),
		Tests: true,
	}, patterns...)
}

// loadErrors returns the import, syntax and type errors of pkgs and their dependencies.
func loadErrors(pkgs []*packages.Package) (problems []string) {
	for pkg := range packages.Postorder(pkgs) {
		for _, err := range pkg.Errors {
			problems = append(problems, err.Error())
		}
	}
	return problems
}
