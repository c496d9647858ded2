//go:build linux

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"example.com/redlock/internal/testutil/need"
)

// recipeBlocks returns the blocks of one language under a heading of docs/recipes.md.
func recipeBlocks(t *testing.T, heading, language string) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/recipes.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	var blocks string
	for _, match := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(section, -1) {
		blocks += match[1]
	}
	if blocks == "" {
		t.Fatalf("no block of %s under %q", language, heading)
	}
	return blocks
}

// TestLinesOfTheRecipesRun runs the lines of docs/recipes.md. The programs that they start only print their arguments.
func TestLinesOfTheRecipesRun(t *testing.T) {
	t.Parallel()
	need.Installed(t, need.Python)
	bin := t.TempDir()
	for _, name := range []string{"backup", "scheduler", "load", "migrate", "curl"} {
		if err := writeProgram(filepath.Join(bin, name), []byte("#!/bin/sh\necho "+name+` "$@"`), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink(binary, filepath.Join(bin, "redlock")); err != nil {
		t.Fatal(err)
	}
	env := []string{"PATH=" + bin + ":" + os.Getenv("PATH"), "REDLOCK_NODES=" + ownServers(t, 1)[0]}
	runEnv(t, env, "init")
	runEnv(t, env, "--namespace", "long", "--max-ttl", "1h", "init")

	cron := strings.NewReplacer("0 3 * * *  ", "", "0 3 * * *", farSchedule(), "/usr/local/bin/", "").Replace(recipeBlocks(t, "Once for each period", "cron"))
	python := recipeBlocks(t, "From Python", "python") + `
import multiprocessing
with lock("report") as token:
    pool = multiprocessing.get_context("fork").Pool(1)  # its worker outlives the lock
    print("token", token)
pool.terminate()
`
	for _, c := range []struct{ script, output string }{
		{cron + cron, `backup\n`},
		{recipeBlocks(t, "Once for each period", "sh"), `backup --incremental\nbackup --full\n`},
		{recipeBlocks(t, "One leader", "sh"), `scheduler\n`},
		{recipeBlocks(t, "At most n", "sh"), `load --worker 0\n`},
		{recipeBlocks(t, "A fenced write", "sh"), `curl .* -H Redlock-Fence: \d+ .*\n`},
		{recipeBlocks(t, "Across steps", "sh") + "redlock run -n deploy echo free", `free\n`},
		{recipeBlocks(t, "Tests and compose", "sh"), `migrate\n`},
		{"/usr/bin/python3 <<'EOF'\n" + python + "EOF", `token \d+\n`},
	} {
		settings := command(t, env)
		sh := exec.Command("sh", "-ec", strings.ReplaceAll(c.script, "./", ""))
		sh.Dir = settings.Dir
		sh.Env = settings.Env
		p := startCommand(t, sh)
		p.WantExit(0)
		if got := p.Rest(); !regexp.MustCompile("^" + c.output + "$").MatchString(got) {
			t.Errorf("%s printed %q", c.script, got)
		}
	}
}
