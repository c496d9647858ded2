//go:build linux

package main

import (
	"strings"
	"testing"

	"example.com/redlock/cmd/redlock/internal/signals"
)

// holdWith starts a redlock that holds name until the test ends, and returns it with its command's REDLOCK_FENCES.
func holdWith(t *testing.T, name string, flags ...string) (p *process, fences string) {
	t.Helper()
	args := append(append([]string{"run"}, flags...), name, "sh", "-c", "echo $REDLOCK_FENCES; exec sleep 60")
	p = start(t, args...)
	return p, p.Line()
}

// TestOuterLease: a name of REDLOCK_KEYS is refused while the lease of that token holds it. A worker that outlived
// its lock is treated like any other client.
func TestOuterLease(t *testing.T) {
	t.Parallel()
	alone, together := lockName(t), lockName(t)
	holder, token := holdWith(t, alone)
	reader, mark := holdWith(t, together, "-s")
	if strings.TrimSuffix(mark, "s") == mark || strings.TrimSuffix(token, "s") != token {
		t.Fatalf("got the exclusive token %q and the shared token %q, want only the shared one to end with s", token, mark)
	}
	free := func(name string) string { return lockName(t) + name }
	for _, c := range []struct {
		what, name, fences string
		flags              string
		code               int
	}{
		{"it holds the name", alone, token, "-n", 64},
		{"it holds the name, and another is inside", alone, token + ",7", "-n", 64},
		{"another holds the name", alone, "7", "-n", 75},
		{"another holds the name, which it shared", alone, "7s", "-n", 75},
		{"the version did not tell tokens", alone, "", "-n", 64},
		{"the list is not about these names", alone, "7,8,9", "-n", 64},
		{"it shares the name", together, mark, "-n", 64},
		{"it shares the name, and would again", together, mark, "-ns", 64},
		{"others share the name", together, "7", "-n", 75},
		{"others share the name, and let readers in", together, "7", "-ns", 0},
		{"the lock is free", free("a"), "7", "-n", 0},
		{"the lock is free, and no tokens were passed", free("b"), "", "-w1", 0},
	} {
		keys := c.name
		if strings.Contains(c.fences, ",7") {
			keys += ",other"
		}
		env := []string{"REDLOCK_KEYS=" + keys, "REDLOCK_FENCES=" + c.fences}
		if r := runEnv(t, env, "run", c.flags, c.name, "true"); r.code != c.code {
			t.Errorf("%s: exit %d, want %d: %s", c.what, r.code, c.code, r.stderr)
		}
	}
	for _, p := range []*process{holder, reader} {
		p.Signal(signals.Ending[0])
		p.Wait()
	}
	for name, fences := range map[string]string{alone: token, together: mark} {
		env := []string{"REDLOCK_KEYS=" + name, "REDLOCK_FENCES=" + fences}
		if r := runEnv(t, env, "acquire", "-n", name); r.code != 0 {
			t.Errorf("after the outer lease has ended, got %+v, want success", r)
		}
	}
}

// TestOuterLeaseOfSilentNodes: it is not known whether the command would wait for itself.
func TestOuterLeaseOfSilentNodes(t *testing.T) {
	t.Parallel()
	env := []string{"REDLOCK_KEYS=n", "REDLOCK_FENCES=7", "REDLOCK_NODES=127.0.0.1:1"}
	runEnv(t, env, "run", "n", "true").check(t, 69, onStderr.has("n may still be held by a parent redlock process"))
}
