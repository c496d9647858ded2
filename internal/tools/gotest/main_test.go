package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/fstest"

	"example.com/redlock/internal/testutil/testaid"
)

// inModule makes a module the current directory, whose only test file has these declarations.
func inModule(t *testing.T, declarations string) {
	dir := t.TempDir()
	err := os.CopyFS(dir, fstest.MapFS{
		"go.mod": {Data: []byte("module sample\ngo 1.26\n")},
		"a_test.go": {Data: []byte(`package sample
import ("fmt"; "os"; "testing"; "time")
var _, _ = time.Sleep, os.Exit
func noise() { for range 100 { fmt.Println("noise") } }
func TestPasses(t *testing.T) { t.Parallel(); noise() }
` + declarations)},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
	t.Setenv("GOWORK", "off")
}

func TestAFailureEndsWithItsCauseAndACommandThatRepeatsIt(t *testing.T) {
	testaid.Long(t, "it builds and runs tests")
	for name, c := range map[string]struct{ declarations, cause string }{
		"a subtest":  {`func TestA(t *testing.T) { t.Run("b", func(t *testing.T) { noise(); t.Error("wrong"); noise() }) }`, "wrong"},
		"a long log": {`func TestA(t *testing.T) { t.Error("wrong"); for range 100 { t.Log("noise") } }`, "wrong"},
		"a panic":    {`func TestA(t *testing.T) { noise(); go panic("wrong"); select {} }`, "panic: wrong"},
		"a timeout":  {`func TestA(t *testing.T) { noise(); time.Sleep(time.Hour) }`, "TestA ("},
		"an exit":    {`func TestA(t *testing.T) { noise(); fmt.Println("wrong"); os.Exit(1) }`, "wrong"},
		"TestMain":   {`func TestMain(m *testing.M) { m.Run(); fmt.Println("a leak"); panic("wrong") }`, "panic: wrong"},
		"the build":  {`var _ = missing`, "undefined: missing"},
	} {
		t.Run(name, func(t *testing.T) {
			inModule(t, c.declarations)
			var out strings.Builder
			err := run(&out, []string{"-vet=off", "-timeout=3s", "-run=Test(A|Passes)", "."})
			lines := strings.Split(strings.TrimSpace(out.String()), "\n")
			end := strings.Join(lines[max(0, len(lines)-maxLines-3):], "\n")
			command, ok := strings.CutPrefix(lines[len(lines)-1], "To repeat it: ")
			if err == nil || !ok || !strings.Contains(end, c.cause) || strings.Count(out.String(), "FAILED: ") != 1 {
				t.Fatalf("got %v and this end, want one failure with %q and a command:\n%s", err, c.cause, end)
			}
			if again, err := exec.Command("sh", "-c", command).CombinedOutput(); err == nil || !strings.Contains(string(again), c.cause) {
				t.Errorf("%s returns %v, and does not print %q:\n%s", command, err, c.cause, again)
			}
		})
	}
}

func TestASuccessPrintsOneLine(t *testing.T) {
	testaid.Long(t, "it builds and runs tests")
	inModule(t, "")
	var out strings.Builder
	if err := run(&out, []string{"-vet=off", "."}); err != nil || !strings.HasPrefix(out.String(), "ok ") || strings.Count(out.String(), "\n") != 1 {
		t.Errorf("got %v and %q", err, &out)
	}
}
