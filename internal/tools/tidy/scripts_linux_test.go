package tidy

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

// runShell runs a shell line, and returns its output and exit code. The commands in fakes, by name,
// stand in for those on PATH: the tests must not install anything.
func runShell(t *testing.T, line string, fakes map[string]string) (string, int) {
	t.Helper()
	bin := t.TempDir()
	for name, body := range fakes {
		if err := os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+body+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.CommandContext(t.Context(), "sh", "-c", line)
	cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "GO=go")
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return string(out), cmd.ProcessState.ExitCode()
}

// copyOf returns the path of a copy of a script, in a folder whose name a shell needs quoted.
func copyOf(t *testing.T, script string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "Ann's clone")
	if err := os.CopyFS(dir, os.DirFS("../../../scripts")); err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, script)
}

func TestAUserWithoutSudoIsToldOneLine(t *testing.T) {
	user := map[string]string{"id": "echo 1000", "sudo": "exit 1", "apt-get": "exit 1"}
	out, code := runShell(t, `sh "`+copyOf(t, "install-deps.sh")+`" gcc libc6-dev`, user)
	if code != 1 || !strings.Contains(out, "Have root run this line") {
		t.Fatalf("exit %d:\n%s", code, out)
	}
	lines := strings.Split(strings.TrimSpace(out), "\n")

	// Whoever runs the line installs what the user lacks, although they have it themselves.
	admin := map[string]string{"id": "echo 1000", "sudo": `echo "sudo $*"`, "apt-get": "exit 1"}
	out, code = runShell(t, lines[len(lines)-1], admin)
	said, did, _ := strings.Cut(out, "\n")
	_, installed, _ := strings.Cut(did, "apt-get install")
	if code != 0 || !strings.Contains(said, "gcc libc6-dev") || !strings.Contains(installed, "gcc libc6-dev") {
		t.Errorf("exit %d:\n%s", code, out)
	}
}

func TestPartitionTestsRunThroughSudoOrFail(t *testing.T) {
	for _, tt := range []struct {
		sudo, unshare, want string
		code                int
	}{
		{`CI= AS=root exec "$@"`, "", "ran as root, CI=true", 3},
		{`exec "$@"`, "exit 1", "may not create network namespaces", 1},
		{"exit 1", "", "need root or sudo", 1},
	} {
		fakes := map[string]string{
			"id": "echo 1000", "sudo": tt.sudo, "unshare": tt.unshare, "suite": `echo "ran as $AS, CI=$CI"; exit 3`,
		}
		out, code := runShell(t, `sh "`+copyOf(t, "as-root.sh")+`" suite`, fakes)
		if code != tt.code || !strings.Contains(out, tt.want) {
			t.Errorf("want %q and exit %d, got %d:\n%s", tt.want, tt.code, code, out)
		}
	}
}

func TestNewestRunsACommandWithTheNewestReleaseOrNotAtAll(t *testing.T) {
	dir := t.TempDir()
	const releases = "proxy/redlock.test/lib/@v/"
	tree := fstest.MapFS{
		"a clone/go.work": {Data: []byte("go 1.26.0\nuse .\n")},
		"a clone/go.mod":  {Data: []byte("module app\ngo 1.26.0\nrequire redlock.test/lib v1.0.0\nreplace redlock.test/lib => ../lib\n")},
		"a clone/app.go":  {Data: []byte("package app\nimport _ \"redlock.test/lib\"\n")},
		"lib/go.mod":      {Data: []byte("module redlock.test/lib\n")},
		"lib/lib.go":      {Data: []byte("package lib\n")},

		releases + "list":        {Data: []byte("v1.1.0\n")},
		releases + "v1.1.0.info": {Data: []byte(`{"Version": "v1.1.0"}`)},
		releases + "v1.1.0.mod":  {Data: []byte("module redlock.test/lib\n")},
	}
	if err := os.CopyFS(dir, tree); err != nil {
		t.Fatal(err)
	}
	t.Setenv("GOWORK", "")
	t.Setenv("GOSUMDB", "off")
	t.Setenv("GONOPROXY", "none")
	t.Setenv("GOMODCACHE", t.TempDir())
	line := fmt.Sprintf(`cd "%s/a clone" && sh "%s" suite`, dir, copyOf(t, "with-newest.sh"))
	fakes := map[string]string{"suite": `go list -m -f 'ran with {{.Version}}' redlock.test/lib; exit 3`}

	t.Setenv("GOPROXY", "file://"+dir+"/proxy")
	if out, code := runShell(t, line, fakes); code != 3 || !strings.Contains(out, "ran with v1.1.0") {
		t.Errorf("exit %d:\n%s", code, out)
	}
	t.Setenv("GOPROXY", "off")
	if out, code := runShell(t, line, fakes); code != 1 || strings.Contains(out, "ran with") {
		t.Errorf("without a proxy: exit %d:\n%s", code, out)
	}
}

func TestCIEndsWithTheCauseOfAFailureAndItsStep(t *testing.T) {
	for _, c := range []struct{ run, step string }{{"", "check"}, {"", "suite NAME=compat"}, {"nightly", "test-nightly"}, {"nightly", "mutants"}} {
		fakes := map[string]string{"go": "", "make": `[ "$*" != "` + c.step + `" ] || { echo "the cause"; exit 3; }`}
		out, code := runShell(t, "bash ../../../.ci/run "+c.run, fakes)
		if want := "the cause\n== FAILED. To repeat the whole step: CI=true make " + c.step + "\n"; code != 3 || !strings.HasSuffix(out, want) {
			t.Errorf("make %s fails: exit %d, want 3 and the end %q:\n%s", c.step, code, want, out)
		}
	}
}

func TestFlakyListsWhatFailedInWhichRound(t *testing.T) {
	failsWithoutRace := `case "$*" in *-race* | *light) exit 0 ;; esac; printf 'noise\n--- FAIL: TestX (1s)\nFAIL\tpkg\t1s\n'; exit 1`
	fakes := map[string]string{"go": failsWithoutRace}
	logs := t.TempDir()
	out, code := runShell(t, `sh "`+copyOf(t, "flaky.sh")+`" 3 `+logs+" heavy light", fakes)
	_, list, _ := strings.Cut(out, "what failed:\n")
	where, what, _ := strings.Cut(list, "\n")
	if code != 1 || !strings.HasPrefix(where, logs+"/round-2.log (-shuffle=") || what != "--- FAIL: TestX (1s)\nFAIL\tpkg\t1s\n" {
		t.Errorf("exit %d:\n%s", code, out)
	}
	for rounds, want := range map[string]int{"1": 0, "0": 2, "many": 2} {
		if out, code := runShell(t, "sh ../../../scripts/flaky.sh "+rounds+" "+logs+" heavy light", fakes); code != want {
			t.Errorf("%s rounds: exit %d, want %d:\n%s", rounds, code, want, out)
		}
	}
}

func TestFlakyRunsHeavyPackagesOneAtATime(t *testing.T) {
	fakes := map[string]string{"go": `shift 4; echo "FAIL $*"; exit 1`}
	out, _ := runShell(t, "sh ../../../scripts/flaky.sh 1 "+t.TempDir()+" 'a b' 'c d' -v", fakes)
	if want := "\nFAIL -v -p 1 a b\nFAIL -v c d\n"; !strings.HasSuffix(out, want) {
		t.Errorf("flaky.sh printed %q, want it to end with %q", out, want)
	}
}
