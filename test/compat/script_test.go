//go:build linux

package compat

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/testkit/certs"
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

// storeAndTLSArgs are the arguments of the script of 62b49af, which starts Redis nodes by itself.
func storeAndTLSArgs(t *testing.T, s servers) []string {
	store := s.url
	if s.nodes != nil {
		store = cliproc.FreePorts()
	}
	return append([]string{store}, tlsArgs(t, s)...)
}

// tlsArgs puts TLS in front of the first server. It returns that URL, and the files of the CA and of
// a client's certificate and key.
func tlsArgs(t *testing.T, s servers) []string {
	ca := certs.New(t)
	pair := ca.Issue(t, time.Now().Add(time.Hour), "127.0.0.1")
	first, _, _ := strings.Cut(s.url, ",")
	tlsURL, _ := cliproc.BehindTLS(t, first, s.addr, pair.Cert, pair.Key, ca.Pool(t))
	return []string{tlsURL, ca.File, pair.Cert, pair.Key}
}

// freePortArgs are the arguments of the script of e1fbaa2. With a port it also runs the part that is
// the same on every store.
func freePortArgs(_ *testing.T, s servers) []string {
	if s.nodes == nil {
		return []string{s.url}
	}
	return []string{s.url, cliproc.FreePorts()}
}

// optionalTLSArgs are the arguments of the script of fcf2b8a. Sentinels and a Cluster would send the
// client past the TLS proxy, so they get none.
func optionalTLSArgs(t *testing.T, s servers) []string {
	if strings.HasPrefix(s.url, "redis+") {
		return []string{s.url}
	}
	return append([]string{s.url}, tlsArgs(t, s)...)
}

// urlArgs are the arguments of the scripts since cac064ac.
func urlArgs(_ *testing.T, s servers) []string { return []string{s.url} }
