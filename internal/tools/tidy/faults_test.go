package tidy

import (
	"go/ast"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	faultCode  = regexp.MustCompile(`[FB]\d{2,3}`)
	faultsLine = regexp.MustCompile(`^// Faults: [FB]\d{2,3}(, [FB]\d{2,3})*\.$`)
	faultRow   = regexp.MustCompile(`(?m)^\| ([FB]\d+) \| .+ \| (.+) \|$`)
	soakRecipe = regexp.MustCompile(`REDLOCK_SOAK=1 .* -run '([^']+)'`)
)

// funcs lists the functions of f whose names begin with prefix, without methods.
func (f *file) funcs(prefix string) (list []*ast.FuncDecl) {
	for _, d := range f.ast.Decls {
		if fn, ok := d.(*ast.FuncDecl); ok && fn.Recv == nil && strings.HasPrefix(fn.Name.Name, prefix) {
			list = append(list, fn)
		}
	}
	return list
}

func TestFaultsAreListed(t *testing.T) {
	report(t, unlistedFaults(files(t, (*file).isTest), readText(t, "test/faults.md")))
}

// unlistedFaults demands one row for each fault that tests name, with their folders, and no other row.
func unlistedFaults(list []*file, page string) []string {
	folders, violations := testedFaults(list)
	for _, row := range faultRow.FindAllStringSubmatch(page, -1) {
		code, listed := row[1], row[2]
		slices.Sort(folders[code])
		want := "`" + strings.Join(slices.Compact(folders[code]), "`, `") + "`"
		switch {
		case folders[code] == nil:
			violations = append(violations, "test/faults.md: "+code+" has no test, or is listed twice")
		case listed != want:
			violations = append(violations, "test/faults.md: "+code+" is tested in "+want+", not in "+listed)
		}
		delete(folders, code)
	}
	for code, in := range folders {
		violations = append(violations, in[0]+": test/faults.md has no row for "+code)
	}
	return violations
}

// testedFaults returns the folders of each fault's tests, and the comments that it cannot read.
func testedFaults(list []*file) (folders map[string][]string, violations []string) {
	folders = make(map[string][]string)
	for _, f := range list {
		last := make(map[*ast.Comment]bool)
		for _, fn := range f.funcs("Test") {
			if fn.Doc != nil {
				last[fn.Doc.List[len(fn.Doc.List)-1]] = true
			}
		}
		for _, group := range f.ast.Comments {
			for _, c := range group.List {
				if last[c] && faultsLine.MatchString(c.Text) {
					for _, code := range faultCode.FindAllString(c.Text, -1) {
						folders[code] = append(folders[code], f.pkg())
					}
				} else if strings.HasPrefix(c.Text, "// Faults:") {
					violations = append(violations, f.at(c)+`: want "// Faults: F01, B28." as the last line of a test's comment`)
				}
			}
		}
	}
	return folders, violations
}

func TestUnlistedFaultIsFound(t *testing.T) {
	f := parse(t, "a/a_test.go", `package a
// Faults: F01, F02, B100.
func TestA() {}
// Faults: F01.
func TestB() {}
// Faults: F1
func TestC() {}
// Faults: F03.
func helper() {}
`)
	const page = "| F01 | x | `a` |\n| F01 | x | `a` |\n| F02 | x | `b` |\n| F03 | x | `a` |\n"
	wantViolations(t, unlistedFaults([]*file{f}, page),
		"F01 has no test, or is listed twice", "F02 is tested in `a`", "F03 has no test", "no row for B100", "go:6:", "go:8:")
}

func TestLongFormsAreChosen(t *testing.T) {
	recipe := soakRecipe.FindStringSubmatch(readText(t, "Makefile"))
	if recipe == nil {
		t.Fatal("Makefile: found no -run pattern of the soak")
	}
	chosen := regexp.MustCompile(recipe[1])
	for _, list := range byPackage(files(t, (*file).isTest)) {
		report(t, neverSoaked(list, chosen))
	}
}

// neverSoaked finds the tests of a package whose long form never runs. A test has a long form if
// it calls package soak, itself or through plain functions.
func neverSoaked(list []*file, chosen *regexp.Regexp) (violations []string) {
	long := make(map[string]bool)
	for grown := true; grown; {
		grown = false
		for _, f := range list {
			for _, fn := range f.funcs("") {
				name := fn.Name.Name
				if long[name] || !callsSoak(fn, long) {
					continue
				}
				long[name], grown = true, true
				if strings.HasPrefix(name, "Test") && !chosen.MatchString(name) {
					violations = append(violations, f.at(fn)+": "+name+" has a long form, but make soak runs only "+chosen.String())
				}
			}
		}
	}
	return violations
}

// callsSoak reports whether fn calls package soak, or one of the functions in long.
func callsSoak(fn *ast.FuncDecl, long map[string]bool) bool {
	for n := range ast.Preorder(fn) {
		if call, ok := n.(*ast.CallExpr); ok {
			if name := types.ExprString(call.Fun); long[name] || strings.HasPrefix(name, "soak.") {
				return true
			}
		}
	}
	return false
}

func TestUnchosenLongFormIsFound(t *testing.T) {
	f := parse(t, "a_test.go", `package a
func TestSoakA() { soak.Only(t) }
func TestDirect() { soak.Only(t) }
func TestIndirect() { extent() }
func TestShort() { other() }
func extent() { soak.On() }
`)
	wantViolations(t, neverSoaked([]*file{f}, regexp.MustCompile("Soak")), "TestDirect", "TestIndirect")
}
