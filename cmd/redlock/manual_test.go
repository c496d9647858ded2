//go:build linux

package main

import (
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// commandsOfTable returns the first column of the table of commands in a document.
func commandsOfTable(t *testing.T, file string) (commands []string) {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join("..", "..", file))
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(raw), "\n| command | what it does |\n|---|---|\n")
	table, _, _ = strings.Cut(table, "\n\n")
	for line := range strings.Lines(table) {
		command, _, ok := strings.Cut(strings.TrimPrefix(line, "| `"), "` | ")
		if !ok {
			t.Fatalf("%s: no command in %q", file, line)
		}
		commands = append(commands, command)
	}
	if commands == nil {
		t.Fatalf("%s has no table of commands", file)
	}
	return commands
}

// TestReadmeShell: the commands of the README work, with this test's binary and server.
func TestReadmeShell(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	demo, _, _ := strings.Cut(block(t, "README.md", "sh", "--demo"), "\nmake test")
	shell(t, dir, strings.Replace(demo, "go run ./cmd/redlock", "redlock", 1)).WantExit(0)

	const nodes = "export REDLOCK_NODES=redis://host:6379\n"
	_, setup, _ := strings.Cut(block(t, "README.md", "sh", nodes), nodes)
	job := regexp.MustCompile(`\./\S+`).ReplaceAllString(block(t, "README.md", "sh", "redlock run deploy"), "true")
	shell(t, dir, "set -e\n"+setup+"\n"+job, "REDLOCK_NODES="+ownServers(t, 1)[0]).WantExit(0)
}

// TestManualTour: the commands of the manual's tour work, in the order they stand in.
func TestManualTour(t *testing.T) {
	t.Parallel()
	const manual = "cmd/redlock/README.md"
	lines := strings.Replace(block(t, manual, "sh", "sleep 600"), "600", "60", 1) // not so long after a failure
	lines += "\n" + strings.Join(commandsOfTable(t, manual), "\n")
	// A second is not enough for the first command on every machine.
	lines = strings.Replace(lines, " & sleep 1 ", " & until redlock status nightly | grep -q held; do sleep 0.1; done ", 1)
	urls := ownServers(t, 3) // other tests leave things for doctor to find
	env := "REDLOCK_NODES=" + strings.Join(urls, ",")
	shell(t, t.TempDir(), "redlock init", env).WantExit(0)
	p := shell(t, t.TempDir(), lines, env)
	var out strings.Builder
	if _, err := io.Copy(&out, p.Stdout); err != nil {
		t.Fatal(err)
	}
	p.WantExit(0)
	if strings.Count(out.String(), "mine\n") != 1 || !strings.Contains(p.Stderr.String(), "redlock: nightly is held by") {
		t.Errorf("%s\n%s", out.String(), p.Stderr)
	}
}
