package main

import (
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"golang.org/x/tools/go/analysis"
	"golang.org/x/tools/go/analysis/checker"
	"golang.org/x/tools/go/analysis/suite/vet"
	"golang.org/x/tools/go/packages"
)

// analyze returns the findings of vet's analyzers in pkgs.
func analyze(pkgs []*packages.Package) (problems []string, err error) {
	help, err := exec.Command("go", "tool", "vet", "help").Output()
	if err != nil {
		return nil, fmt.Errorf("go tool vet help: %w", err)
	}
	analyzers, err := listedAnalyzers(string(help))
	if err != nil {
		return nil, err
	}
	graph, err := checker.Analyze(append(analyzers, newline), pkgs, nil)
	if err != nil {
		return nil, err
	}
	// Dependencies come first, so the first error is a cause and not a consequence.
	for action := range graph.All() {
		if action.Err != nil {
			return nil, fmt.Errorf("%s: %w", action, action.Err)
		}
		if action.IsRoot {
			for _, d := range action.Diagnostics {
				problems = append(problems, fmt.Sprintf("%s: %s", action.Package.Fset.Position(d.Pos), d.Message))
			}
		}
	}
	return problems, nil
}

// listedAnalyzers returns the analyzers that vet's help text lists. The suite of x/tools may have
// more, but other systems should follow the same rules as the one that go vet checks.
func listedAnalyzers(help string) (analyzers []*analysis.Analyzer, err error) {
	_, list, _ := strings.Cut(help, "Registered analyzers:\n\n")
	list, _, _ = strings.Cut(list, "\n\n")
	for line := range strings.Lines(list) {
		name, _, _ := strings.Cut(strings.TrimSpace(line), " ")
		i := slices.IndexFunc(vet.Suite, func(a *analysis.Analyzer) bool { return a.Name == name })
		if i < 0 {
			return nil, fmt.Errorf("go vet has the analyzer %s, but crossvet does not: update golang.org/x/tools", name)
		}
		analyzers = append(analyzers, vet.Suite[i])
	}
	if len(analyzers) == 0 {
		return nil, errors.New("go tool vet help lists no analyzers")
	}
	return analyzers, nil
}
