//go:build linux

package main

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
)

func TestChildEnvironment(t *testing.T) {
	t.Parallel()
	r := runEnv(t, []string{
		"REDLOCK_KEY=stale", "REDLOCK_FENCE=1", "REDLOCK_HELD=no", "REDLOCK_FENCES=1,2",
		"REDLOCK_MAX_TTL=30", "REDLOCK_PORT=kept", "REDLOCK=kept", "OTHER=kept",
	}, "run", "--ttl", "12", "--owner", "it's me", "a b/ü,%", "env")
	r.mustSucceed(t)
	got := map[string]string{}
	for line := range strings.Lines(r.stdout) {
		k, v, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "=")
		if _, twice := got[k]; twice {
			t.Errorf("%s is there twice", k)
		}
		got[k] = v
	}
	for k, want := range map[string]string{
		"REDLOCK_HELD": "true", "REDLOCK_KEY": "a b/ü,%", "REDLOCK_OWNER": "it's me", "REDLOCK_TTL_MS": "12000",
		"REDLOCK_KEYS": "a%20b/%C3%BC%2C%25", "REDLOCK_NODES": strings.Join(sharedNodes(t), ","), "REDLOCK": "kept", "OTHER": "kept",
		"REDLOCK_MAX_TTL": "30", "REDLOCK_PORT": "kept", "REDLOCK_FENCES": got["REDLOCK_FENCE"],
	} {
		if got[k] != want {
			t.Errorf("%s is %q, want %q", k, got[k], want)
		}
	}
	if number(t, got["REDLOCK_FENCE"]) < 1 {
		t.Errorf("REDLOCK_FENCE is %q, want a positive token", got["REDLOCK_FENCE"])
	}
}

// The job inherits the standard streams and the files that redlock itself inherited, but none of redlock's own
// connections or files.
// Faults: F56.
func TestTheJobInheritsNothing(t *testing.T) {
	t.Parallel()
	open := []string{"sh", "-c", "ls /proc/self/fd"}
	direct, err := exec.Command(open[0], open[1:]...).Output()
	if err != nil {
		t.Fatal(err)
	}
	run(t, append([]string{"run", lockName(t)}, open...)...).want(t, 0, string(direct))
}

func TestNestedRuns(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	// With two nested locks, the variables describe the inner lock, and the list has both.
	r := run(t, "run", name+"/a", binary, "run", name+"/b,c", "sh", "-c", `echo "$REDLOCK_KEY $REDLOCK_KEYS"`)
	r.want(t, 0, fmt.Sprintf("%[1]s/b,c %[1]s/a,%[1]s/b%%2Cc\n", name))

	// A lock nested in itself would deadlock, even with another lock and a shell in between.
	r = run(t, "run", name+"/a", binary, "run", name+"/b", "sh", "-c",
		fmt.Sprintf(`%s run "%s/a" true; echo $?`, binary, name))
	r.want(t, 0, "64\n")
	r = run(t, "run", name+"/a", binary, "acquire", name+"/a")
	r.want(t, 64, "")

	// A comma in a name does not defeat the check.
	r = run(t, "run", "x,y", binary, "run", "y", "echo", "in")
	r.want(t, 0, "in\n")
	r = run(t, "run", "x,y", binary, "run", "x,y", "echo", "in")
	r.want(t, 64, "")
}
