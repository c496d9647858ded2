package tidy

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// CI runs every package, and those that use testing/synctest also without the race detector. A test that leaves itself
// out of those runs needs a step of its own, which selects it by name.
func TestTestsThatOptOutHaveAStep(t *testing.T) {
	for _, pkg := range byPackage(files(t, (*file).isTest)) {
		report(t, withoutStep(pkg, readText(t, "Makefile")))
	}
}

var (
	optsIn      = regexp.MustCompile(`\t(testaid\.OptIn\(|mutant\.Suite\{)`)
	skipsInRace = regexp.MustCompile(`testaid\.RaceDetector.*\{\s+t\.Skip`)
)

func withoutStep(pkg []*file, makefile string) (violations []string) {
	runsWithoutRace := slices.ContainsFunc(pkg, func(f *file) bool { return slices.Contains(f.imports(), "testing/synctest") })
	for _, f := range pkg {
		for _, fn := range f.funcs("Test") {
			body := f.text[fn.Pos()-f.ast.FileStart : fn.End()-f.ast.FileStart]
			optsOut := optsIn.MatchString(body) || skipsInRace.MatchString(body) && !runsWithoutRace
			if optsOut && !regexp.MustCompile(`-run=.*\b`+fn.Name.Name+`\b`).MatchString(makefile) {
				violations = append(violations, f.at(fn)+": no rule of the Makefile selects "+fn.Name.Name)
			}
		}
	}
	return violations
}

func TestTestWithoutAStepIsFound(t *testing.T) {
	f := parse(t, "a/a_test.go", "package a\nfunc TestPlain() {}\nfunc TestA() {\ttestaid.OptIn(t) }\n"+
		"func TestAB() {\ttestaid.OptIn(t) }\nfunc TestSlow() { if testaid.RaceDetector {\nt.Skip() } }\n")
	wantViolations(t, withoutStep([]*file{f}, "go test -run='^TestAB$$'"), "TestA", "TestSlow")
}

// listIn returns the words of a variable of the Makefile.
func listIn(t *testing.T, variable string) []string {
	t.Helper()
	m := regexp.MustCompile(`(?m)^` + variable + ` = ((.*\\\n)*.+)`).FindStringSubmatch(readText(t, "Makefile"))
	if m == nil {
		t.Fatalf("the Makefile has no %s", variable)
	}
	return strings.Fields(strings.ReplaceAll(m[1], `\`, ""))
}

func TestEverySuiteIsRun(t *testing.T) {
	steps := readText(t, ".ci/run") + readText(t, ".github/workflows/weekly.yml")
	targets := []string{"check", "test RACE=1", "test-race", "test-nightly", "sim", "sim-fresh", "mutants"}
	for _, name := range listIn(t, "SUITES") {
		targets = append(targets, "suite NAME="+name)
	}
	for _, target := range targets {
		if !strings.Contains(steps, " make "+target+"\n") {
			t.Errorf("neither .ci/run nor the weekly workflow runs make %s", target)
		}
	}
}

// TestMakeTestNamesRealTests is needed because go test ignores a name that matches no test.
func TestMakeTestNamesRealTests(t *testing.T) {
	tests := map[string]bool{}
	for _, f := range files(t, (*file).isTest) {
		for _, fn := range f.funcs("Test") {
			tests["./"+f.pkg()+" "+fn.Name.Name] = true
		}
	}
	for _, store := range append(listIn(t, "STORES"), "./test/integration") {
		if !tests[store+" TestConformance"] {
			t.Errorf("%s has no TestConformance for make test", store)
		}
	}
	for _, name := range listIn(t, "MAIN_PATHS") {
		if !tests["./cmd/redlock "+name] {
			t.Errorf("MAIN_PATHS in the Makefile names %s, which the command does not have", name)
		}
	}
}

// The Makefile selects nightly tests by the name of the function that calls testaid.Nightly. A call in a helper would
// leave its test out of both runs.
func TestNightlyIsCalledByTests(t *testing.T) {
	for _, f := range files(t, func(f *file) bool { return strings.HasSuffix(f.path, ".go") }) {
		report(t, nightlyOutsideTests(f))
	}
}

func nightlyOutsideTests(f *file) (violations []string) {
	for _, fn := range f.funcs("") {
		body := f.text[fn.Pos()-f.ast.FileStart : fn.End()-f.ast.FileStart]
		if strings.Contains(body, "\ttestaid.Nightly(") && !strings.HasPrefix(fn.Name.Name, "Test") {
			violations = append(violations, f.at(fn)+": "+fn.Name.Name+" is no test, so it must not call testaid.Nightly")
		}
	}
	return violations
}

func TestNightlyInAHelperIsFound(t *testing.T) {
	f := parse(t, "a/a_test.go", "package a\nfunc TestA() {\ttestaid.Nightly(t) }\nfunc helper() {\ttestaid.Nightly(t) }\n")
	wantViolations(t, nightlyOutsideTests(f), "helper")
}
