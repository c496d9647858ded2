//go:build linux

package compat

import (
	"testing"

	"example.com/redlock/internal/testutil/cliproc"
)

// The released exit codes.
const (
	exitNeedsRepair = 1
	exitHeld        = 75
)

// handleLine is what acquire and extend print with --json.
type handleLine struct {
	Handle string `json:"handle"`
	Token  uint64 `json:"token"`
}

// statusLine is what status NAME prints with --json.
type statusLine struct {
	cliproc.Lock
	Line []struct {
		Owner string `json:"owner"`
	} `json:"line"`
}

// settings lead to a namespace of the store, and leave Redis nodes time on a busy machine.
func (s served) settings(namespace string) []string {
	env := append(s.env(), "REDLOCK_NAMESPACE="+namespace)
	if s.isRedis() {
		env = append(env, "REDLOCK_NODE_TIMEOUT=1s")
	}
	return env
}

// extend returns the next handle, whose token must be larger.
func extend(t *testing.T, c cliproc.Client, h handleLine) handleLine {
	t.Helper()
	next := cliproc.Decode[handleLine](t, c.Want(t, 0, "extend", "--json", h.Handle))
	cliproc.WantGrowth(t, h.Token, next.Token)
	return next
}

func today(env []string) cliproc.Client { return cliproc.Client{Path: binary, Env: env} }

// result is what a command that has ended left.
type result struct {
	code           int
	stdout, stderr string
}

func runEnv(t *testing.T, env []string, args ...string) result {
	t.Helper()
	p := today(env).Start(t, args...)
	return result{p.Wait(), p.Rest(), p.Stderr.String()}
}
