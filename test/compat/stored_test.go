//go:build linux

package compat

import (
	"strings"
	"testing"

	"example.com/redlock/internal/testutil/cliproc"
)

// opensStored finds all locks that the released command has left, without a step before. Their
// handles work, and whoever comes next has a larger token. The folder has what that command was told.
func (s served) opensStored(t *testing.T, folder string) {
	c := cliproc.Client{Path: binary, Env: s.settings("")}.With("REDLOCK_MAX_TTL=30m")
	if s.isRedis() {
		c = c.With("REDLOCK_CLUSTER=released")
	}
	stored := cliproc.Locks(t, strings.Join(readLines(t, folder+"/list.jsonl"), "\n"))
	c.Sees(t, stored, "list")
	for _, l := range stored {
		c.Want(t, exitHeld, "run", "-n", l.Name, "true")
	}

	last := map[string]uint64{}
	for _, line := range readLines(t, folder+"/tokens.txt") {
		token, name, _ := strings.Cut(line, " ")
		last[name] = cliproc.Token(t, token)
	}
	if s.hasHandles() {
		for _, line := range readLines(t, folder+"/handles.jsonl") {
			h := cliproc.Decode[handleLine](t, line)
			c.Want(t, 0, "release", extend(t, c, h).Handle)
		}
	}
	for _, l := range stored {
		if _, died := last[l.Name]; died {
			c.Want(t, 0, "break", "--now", l.Name)
		}
	}
	for name, token := range last {
		c.TakesAfter(t, token, "-n", name)
	}
}
