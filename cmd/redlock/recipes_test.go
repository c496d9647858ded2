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

// recipeBlocks returns the blocks of one language under a heading of docs/shell-recipes.md.
func recipeBlocks(t *testing.T, heading, language string) string {
	t.Helper()
	return strings.Join(codeBlocks(t, "docs/shell-recipes.md", heading, language), "")
}

// TestLinesOfTheRecipesRun runs the lines of docs/shell-recipes.md. The programs that they start only print their arguments.
func TestLinesOfTheRecipesRun(t *testing.T) {
	t.Parallel()
	need.Installed(t, need.Python)
	bin := t.TempDir()
	for _, name := range []string{"backup", "curl"} {
		if err := writeProgram(filepath.Join(bin, name), []byte("#!/bin/sh\necho "+name+` "$@"`), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink(binary, filepath.Join(bin, "redlock")); err != nil {
		t.Fatal(err)
	}
	url := ownServers(t, 1)[0]
	env := []string{"PATH=" + bin + ":" + os.Getenv("PATH"), "REDLOCK_NODES=" + url}
	runEnv(t, env, "init", "--force")
	runEnv(t, env, "--namespace", "long", "--max-ttl", "1h", "init", "--force")

	cron := strings.NewReplacer("0 3 * * *  ", "", "CRON_TZ=Europe/Berlin 0 3 * * *", farSchedule(), "/usr/local/bin/", "").Replace(recipeBlocks(t, "A nightly job", "cron"))
	config := strings.Replace(recipeBlocks(t, "A nightly job", "yaml"), "redis://redis:6379", url, 1)
	python := recipeBlocks(t, "From Python", "python") + `
import multiprocessing
with lock("report") as token:
    pool = multiprocessing.get_context("fork").Pool(1)  # its worker outlives the lock
    print("token", token)
pool.terminate()
`
	for _, c := range []struct{ script, output string }{
		{"unset REDLOCK_NODES; cat >>redlock.yaml <<'EOF'\n" + config + "EOF\n" + cron + cron, `backup\n`},
		{recipeBlocks(t, "A nightly job", "sh"), `backup --incremental\nbackup --full\nbackup acme\nbackup globex\n`},
		{strings.Replace(recipeBlocks(t, "Skip work if the lock is held", "sh"), "./cleanup", "backup", 1), `backup\n`},
		{recipeBlocks(t, "A fenced write", "sh"), `curl .* -H Redlock-Fence: \d+ .*\n`},
		{recipeBlocks(t, "A lock across CI steps", "sh") + "redlock run -n deploy echo free", `free\n`},
		{"/usr/bin/python3 <<'EOF'\n" + python + "EOF", `token \d+\n`},
	} {
		settings := command(t, env)
		sh := exec.Command("sh", "-ec", c.script)
		sh.Dir = settings.Dir
		sh.Env = settings.Env
		p := startCommand(t, sh)
		p.WantExit(0)
		if got := p.Rest(); !regexp.MustCompile("^" + c.output + "$").MatchString(got) {
			t.Errorf("%s printed %q, want it to match %q", c.script, got, c.output)
		}
	}
}

func TestRecipesPrintWhatTheyShow(t *testing.T) {
	t.Parallel()
	term := newReaderTerminal(t, strings.NewReplacer("./scheduler", "true"), "REDLOCK_NODES="+ownServers(t, 1)[0])
	term.play(transcript(t, "docs/shell-recipes.md", "Tests and CI")...)
	term.play(exchange{command: "redlock init --force -q >/dev/null"})
	term.play(transcript(t, "docs/shell-recipes.md", "One leader")...)
	term.play(transcript(t, "docs/shell-recipes.md", "At most N at a time")...)
}
