//go:build linux

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/job"
)

func TestFlagsOfFlock(t *testing.T) {
	t.Parallel()
	planOf := func(line string) job.Plan {
		var f runFlags
		flags := pflag.NewFlagSet("run", pflag.ContinueOnError)
		f.bind(flags)
		if err := flags.Parse(strings.Fields(line)); err != nil {
			t.Errorf("parsing %q returned %v, want no error", line, err)
		}
		p, err := f.plan(flags.Changed, config.Config{})
		if err != nil {
			t.Fatalf("%q: plan returned %v, want no error", line, err)
		}
		return p
	}
	for theirs, ours := range map[string]string{
		"-x": "", "--exclusive": "", "-xn": "-n", "-en": "-n", "-s -x": "", "-se": "", "-x -s": "-s", "-s --exclusive=false": "-s",
		"--nb": "-n", "--nonblocking": "-n", "--timeout 0": "-n", "--timeout=.007": "-w 7ms",
		"--close": "-o", "-F": "", "--no-fork": "",
	} {
		if got := planOf(theirs); !reflect.DeepEqual(got, planOf(ours)) {
			t.Errorf("%q has the plan %+v, want the same as %q", theirs, got, ours)
		}
	}
}

func TestLineForAShell(t *testing.T) {
	t.Parallel()
	run(t, "run", "--nb", lockName(t), "-c", "cd / && echo $0 $REDLOCK_HELD; exit 3").want(t, 3, "/bin/sh true\n")
	runEnv(t, []string{"SHELL=echo"}, "run", lockName(t), "--command", "a; b").want(t, 0, "-c a; b\n")
	run(t, "run", "n", "--", "-c", "true").want(t, 127, "")
	for line, says := range map[string]string{
		"run n -c":         "one argument",
		"run n -c echo hi": "one argument",
		"run -n 9":         "redlock acquire",
	} {
		run(t, strings.Fields(line)...).check(t, 64, onStderr.has(says))
	}
}

func TestLongNamesOfFlags(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	run(t, "acquire", "--shared", name).mustSucceed(t)
	run(t, "acquire", "--nonblock", "--shared", name).mustSucceed(t)
	run(t, "acquire", "--nonblock", "--conflict-exit-code", "9", name).want(t, 9, "")
	run(t, "acquire", "--shared", "--exclusive", "--wait", "0.2", name).want(t, 75, "")
	run(t, "run", "--verbose", "--shared", name, "true").check(t, 0, onStderr.has("acquire"))
	run(t, "run", "--quiet", "--shared", name, "true").check(t, 0, onStderr.is(""))
}

func TestScriptWithoutAnInterpreterLine(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "job")
	if err := writeProgram(path, []byte(`echo "$0 $# $1"; exit 3`), 0o755); err != nil {
		t.Fatal(err)
	}
	env := []string{"PATH=" + filepath.Dir(path), "SHELL=/bin/false"}
	runEnv(t, env, "run", lockName(t), "job", "a b").want(t, 3, path+" 1 a b\n")
}

// The manual's script takes the same lock however it is called, and takes it only once.
func TestScriptThatLocksItself(t *testing.T) {
	t.Parallel()
	blocks := codeBlocks(t, "docs/command.md", "Replacing flock", "sh")
	name, bin := lockName(t), t.TempDir()
	guard := strings.ReplaceAll(blocks[len(blocks)-1], "report", name)
	must(t, writeProgram(filepath.Join(bin, "job.sh"), []byte("#!/bin/sh -u\n"+guard+`echo "$REDLOCK_KEYS"; "$@"`), 0o755))
	must(t, os.Symlink(binary, filepath.Join(bin, "redlock")))
	const cron = `env -u REDLOCK_KEYS -u REDLOCK_KEY "$BIN/job.sh"`
	for _, c := range []struct {
		script, locks string
		code          int
	}{
		{"./job.sh " + cron, "NAME\n", 75},
		{"redlock run NAME-db ./job.sh " + cron, "NAME-db,NAME\n", 75},
		{"./job.sh redlock run NAME-db ./job.sh sh -c 'exit 3'", "NAME\nNAME,NAME-db\n", 3},
	} {
		settings := command(t, []string{"BIN=" + bin, "PATH=" + bin + ":" + os.Getenv("PATH")})
		must(t, os.Symlink(filepath.Join(bin, "job.sh"), filepath.Join(settings.Dir, "job.sh")))
		sh := exec.Command("sh", "-c", strings.ReplaceAll(c.script, "NAME", name))
		sh.Dir, sh.Env = settings.Dir, settings.Env
		p := startCommand(t, sh)
		if code, out := p.Wait(), p.Rest(); code != c.code || out != strings.ReplaceAll(c.locks, "NAME", name) {
			t.Errorf("%s: exit code %d with %q, want %d with %q; stderr:\n%s",
				c.script, code, out, c.code, strings.ReplaceAll(c.locks, "NAME", name), p.Stderr)
		}
	}
}
