package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
)

// files maps file names to their contents. GOOS in either stands for the system under test.
type files map[string]string

// enterModule makes a temporary module the working directory.
func enterModule(t *testing.T, goos string, contents files) {
	t.Helper()
	tree := fstest.MapFS{"go.mod": {Data: []byte("module example.org/m\n\ngo 1.26\n")}}
	for name, text := range contents {
		tree[strings.ReplaceAll(name, "GOOS", goos)] = &fstest.MapFile{Data: []byte(strings.ReplaceAll(text, "GOOS", goos))}
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, tree); err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
	t.Setenv("GOWORK", "off")
}

// wantProblems runs the command on a module for macOS and for Windows. Each regular expression in
// want must match the output once, and the command must fail unless want is empty.
func wantProblems(t *testing.T, contents files, want ...string) {
	t.Helper()
	for _, name := range []string{"darwin/arm64", "windows/amd64"} {
		goos, _, _ := strings.Cut(name, "/")
		t.Run(goos, func(t *testing.T) {
			enterModule(t, goos, contents)
			var out strings.Builder
			status := run([]string{name, "./..."}, &out)
			if status != min(len(want), 1) {
				t.Errorf("exit status %d", status)
			}
			for _, pattern := range want {
				re := regexp.MustCompile(strings.ReplaceAll(pattern, "GOOS", goos))
				if n := len(re.FindAllString(out.String(), -1)); n != 1 {
					t.Errorf("%d matches of %s, want 1", n, re)
				}
			}
			if t.Failed() {
				t.Log(out.String())
			}
		})
	}
}

func TestCleanCodePasses(t *testing.T) {
	wantProblems(t, files{
		"a.go":             "package a\nvar _ = f()\n",
		"a_GOOS.go":        "package a\nfunc f() int { return 1 }\n",
		"a_linux.go":       "package a\nfunc f() int { return undefined }\n",
		"cgo.go":           "package a\nimport \"C\"\nvar _ = undefined\n",
		"linux/b_linux.go": "package b\n",
		"asm/c.go":         "package c\nfunc f()\n",
		"asm/c_GOOS.s":     "TEXT ·f(SB), 4, $0-0\n\tRET\n",
	})
}

func TestLinuxOnlyCallIsFound(t *testing.T) {
	wantProblems(t, files{
		"a.go":       "package a\nimport \"syscall\"\nfunc f() int { return syscall.Gettid() + g() }\n",
		"a_linux.go": "package a\nfunc g() int { return 1 }\n",
	}, `a.go:3:\d+: undefined: syscall.Gettid`, `a.go:3:\d+: undefined: g`)
}

// All findings share one module, because loading package testing takes a second.
func TestVetFindingsAreFound(t *testing.T) {
	wantProblems(t, files{
		"go.mod":     "module example.org/m\ngo 1.26\nrequire example.org/dep v0.0.0\nreplace example.org/dep => ./dep\n",
		"dep/go.mod": "module example.org/dep\ngo 1.26\n",
		"dep/dep.go": `package dep
import "fmt"
func Tell(format string, args ...any) { fmt.Printf(format, args...) }
func theirs() { Tell("%d", "not our problem") }
`,
		"wrap/wrap.go": `package wrap
import "log"
func Say(format string, args ...any) { log.Printf(format, args...) }
`,
		"a_GOOS.go": `package a
import ("context"; "log"; "example.org/dep"; "example.org/m/wrap")
func assign(n int) { n = n }
func std() { log.Printf("%d", "std") }
func ours() { wrap.Say("%d", "ours") }
func indirect(l *log.Logger) { l.Fatalf("%d", "method") }
func imported() { dep.Tell("%d", "dependency") }
func leak(ok bool) {
	_, leaked := context.WithCancel(context.Background())
	if ok { leaked() }
}
func exit(ok bool) {
	_, cancel := context.WithCancel(context.Background())
	if ok { cancel() } else { log.Fatal("never returns, so nothing leaks") }
}
func newline() { log.Println("redundant\n"); log.Println("a\n", 1); log.Println(); log.Print("fine\n") }
`,
		"a_GOOS_test.go": `package a
import "testing"
func TestA(t *testing.T) { t.Errorf("%d", "internal") }
`,
		"b_GOOS_test.go": `package a_test
import "testing"
func TestB(t *testing.T) { t.Errorf("%d", "external") }
`,
	},
		`a_GOOS.go:3:\d+: self-assignment`,
		`a_GOOS.go:4:\d+: log.Printf format %d`,
		`a_GOOS.go:5:\d+: .*wrap.Say format %d`,
		`a_GOOS.go:6:\d+: .*Fatalf format %d`,
		`a_GOOS.go:7:\d+: .*dep.Tell format %d`,
		`a_GOOS.go:9:\d+: the leaked function is not used on all paths`,
		`a_GOOS.go:11:\d+: this return statement may be reached`,
		`a_GOOS.go:16:\d+: log.Println arg list ends with redundant newline`,
		`a_GOOS_test.go:3:\d+: .*Errorf format %d`,
		`b_GOOS_test.go:3:\d+: .*Errorf format %d`,
		// Nothing else: neither the finding inside dep, nor a leak in exit.
		`\A# .*\n(.*\n){10}\z`)
}

func TestBuildErrorsAreFound(t *testing.T) {
	for _, c := range []struct {
		name, want string
		files      files
	}{
		{"syntax", `a_GOOS.go:2:\d+: expected operand`, files{"a_GOOS.go": "package a\nvar _ = )\n"}},
		{"missing import", `no required module provides package example.org/gone`, files{"a_GOOS.go": "package a\nimport _ \"example.org/gone\"\n"}},
		{"excluded import", `build constraints exclude all Go files`, files{"a.go": "package a\nimport _ \"example.org/m/b\"\n", "b/b_linux.go": "package b\n"}},
		{"internal import", `use of internal package`, files{"a_GOOS.go": "package a\nimport _ \"example.org/m/b/internal\"\n", "b/internal/c.go": "package c\n"}},
		{"import cycle", `import cycle not allowed`, files{"a_GOOS.go": "package a\nimport _ \"example.org/m/b\"\n", "b/b.go": "package b\nimport _ \"example.org/m\"\n"}},
		{"language version", `requires go1.22 or later`, files{"go.mod": "module m\ngo 1.21\n", "a_GOOS.go": "package a\nfunc f() { for range 3 {} }\n"}},
		{"embed pattern", `pattern gone.txt: no matching files`, files{"a_GOOS.go": "package a\nimport _ \"embed\"\n//go:embed gone.txt\nvar s string\n"}},
		{"misplaced directive", `misplaced compiler directive`, files{"a_GOOS.go": "package a\n//go:noinline\nvar s string\n"}},
		{"missing body", `missing function body`, files{"a.go": "package a\nfunc f()\n", "a_linux.s": ""}},
		{"assembly", `unrecognized instruction "WRONG"`, files{"a.go": "package a\n", "a_GOOS.s": "WRONG\n"}},
	} {
		t.Run(c.name, func(t *testing.T) { wantProblems(t, c.files, c.want) })
	}
}

func TestBadArgumentsFail(t *testing.T) {
	enterModule(t, "", files{"a.go": "package a\n", "linux/b_linux.go": "package b\n"})
	for args, want := range map[string]string{
		"darwin/arm64":                      "usage:",
		"darwin .":                          "not of the form GOOS/GOARCH",
		"/arm64 .":                          "not of the form GOOS/GOARCH",
		"macos/arm64 .":                     "unsupported GOOS/GOARCH pair",
		"darwin/386 .":                      "unsupported GOOS/GOARCH pair",
		"darwin/arm64 . ./gone":             "directory not found",
		"darwin/arm64 . ./linux":            "build constraints exclude all Go files",
		"darwin/arm64 . ./linux/...":        "matched no packages",
		"darwin/arm64 . example.org/no/...": "matched no packages",
	} {
		var out strings.Builder
		if status := run(strings.Fields(args), &out); status != 1 || !strings.Contains(out.String(), want) {
			t.Errorf("crossvet %s: exit status %d and %q, want 1 and %q", args, status, out.String(), want)
		}
	}
}

// The other tests use the real help text, so they fail if this Go has an analyzer that we lack.
func TestAnalyzersFollowVetsHelp(t *testing.T) {
	const head, tail = "Registered analyzers:\n\n    assign  check this\n", "\nBy default all analyzers are run.\n"
	got, err := listedAnalyzers(head + "    printf  check that\n" + tail)
	if err != nil || fmt.Sprint(got) != "[assign printf]" {
		t.Errorf("got %v and %v, want assign and printf", got, err)
	}
	for help, want := range map[string]string{
		head + "    future  check more\n" + tail: "has the analyzer future",
		"another layout\n":                       "lists no analyzers",
	} {
		if _, err := listedAnalyzers(help); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
