//go:build linux

package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/test/internal/fixture"
)

const contenderProgram = "testdata/contender"

// contend has a few callers of one version of the library join a standing load of the other. Neither may starve
// the other, or exceed the number of holders.
func contend(t *testing.T, s servers) {
	old, current := latest.build(t, contenderProgram), buildToday(t, contenderProgram)
	for name, load := range map[string]struct {
		slots, crowd int
		many, few    cliproc.Client
	}{
		"semaphore/many new": {3, 16, current, old},
		"semaphore/many old": {3, 16, old, current},
		"sets/many new":      {0, 5, current, old},
		"sets/many old":      {0, 5, old, current},
	} {
		t.Run(name, func(t *testing.T) {
			c := newContest(t, s, load.slots)
			c.join(load.many, load.crowd)
			c.awaitTurns(1)
			c.join(load.few, 2)
			c.awaitTurns(1)
			c.awaitTurns(2) // only now are both versions certain to be competing
			c.stop()
			c.wantAtMostHolders(max(1, load.slots))
		})
	}
}

// contest is a group of contender processes that share a namespace and a journal.
type contest struct {
	t         *testing.T
	env, args []string
	journal   string
	processes []*cliproc.Process
	callers   int
}

// newContest prepares a contest for a semaphore, or for sets of locks if slots is 0.
func newContest(t *testing.T, s servers, slots int) *contest {
	journal := filepath.Join(t.TempDir(), "journal")
	fixture.Must(t, os.WriteFile(journal, nil, 0o600))
	args := []string{"-url", s.url, "-journal", journal, "-slots", fmt.Sprint(slots)}
	return &contest{t: t, journal: journal, env: s.settings(newNamespace()), args: args}
}

func (c *contest) join(version cliproc.Client, callers int) {
	c.processes = append(c.processes, version.With(c.env...).Start(c.t, append([]string{"-callers", fmt.Sprint(callers)}, c.args...)...))
	c.callers += callers
}

// awaitTurns waits until every caller has acquired n more times. Callers that have done so keep up the load.
func (c *contest) awaitTurns(n int) {
	c.t.Helper()
	before := c.turns()
	await.True(c.t, 3*patience, fmt.Sprintf("each of %d callers has had %d more turns", c.callers, n), func() bool {
		for _, p := range c.processes {
			if p.Ended() {
				c.t.Fatalf("%s has ended: %s", p.Cmd.Path, p.Stderr)
			}
		}
		served := 0
		for caller, turns := range c.turns() {
			if turns >= before[caller]+n {
				served++
			}
		}
		return served == c.callers
	})
}

// turns returns how often each caller has acquired.
func (c *contest) turns() map[string]int {
	turns := map[string]int{}
	for _, e := range c.entries() {
		if e.enters {
			turns[e.caller]++
		}
	}
	return turns
}

// stop waits for all callers to finish their last turn.
func (c *contest) stop() {
	for _, p := range c.processes {
		p.Signal(syscall.SIGTERM)
	}
	for _, p := range c.processes {
		p.WantExit(0)
	}
}

func (c *contest) wantAtMostHolders(limit int) {
	c.t.Helper()
	holders := map[string]int{}
	for _, e := range c.entries() {
		for _, name := range e.names {
			if e.enters {
				holders[name]++
			} else {
				holders[name]--
			}
			if holders[name] > limit {
				c.t.Fatalf("%s has %d holders with caller %s, want at most %d", name, holders[name], e.caller, limit)
			}
		}
	}
}

// journalEntry says that a caller has acquired the names, or is about to release them.
type journalEntry struct {
	enters bool
	caller string
	names  []string
}

func (c *contest) entries() (list []journalEntry) {
	text, err := os.ReadFile(c.journal)
	fixture.Must(c.t, err)
	for line := range strings.Lines(string(text)) {
		if strings.HasSuffix(line, "\n") { // a read may see only part of the latest write
			fields := strings.Fields(line)
			list = append(list, journalEntry{fields[0] == "enter", fields[1], fields[2:]})
		}
	}
	return list
}
