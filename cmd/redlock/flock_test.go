//go:build linux

package main

import (
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/job"
	"github.com/spf13/pflag"
)

func TestFlagsOfFlock(t *testing.T) {
	t.Parallel()
	planOf := func(line string) job.Plan {
		var f runFlags
		flags := pflag.NewFlagSet("run", pflag.ContinueOnError)
		f.bind(flags)
		if err := flags.Parse(strings.Fields(line)); err != nil {
			t.Errorf("%s: %v", line, err)
		}
		p, err := f.plan(flags.Changed, config.Config{})
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		return p
	}
	for theirs, ours := range map[string]string{
		"-x": "", "--exclusive": "", "-xn": "-n", "-en": "-n", "-s -x": "", "-se": "", "-x -s": "-s", "-s --exclusive=false": "-s",
		"--nb": "-n", "--nonblocking": "-n", "--timeout 0": "-n", "--timeout=.007": "-w 7ms",
		"-o": "", "--close": "", "-F": "", "--no-fork": "",
	} {
		if got := planOf(theirs); !reflect.DeepEqual(got, planOf(ours)) {
			t.Errorf("%q is not %q: %+v", theirs, ours, got)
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
		"run -- n -c true": "leave out the --",
		"run -n 9":         "redlock acquire",
	} {
		if r := run(t, strings.Fields(line)...); r.code != 64 || !strings.Contains(r.stderr, says) {
			t.Errorf("%s: %+v", line, r)
		}
	}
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
