//go:build linux

package compat

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/testkit/await"
)

// The users of a released version have two promises. Their programs and scripts go on working,
// and later versions open their data. These folders have what is tried of each version, and this
// file has the tests of the first.
const (
	firstRelease  = "testdata/e7702b4"
	secondRelease = "testdata/62b49af"
)

// readLines returns the lines of a file, which must have one at least.
func readLines(t *testing.T, path string) []string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil || len(text) == 0 {
		t.Fatalf("%s has no line: %v", path, err)
	}
	return strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
}

// TestReleasedStore opens nodes that are durable and whose counters are ahead of the clock.
// A later protocol may ask for a command to be run first. The message has to name it.
func TestReleasedStore(t *testing.T) {
	env := []string{"REDLOCK_NODES=" + restoreRedis(t, firstRelease+"/stored").url, "REDLOCK_NODE_TIMEOUT=1s"}
	work := []string{"run", "--cluster", "released", "job", "--", "sh", "-c", "echo $REDLOCK_FENCE"}
	if r := runEnv(t, env, work...); r.code != 78 || !strings.Contains(r.stderr, "init --reconfigure") {
		t.Fatal(r)
	}
	today(env).Want(t, 0, "init", "--reconfigure", "--cluster", "released")
	p := today(env).Start(t, work...)
	t.Parallel() // so late, because the quarantine of 45 s is to pass while the other tests run
	await.True(t, 90*time.Second, "the quarantine is over", p.Ended)
	r := result{p.Wait(), p.Rest(), p.Stderr.String()}
	const stored = 2208988800000003 // the largest token that was given out
	if token, err := strconv.ParseUint(strings.TrimSpace(r.stdout), 10, 64); r.code != 0 || err != nil || token <= stored {
		t.Errorf("%+v, want a token above %d", r, uint64(stored))
	}
}

// TestReleasedNames builds and runs a program that uses every exported name.
func TestReleasedNames(t *testing.T) {
	program := filepath.Join(t.TempDir(), "api")
	if err := cliproc.Build(firstRelease+"/api", program); err != nil {
		t.Fatal(err)
	}
	t.Parallel()
	cmd := exec.CommandContext(t.Context(), program)
	cmd.Env = append(os.Environ(), cliproc.ExitAtOnce, "REDLOCK_NODES="+startRedis(t).url)
	if out, err := cmd.CombinedOutput(); err != nil || string(out) != "ok\n" {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestReleasedCommandLine uses every subcommand and every flag.
func TestReleasedCommandLine(t *testing.T) {
	t.Parallel()
	runScript(t, os.Environ(), firstRelease+"/cli.sh", binary, cliproc.FreePorts())
}

// runScript runs a shell script, which has to succeed. args begin with its path.
func runScript(t *testing.T, env []string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", args...)
	cmd.Env = append(env, cliproc.ExitAtOnce)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // it ends what it has started
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
