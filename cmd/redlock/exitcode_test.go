//go:build linux

package main

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"example.com/redlock/cmd/redlock/internal/exit"
)

func TestHelpListsEveryExitCode(t *testing.T) {
	t.Parallel()
	help := run(t, "run", "--help")
	help.mustSucceed(t)
	if !strings.Contains(help.stdout, exit.Help()) {
		t.Errorf("the table of exit codes is not in the help:\n%s", help.stdout)
	}
}

// The command's own code comes through, and no code of ours is
// mistaken for it.
// Faults: B121.
func TestExitCodes(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	notExecutable := filepath.Join(dir, "data")
	noInterpreter := filepath.Join(dir, "script")
	noFormat := filepath.Join(dir, "plain")
	for path, file := range map[string]struct {
		text string
		mode os.FileMode
	}{
		notExecutable: {"", 0o644},
		noInterpreter: {"#!/nonexistent\n", 0o755},
		noFormat:      {"\x7fELF\x00\n", 0o755},
	} {
		if err := writeProgram(path, []byte(file.text), file.mode); err != nil {
			t.Fatal(err)
		}
	}
	holder := startHolder(t, "taken")

	for _, c := range []struct {
		args string
		want int
	}{
		{"run free true", 0},
		{"run free sh -c exit\t7", 7},
		{"run free sh -c exit\t255", 255},
		{"run free sh -c kill\t-9\t$$", 128 + 9},
		{"run free sh -c kill\t-15\t$$", 128 + 15},
		{"run free /nonexistent", 127},
		{"run free no-such-command-anywhere", 127},
		{"run free " + noInterpreter, 127},
		{"run free " + notExecutable, 126},
		{"run free " + noFormat, 126},
		{"run free " + dir, 126},
		{"run -n taken true", 75},
		{"run -w 1 taken true", 75},
		{"run -n -E 33 taken true", 33},
		{"run -n -E 0 taken true", 0},
		{"run -n -E 33 free /nonexistent", 127},
		{"run -n --if-held skip taken true", 0},
		{"run -n --if-held fail taken true", 75},
		// The command's own 75 is not ours to change.
		{"run -n -E 33 free sh -c exit\t75", 75},
		{"run -n --if-held skip free sh -c exit\t75", 75},
		{"acquire -n taken", 75},
		{"acquire -n -E 3 taken", 3},
		{"run", 64},
		{"run --nodes redis://127.0.0.1:1 --connect-wait 0.2 free true", 69},
		{"run --max-ttl 29s --ttl 10 free true", 78}, // the nodes say 30s
		{"status --nodes redis://127.0.0.1:1", 69},
		{"extend --ttl 30 rl1.nonsense", 64},
	} {
		t.Run(c.args, func(t *testing.T) {
			args := strings.Split(c.args, " ")
			for i := range args {
				args[i] = strings.ReplaceAll(args[i], "\t", " ")
			}
			if r := run(t, args...); r.code != c.want {
				t.Errorf("exit %d, want %d; stderr:\n%s", r.code, c.want, r.stderr)
			}
		})
	}
	if err := holder.Cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	holder.WantExit(143)
}

// Shell syntax in place of a command is not found, and the message explains why.
func TestCommandsForAShell(t *testing.T) {
	t.Parallel()
	for command, hint := range map[string]bool{"echo a b": true, "cd": true, "A=1": true, "no-such-command": false, "cdx": false} {
		r := run(t, "run", "n", "--", command, "/tmp")
		r.check(t, 127, onStderr.has("command not found: "+command+"\n"), onStderr.hasIf(hint, ": sh -c '"))
	}
}
