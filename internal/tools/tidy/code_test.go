package tidy

import (
	"go/ast"
	"go/token"
	"slices"
	"strings"
	"testing"
)

// impureCode finds clocks, goroutines and channels in f.
func impureCode(f *file) (violations []string) {
	for _, u := range f.uses("time") {
		if !slices.Contains(pureTime, u.name) {
			violations = append(violations, u.at+": a pure package may not use time."+u.name+": time is an argument")
		}
	}
	ast.Inspect(f.ast, func(n ast.Node) bool {
		what := ""
		switch n := n.(type) {
		case *ast.GoStmt:
			what = "start a goroutine"
		case *ast.ChanType:
			what = "have a channel"
		case *ast.SelectStmt:
			what = "select"
		case *ast.SendStmt:
			what = "send on a channel"
		case *ast.UnaryExpr:
			if n.Op == token.ARROW {
				what = "receive from a channel"
			}
		}
		if what != "" {
			violations = append(violations, f.at(n)+": a pure package may not "+what)
		}
		return true
	})
	return violations
}

func TestImpureCodeIsFound(t *testing.T) {
	f := parse(t, "internal/redis/client/a.go", `package client

import clock "time"

const short = 3 * clock.Second

func f(d clock.Duration) {
	clock.Sleep(d)
	_ = clock.Now()
	go f(d)
	var c chan int
	c <- 1
	<-c
	select {}
}
`)
	wantViolations(t, impureCode(f), "a.go:8: a pure package may not use time.Sleep", "time.Now",
		"start a goroutine", "have a channel", "send on", "receive from", "may not select")
}

// TestJoinedErrorsAreOneLine: a log would take the lines of errors.Join for messages of
// their own. The command joins the lines of all that it says.
func TestJoinedErrorsAreOneLine(t *testing.T) {
	for _, f := range nonTestFiles(t) {
		report(t, joinsOfLines(f))
	}
}

func joinsOfLines(f *file) (violations []string) {
	for _, other := range []string{"internal/shared/oneline/", "cmd/", "internal/testkit/", "test/"} {
		if strings.HasPrefix(f.path, other) {
			return nil
		}
	}
	for _, u := range f.uses("errors") {
		if u.name == "Join" {
			violations = append(violations, u.at+": errors.Join has a text of several lines: use internal/shared/oneline")
		}
	}
	return violations
}

func TestJoinOfLinesIsFound(t *testing.T) {
	f := parse(t, "a/a.go", "package a\nimport \"errors\"\nvar e = errors.Join(nil)\nvar f = errors.New(\"\")\n")
	wantViolations(t, joinsOfLines(f), "a/a.go:3: errors.Join")
}

// sleepers may call time.Sleep in tests, because waiting is what they are for.
var sleepers = []string{"internal/testkit/await"}

func TestNoSleepInTests(t *testing.T) {
	for _, f := range files(t, func(f *file) bool { return f.isTest() }) {
		report(t, sleeps(f))
	}
}

// sleeps finds time.Sleep in a test: a sleep is either too short on a busy
// machine or too long on all others. Under testing/synctest time is not real
// and Sleep is how it passes: there it is in a function that synctest is given,
// or in what that calls, never in a test's own statements.
func sleeps(f *file) (violations []string) {
	if slices.Contains(sleepers, f.pkg()) {
		return nil
	}
	virtual, own := slices.Contains(f.imports(), "testing/synctest"), ownSleeps(f)
	for _, u := range f.uses("time") {
		if u.name == "Sleep" && (!virtual || own[u.at]) {
			violations = append(violations, u.at+": a test waits for a condition, it does not sleep")
		}
	}
	return violations
}

// ownSleeps returns where tests sleep outside of all function literals.
func ownSleeps(f *file) map[string]bool {
	own := map[string]bool{}
	for _, d := range f.ast.Decls {
		fn, ok := d.(*ast.FuncDecl)
		if !ok || !strings.HasPrefix(fn.Name.Name, "Test") {
			continue
		}
		ast.Inspect(fn, func(n ast.Node) bool {
			if sel, ok := n.(*ast.SelectorExpr); ok && sel.Sel.Name == "Sleep" {
				own[f.at(sel)] = true
			}
			_, literal := n.(*ast.FuncLit)
			return !literal
		})
	}
	return own
}

func TestSleepIsFound(t *testing.T) {
	const src = "package a\nimport \"time\"\nfunc f() { time.Sleep(1) }\n"
	wantViolations(t, sleeps(parse(t, "quorum/a_test.go", src)), "a_test.go:3: ")
	wantViolations(t, sleeps(parse(t, "internal/testkit/await/a_test.go", src)))
	wantViolations(t, sleeps(parse(t, "quorum/b_test.go",
		"package a\nimport (\"time\"; \"testing/synctest\")\nfunc f() { time.Sleep(1) }\n")))
	wantViolations(t, sleeps(parse(t, "quorum/b_test.go",
		"package a\nimport (\"time\"; \"testing/synctest\")\nfunc TestA() {\nsynctest.Test(func() { time.Sleep(1) })\ntime.Sleep(1)\n}\n")), "b_test.go:5: ")
}

// TestBubblesAreProtected: a package that forgets the call crashes only now and then.
func TestBubblesAreProtected(t *testing.T) {
	for _, pkg := range byPackage(goFiles(t)) {
		report(t, unprotectedBubbles(pkg))
	}
}

// unprotectedBubbles looks at the files of one package. Only tests may use a bubble, because
// the rule cannot see who calls a helper package.
func unprotectedBubbles(pkg []*file) (violations []string) {
	protected := slices.ContainsFunc(pkg, protectsBubbles)
	for _, f := range pkg {
		if !slices.Contains(f.imports(), "testing/synctest") {
			continue
		}
		if !f.isTest() {
			violations = append(violations, f.path+": only tests may use testing/synctest")
		} else if !protected {
			violations = append(violations, f.path+": uses testing/synctest, so TestMain must begin with testaid.ProtectBubbles()")
		}
	}
	return violations
}

func protectsBubbles(f *file) bool {
	return strings.Contains(f.text, "\nfunc TestMain(m *testing.M) {\n\ttestaid.ProtectBubbles()\n")
}

func TestUnprotectedBubbleIsFound(t *testing.T) {
	const uses = "package a\nimport \"testing/synctest\"\n"
	bubble := parse(t, "a/a_test.go", uses)
	helper := parse(t, "a/a.go", uses)
	first := parse(t, "a/main_test.go", "package a\nfunc TestMain(m *testing.M) {\n\ttestaid.ProtectBubbles()\n\tm.Run()\n}\n")
	late := parse(t, "a/main_test.go", "package a\nfunc TestMain(m *testing.M) {\n\tm.Run()\n\ttestaid.ProtectBubbles()\n}\n")
	wantViolations(t, unprotectedBubbles([]*file{bubble}), "a/a_test.go: uses testing/synctest")
	wantViolations(t, unprotectedBubbles([]*file{bubble, late}), "a/a_test.go: uses testing/synctest")
	wantViolations(t, unprotectedBubbles([]*file{helper, first}), "a/a.go: only tests")
	wantViolations(t, unprotectedBubbles([]*file{bubble, first}))
	wantViolations(t, unprotectedBubbles([]*file{late}))
}
