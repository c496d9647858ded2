// Command typecheck looks for errors in packages as another operating system would build
// them. It reads the source only: a build compiles the standard library first, which takes
// a minute for each system.
//
//	typecheck darwin/arm64 ./... ./cmd/redlock/...
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "usage: typecheck SYSTEM/PROCESSOR PACKAGE...")
		os.Exit(2)
	}
	faults := check(os.Args[1], os.Args[2:])
	for _, err := range faults {
		fmt.Fprintln(os.Stderr, err)
	}
	if len(faults) > 0 {
		os.Exit(1)
	}
}

// source is a package as go list describes it.
type source struct {
	ImportPath, Dir string
	GoFiles         []string
	ImportMap       map[string]string
	Module          *struct {
		Main      bool
		GoVersion string
	}
	Error *struct{ Err string }
}

// check returns all errors in the packages that patterns name.
func check(platform string, patterns []string) (faults []error) {
	system, processor, _ := strings.Cut(platform, "/")
	list := exec.Command("go", append([]string{"list", "-e", "-deps", "-json=ImportPath,Dir,GoFiles,ImportMap,Module,Error"}, patterns...)...)
	list.Env = append(os.Environ(), "GOOS="+system, "GOARCH="+processor, "CGO_ENABLED=0")
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return []error{fmt.Errorf("go list: %w", err)}
	}
	c := checker{sizes: types.SizesFor("gc", processor), files: token.NewFileSet(), checked: map[string]*types.Package{}}
	packages := json.NewDecoder(bytes.NewReader(out))
	for packages.More() { // what is imported comes first
		var s source
		if err := packages.Decode(&s); err != nil {
			return append(faults, err)
		}
		faults = append(faults, c.check(s)...)
	}
	return faults
}

// checker knows the packages so far.
type checker struct {
	sizes   types.Sizes
	files   *token.FileSet
	checked map[string]*types.Package
}

// check checks one package, after those that it imports. The insides of functions are read
// in the project's own packages only.
func (c *checker) check(s source) (faults []error) {
	if s.Error != nil {
		return []error{errors.New(s.Error.Err)}
	}
	if s.ImportPath == "unsafe" {
		c.checked[s.ImportPath] = types.Unsafe
		return nil
	}
	own := s.Module != nil && s.Module.Main
	fault := func(err error) {
		if own {
			faults = append(faults, err)
		}
	}
	var files []*ast.File
	for _, name := range s.GoFiles {
		f, err := parser.ParseFile(c.files, filepath.Join(s.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			fault(err)
			continue
		}
		files = append(files, f)
	}
	conf := types.Config{
		Importer: imports{c.checked, s.ImportMap}, Sizes: c.sizes, IgnoreFuncBodies: !own, Error: fault,
	}
	if s.Module != nil && s.Module.GoVersion != "" {
		conf.GoVersion = "go" + s.Module.GoVersion
	}
	c.checked[s.ImportPath], _ = conf.Check(s.ImportPath, c.files, files, nil) // Error has heard of it
	return faults
}

// imports finds what a package imports among those that were checked. The standard library
// has copies of other modules, under names of their own.
type imports struct {
	checked map[string]*types.Package
	renamed map[string]string
}

func (i imports) Import(path string) (*types.Package, error) {
	if to, ok := i.renamed[path]; ok {
		path = to
	}
	if p := i.checked[path]; p != nil {
		return p, nil
	}
	return nil, fmt.Errorf("package %s is missing", path)
}
