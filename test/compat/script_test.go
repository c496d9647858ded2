//go:build linux

package compat

import (
	"context"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"example.com/redlock/internal/testutil/cliproc"
)

// boundedCommand returns a command that is interrupted if it hangs, so that it can stop its servers
// and the test can show its output.
func boundedCommand(t *testing.T, path string, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, path, args...)
	// A shell runs its trap only after its command has ended, so the whole group gets the signal.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGINT}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }
	// A process that it has left behind must not keep the test waiting for its output.
	cmd.WaitDelay = patience
	return cmd
}

// runProgram runs a recorded program, which prints "ok" if all its checks have passed.
func runProgram(t *testing.T, program cliproc.Client, args ...string) {
	t.Helper()
	cmd := boundedCommand(t, program.Path, args...)
	cmd.Env = append([]string{"TMPDIR=" + t.TempDir()}, program.Env...)
	if out, err := cmd.CombinedOutput(); err != nil || string(out) != "ok\n" {
		t.Errorf("the program returned %v, want success and only \"ok\"; it printed:\n%s", err, out)
	}
}

// runScript runs a recorded shell script, which must succeed, with a command as its first argument.
func runScript(t *testing.T, script string, env []string, command cliproc.Client, args ...string) {
	t.Helper()
	cmd := boundedCommand(t, "sh", append([]string{script, command.Path}, args...)...)
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "TMPDIR=" + t.TempDir()}, env...)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%s returned %v, want success:\n%s", script, err, out)
	}
}
