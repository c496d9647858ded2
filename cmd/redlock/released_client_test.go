//go:build linux

package main

import (
	"slices"
	"strings"
	"testing"
)

// client is the command of some version, with its settings.
type client struct {
	path string
	env  []string
}

// settings lead to a namespace of the store, and leave Redis nodes time on a busy machine.
func (s served) settings(namespace string) []string {
	env := append(s.env(), "REDLOCK_NAMESPACE="+namespace)
	if s.isRedis() {
		env = append(env, "REDLOCK_NODE_TIMEOUT=1s")
	}
	return env
}

// with is the same command with more settings, which beat those that it has.
func (c client) with(env ...string) client { return client{c.path, slices.Concat(c.env, env)} }

func (c client) start(t *testing.T, args ...string) *process {
	t.Helper()
	cmd := command(t, c.env, args...)
	cmd.Path = c.path
	return startCommand(t, cmd)
}

// want runs the command, checks its exit code, and returns its output.
func (c client) want(t *testing.T, code int, args ...string) string {
	t.Helper()
	p := c.start(t, args...)
	p.WantExit(code)
	return strings.TrimSpace(p.Rest())
}

// queue starts a run that prints its token once it has the lock, and then keeps it. args end
// with the name.
func (c client) queue(t *testing.T, args ...string) *process {
	t.Helper()
	return c.start(t, slices.Concat([]string{"run", "--owner", "ann"}, args, []string{"sh", "-c", "echo $REDLOCK_FENCE; exec sleep 1000"})...)
}

// hold returns a run that holds its lock, and the token.
func (c client) hold(t *testing.T, args ...string) (*process, uint64) {
	t.Helper()
	p := c.queue(t, args...)
	return p, uint64(number(t, p.Line()))
}

// takesAfter takes a lock, and wants a token above an earlier one. args end with the name.
func (c client) takesAfter(t *testing.T, earlier uint64, args ...string) {
	t.Helper()
	token := c.want(t, 0, slices.Concat([]string{"run"}, args, []string{"printenv", "REDLOCK_FENCE"})...)
	wantGrowth(t, earlier, uint64(number(t, token)))
}

func wantGrowth(t *testing.T, earlier, later uint64) {
	t.Helper()
	if later <= earlier {
		t.Errorf("token %d after %d", later, earlier)
	}
}

// extend returns the next handle, whose token must be larger.
func (c client) extend(t *testing.T, h handleLine) handleLine {
	t.Helper()
	next := decode[handleLine](t, c.want(t, 0, "extend", "--json", h.Handle))
	wantGrowth(t, h.Token, next.Token)
	return next
}

// lock is what status and list tell of a name, without what depends on the time or the servers.
type lock struct {
	Name, Owner                 string
	Held, Broken, Kept, Foreign bool
	Readers                     int
	Token                       uint64
}

func locksOf(t *testing.T, lines []string) (locks []lock) {
	t.Helper()
	for _, line := range lines {
		s := decode[statusLine](t, line)
		locks = append(locks, lock{s.Name, s.Owner, s.Held && !s.Partial, s.Broken, s.Kept, s.Foreign, s.Readers, s.Token})
	}
	return locks
}

// sees runs status or list, and compares the locks that it tells of.
func (c client) sees(t *testing.T, want []lock, args ...string) {
	t.Helper()
	out := c.want(t, 0, append([]string{"--json"}, args...)...)
	if got := locksOf(t, slices.Collect(strings.Lines(out))); !slices.Equal(got, want) {
		t.Errorf("%q tells of\n%+v, want\n%+v", args, got, want)
	}
}
