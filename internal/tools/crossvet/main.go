// Command crossvet does for another system what go vet does, but from source. go vet would first
// compile every dependency and the standard library for that system, which takes many times longer.
//
//	go run ./internal/tools/crossvet darwin/arm64 ./...
//
// It reports load errors, type errors and the findings of vet's analyzers in the matching packages
// and their tests, with cgo disabled. It exits with status 1 if it reports anything.
package main

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
)

func main() {
	os.Exit(run(os.Args[1:], os.Stderr))
}

// run returns the exit status.
func run(args []string, out io.Writer) int {
	if len(args) < 2 {
		fmt.Fprintln(out, "usage: crossvet GOOS/GOARCH PATTERN...")
		return 1
	}
	problems, err := check(args[0], args[1:])
	if err != nil {
		problems = []string{"crossvet: " + err.Error()}
	}
	if len(problems) == 0 {
		return 0
	}
	fmt.Fprintf(out, "# %s\n%s\n", args[0], strings.Join(problems, "\n"))
	return 1
}

// check returns the problems of the packages that match patterns on the system with the given name.
func check(name string, patterns []string) ([]string, error) {
	sys, err := parseSystem(name)
	if err != nil {
		return nil, err
	}
	pkgs, err := load(sys, patterns)
	if err != nil {
		return nil, err
	}
	problems := loadErrors(pkgs)
	if len(problems) == 0 {
		if err := compileUnusual(sys, pkgs); err != nil {
			return nil, err
		}
		if problems, err = analyze(pkgs); err != nil {
			return nil, err
		}
	}
	// A package is loaded both with and without its tests, so its problems are found twice.
	slices.Sort(problems)
	return slices.Compact(problems), nil
}
