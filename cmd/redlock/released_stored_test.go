//go:build linux

package main

import (
	"strings"
	"testing"

	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/store"
)

// opensStored finds all locks that the released command has left, without a step before. Their
// handles work, and whoever comes next has a larger token. The folder has what that command was told.
func (s served) opensStored(t *testing.T, folder string) {
	c := client{binary, s.settings("")}.with("REDLOCK_MAX_TTL=30m")
	if s.isRedis() {
		c = c.with("REDLOCK_CLUSTER=released")
	}
	stored := locksOf(t, readLines(t, folder+"/list.jsonl"))
	c.sees(t, stored, "list")
	for _, l := range stored {
		c.want(t, exit.CodeHeld, "run", "-n", l.Name, "true")
	}

	last := map[string]uint64{}
	for _, line := range readLines(t, folder+"/tokens.txt") {
		token, name, _ := strings.Cut(line, " ")
		last[name] = uint64(number(t, token))
	}
	if store.Of(s.url).HasHandles() {
		for _, line := range readLines(t, folder+"/handles.jsonl") {
			h := decode[handleLine](t, line)
			c.want(t, 0, "release", c.extend(t, h).Handle)
		}
	}
	for _, l := range stored {
		if _, died := last[l.Name]; died {
			c.want(t, 0, "break", "--now", l.Name)
		}
	}
	for name, token := range last {
		c.takesAfter(t, token, "-n", name)
	}
}
