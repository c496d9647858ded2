package tidy

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// CI runs every package with the race detector, and those that use testing/synctest also without it. A test that
// leaves itself out of both runs needs a step of its own, which selects it by name.
func TestTestsThatOptOutHaveAStep(t *testing.T) {
	for _, pkg := range byPackage(files(t, (*file).isTest)) {
		report(t, withoutStep(pkg, readText(t, "Makefile")))
	}
}

var (
	optsIn      = regexp.MustCompile(`\ttestaid\.OptIn\(`)
	skipsInRace = regexp.MustCompile(`testaid\.RaceDetector.*\{\s+t\.Skip`)
)

func withoutStep(pkg []*file, makefile string) (violations []string) {
	runsWithoutRace := slices.ContainsFunc(pkg, func(f *file) bool { return slices.Contains(f.imports(), "testing/synctest") })
	for _, f := range pkg {
		for _, fn := range f.funcs("Test") {
			body := f.text[fn.Pos()-f.ast.FileStart : fn.End()-f.ast.FileStart]
			optsOut := optsIn.MatchString(body) || skipsInRace.MatchString(body) && !runsWithoutRace
			if optsOut && !regexp.MustCompile(`-run .*\b`+fn.Name.Name+`\b`).MatchString(makefile) {
				violations = append(violations, f.at(fn)+": no rule of the Makefile selects "+fn.Name.Name)
			}
		}
	}
	return violations
}

func TestTestWithoutAStepIsFound(t *testing.T) {
	f := parse(t, "a/a_test.go", "package a\nfunc TestPlain() {}\nfunc TestA() {\ttestaid.OptIn(t) }\n"+
		"func TestAB() {\ttestaid.OptIn(t) }\nfunc TestSlow() { if testaid.RaceDetector {\nt.Skip() } }\n")
	wantViolations(t, withoutStep([]*file{f}, "go test -run '^TestAB$$'"), "TestA", "TestSlow")
}

// TestMainPathsExist is needed because go test ignores a name that matches no test.
func TestMainPathsExist(t *testing.T) {
	var tests []string
	for _, f := range files(t, func(f *file) bool { return f.isTest() && f.pkg() == "cmd/redlock" }) {
		for _, fn := range f.funcs("Test") {
			tests = append(tests, fn.Name.Name)
		}
	}
	list := regexp.MustCompile(`MAIN_PATHS = (.*\\\n)*.*`).FindString(readText(t, "Makefile"))
	if list == "" {
		t.Fatal("the Makefile has no MAIN_PATHS")
	}
	for _, name := range regexp.MustCompile(`Test\w+`).FindAllString(list, -1) {
		if !slices.Contains(tests, name) {
			t.Errorf("MAIN_PATHS in the Makefile names %s, which the command does not have", name)
		}
	}
}

func TestGitHubRunsEveryStepOfCIOnce(t *testing.T) {
	steps := func(part string) []string {
		out, code := runShell(t, "bash ../../../.ci/run "+part, map[string]string{"go": "", "make": `echo "ran $*"`})
		if code != 0 {
			t.Fatalf("part %q: exit %d:\n%s", part, code, out)
		}
		// These two only prepare for other steps.
		return slices.DeleteFunc(strings.Split(out, "\n"), func(line string) bool {
			return !strings.HasPrefix(line, "ran ") || line == "ran servers" || line == "ran compiled-race"
		})
	}
	matrix := regexp.MustCompile(`part: \[(.*)\]`).FindStringSubmatch(readText(t, ".github/workflows/ci.yml"))
	if matrix == nil {
		t.Fatal("the workflow lists no parts")
	}
	var got []string
	for part := range strings.SplitSeq(matrix[1], ", ") {
		got = append(got, steps(part)...)
	}
	want := steps("")
	slices.Sort(got)
	slices.Sort(want)
	if len(want) == 0 || !slices.Equal(got, want) {
		t.Errorf("the parts %s have the steps\n%q\nand all of CI has\n%q", matrix[1], got, want)
	}
}
