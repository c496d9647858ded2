//go:build linux

package compat

import (
	"strings"
	"testing"

	"example.com/redlock/internal/testutil/cliproc"
)

// The exit codes and the JSON of the latest release. They are not taken from today's command, because
// they would then follow a change that breaks a user's script. The same goes for cliproc.Lock.

const (
	exitNeedsRepair  = 1
	exitUsage        = 64
	exitUnavailable  = 69
	exitHeld         = 75
	exitNotPermitted = 77
	exitConfig       = 78
	exitLost         = 79
)

// handleJSON is what acquire and extend print.
type handleJSON struct {
	Handle string `json:"handle"`
	Token  uint64 `json:"token"`
}

// statusJSON is what status NAME prints.
type statusJSON struct {
	cliproc.Lock
	Disputed     bool     `json:"disputed"`
	Unfinished   bool     `json:"unfinished"`
	RemainingMS  int64    `json:"remaining_ms"`
	ReaderOwners []string `json:"reader_owners"`
	Queue        []struct {
		Owner string `json:"owner"`
	} `json:"line"`
	Slots []cliproc.Lock `json:"slots"`
}

// nodeJSON is what status prints for each node.
type nodeJSON struct {
	Standing     string `json:"standing"`
	QuarantineMS int64  `json:"quarantine_ms"`
	Error        string `json:"error"`
}

func status(t *testing.T, c cliproc.Client, name string) statusJSON {
	t.Helper()
	return cliproc.Decode[statusJSON](t, c.Want(t, 0, "status", "--json", name))
}

// extend returns the next handle, whose token must be larger.
func extend(t *testing.T, c cliproc.Client, h handleJSON) handleJSON {
	t.Helper()
	next := cliproc.Decode[handleJSON](t, c.Want(t, 0, "extend", "--json", "--ttl", "30s", h.Handle))
	cliproc.WantGrowth(t, h.Token, next.Token)
	return next
}

// says runs a command, and checks its exit code and that it prints text on either stream.
func says(t *testing.T, c cliproc.Client, code int, text string, args ...string) {
	t.Helper()
	p := c.Start(t, args...)
	p.WantExit(code)
	if said := p.Rest() + p.Stderr.String(); !strings.Contains(said, text) {
		t.Fatalf("%q says %q, want %q", args, said, text)
	}
}
