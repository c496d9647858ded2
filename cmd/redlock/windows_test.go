//go:build linux

package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// These tests show on Linux what the command does on Windows.

// answerOf runs a command line in a, and returns the exit code and all output.
func answerOf(a *app, args ...string) (code int, output string) {
	var stdout, stderr strings.Builder
	a.out, a.err = &stdout, &stderr
	code = a.main(args)
	return code, stdout.String() + stderr.String()
}

// settingsOf returns the namespace that a would use, or else the text of its error.
func settingsOf(t *testing.T, a *app, flags ...string) (namespace, problem string) {
	t.Helper()
	a.err = io.Discard
	cmd := a.rootCommand()
	if err := cmd.ParseFlags(flags); err != nil {
		t.Fatal(err)
	}
	cmd.PersistentPreRun(cmd, nil)
	defer a.console.Flush()
	c, err := a.configure(cmd.Flags().Changed)
	if err != nil {
		return "", err.Error()
	}
	return c.Namespace, ""
}

func TestOnlyWindowsIgnoresTheCaseOfVariables(t *testing.T) {
	t.Parallel()
	absent := filepath.Join(t.TempDir(), "redlock.yaml")
	for _, c := range []struct{ goos, env, namespace, problem string }{
		{"windows", "redlock_namespace=Shop", "Shop", ""},
		{"windows", `=C:=C:\work Redlock_Namespace=a=b`, "a=b", ""},
		{"windows", "redlock_namespace=first REDLOCK_NAMESPACE=second", "first", ""},
		{"windows", "REDLOCK_NAMESPACE=first redlock_namespace=second", "first", ""},
		{"windows", "redlock_namespase=a Redlock_Namespase=b", "", "REDLOCK_NAMESPASE"},
		{"windows", "redlock_fence=7 redlock_service_host=h", "", ""},
		{"linux", "redlock_namespace=shop", "", "did you mean REDLOCK_NAMESPACE?"},
	} {
		namespace, problem := settingsOf(t, newApp(c.goos, strings.Fields(c.env), absent))
		if namespace != c.namespace || !strings.Contains(problem, c.problem) || c.problem == "" && problem != "" {
			t.Errorf("%+v: got the namespace %q and the error %q, want %q and %q", c, namespace, problem, c.namespace, c.problem)
		}
	}
}

func TestWindowsDoesNotTrustTheSystemConfig(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "redlock.yaml")
	if err := os.WriteFile(file, []byte("namespace: filed\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	namespace, problem := settingsOf(t, newApp("windows", nil, file))
	if namespace != "" || !strings.Contains(problem, file) || !strings.Contains(problem, "pass it with --config") {
		t.Errorf("got the namespace %q and the error %q, want none, and advice to pass %s with --config", namespace, problem, file)
	}
	if namespace, problem := settingsOf(t, newApp("windows", nil, file), "--config", file); namespace != "filed" || problem != "" {
		t.Errorf("with --config: got the namespace %q and the error %q, want filed and no error", namespace, problem)
	}
	if namespace, problem := settingsOf(t, newApp("linux", nil, file)); namespace != "filed" || problem != "" {
		t.Errorf("on Linux: got the namespace %q and the error %q, want filed and no error", namespace, problem)
	}
}

func TestRefusalsWithoutUnixNameWhatWorks(t *testing.T) {
	t.Parallel()
	// None of these connects to its nodes.
	const redis, zk = "--nodes redis://127.0.0.1:1 ", "--nodes zk://127.0.0.1:1/base "
	for _, c := range []struct {
		args        string
		code        int
		says, omits string
	}{
		{redis + "run n true", 64, "'redlock acquire'", "'redlock up'"},
		{redis + "lead n true", 64, "'redlock acquire'", "'redlock up'"},
		{"run --demo n true", 64, "'redlock up'", "ZooKeeper"},
		{zk + "run --demo n true", 64, "'redlock acquire'", "ZooKeeper"},
		{zk + "run n true", 64, "the Go library", "acquire"},
		{zk + "lead n true", 64, "the Go library", "acquire"},
		{zk + "acquire n", 64, "the Go library", "redlock run"},
		{"acquire n", 78, "'redlock up'", "redlock run"},
	} {
		code, output := answerOf(&app{cannotSupervise: true}, strings.Fields(c.args)...)
		if code != c.code || !strings.Contains(output, c.says) || strings.Contains(output, c.omits) {
			t.Errorf("%s: exit code %d with %q, want %d with %q and without %q", c.args, code, output, c.code, c.says, c.omits)
		}
	}
}

func TestHelpSaysWhatNeedsUnix(t *testing.T) {
	t.Parallel()
	for _, args := range []string{"help", "help run", "help lead", "help delay-start"} {
		if _, output := answerOf(new(app), strings.Fields(args)...); !strings.Contains(output, "Unix") {
			t.Errorf("%s should say what needs Unix:\n%s", args, output)
		}
	}
}
