//go:build linux

package main

import (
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

// settingsOf returns the namespace that a would use, and its warnings.
func settingsOf(t *testing.T, a *app, flags ...string) (namespace, warnings string) {
	t.Helper()
	var stderr strings.Builder
	a.err = &stderr
	cmd := a.rootCommand()
	if err := cmd.ParseFlags(flags); err != nil {
		t.Fatal(err)
	}
	cmd.PersistentPreRun(cmd, nil)
	c, err := a.configure(cmd.Flags().Changed)
	if err != nil {
		t.Fatal(err)
	}
	a.console.Flush()
	return c.Namespace, stderr.String()
}

func TestOnlyWindowsIgnoresTheCaseOfVariables(t *testing.T) {
	t.Parallel()
	absent := filepath.Join(t.TempDir(), "redlock.yaml")
	for _, c := range []struct{ goos, env, namespace, warning string }{
		{"windows", "redlock_namespace=Shop", "Shop", ""},
		{"windows", `=C:=C:\work Redlock_Namespace=a=b`, "a=b", ""},
		{"windows", "redlock_namespace=first REDLOCK_NAMESPACE=second", "first", ""},
		{"windows", "REDLOCK_NAMESPACE=first redlock_namespace=second", "first", ""},
		{"windows", "redlock_namespase=a Redlock_Namespase=b", "", "(variables=REDLOCK_NAMESPASE)"},
		{"windows", "redlock_fence=7 redlock_service_host=h", "", ""},
		{"linux", "redlock_namespace=shop redlock_namespase=a", "", ""},
	} {
		namespace, warnings := settingsOf(t, newApp(c.goos, strings.Fields(c.env), absent))
		if namespace != c.namespace || !strings.Contains(warnings, c.warning) || c.warning == "" && warnings != "" {
			t.Errorf("%+v: got the namespace %q and the warnings %q, want %q and %q", c, namespace, warnings, c.namespace, c.warning)
		}
	}
}

func TestWindowsDoesNotTrustTheSystemConfig(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "redlock.yaml")
	if err := os.WriteFile(file, []byte("namespace: filed\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	namespace, warnings := settingsOf(t, newApp("windows", nil, file), "-q")
	if namespace != "" || !strings.Contains(warnings, file) || !strings.Contains(warnings, "pass it with --config") {
		t.Errorf("got the namespace %q and the warnings %q, want none, and advice to pass %s with --config", namespace, warnings, file)
	}
	if namespace, warnings := settingsOf(t, newApp("windows", nil, file), "--config", file); namespace != "filed" || warnings != "" {
		t.Errorf("with --config: got the namespace %q and the warnings %q, want filed and no warning", namespace, warnings)
	}
	if namespace, warnings := settingsOf(t, newApp("linux", nil, file)); namespace != "filed" || warnings != "" {
		t.Errorf("on Linux: got the namespace %q and the warnings %q, want filed and no warning", namespace, warnings)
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
