package ui

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/shared/nodetext"
)

// written returns all that use writes to a Console with the given flags.
func written(flags string, use func(*Console)) string {
	var stderr bytes.Buffer
	c := NewConsole(&stderr, "")
	c.JSON = strings.Contains(flags, "--json")
	c.Quiet = strings.Contains(flags, "-q")
	c.Verbose = strings.Contains(flags, "-v")
	c.Start()
	use(c)
	c.Flush()
	return stderr.String()
}

func TestFail(t *testing.T) {
	short := WithShortText("short", errors.New("full"))
	for _, c := range []struct {
		flags string
		err   error
		want  string
	}{
		{"", short, "redlock: short\n"},
		{"-q", short, "redlock: short\n"},
		{"-v", short, "redlock: full\n"},
		{"", exit.Error{Code: 3}, ""},
		{"-q", redlock.ErrHeld, ""},
		{"", exit.Usagef("redis://u:secret@h\a"), "redlock: wrong usage: redis://***@h\\a\n"},
	} {
		if got := written(c.flags, func(console *Console) { console.Fail(c.err) }); got != c.want {
			t.Errorf("%q, %v: %q, want %q", c.flags, c.err, got, c.want)
		}
	}
	got := written("--json", func(c *Console) { c.Fail(short) })
	if !strings.HasSuffix(got, `"level":"error","event":"error","error":"full","code":125}`+"\n") {
		t.Errorf("Fail wrote %q, want an error event with the text \"full\" and the code 125", got)
	}
}

func TestLibraryLogIsBufferedByDefault(t *testing.T) {
	warn := func(c *Console) { c.LibraryLogger().Warn("node is slow") }
	if got := written("", warn); got != "" {
		t.Errorf("wrote %q before ShowLibraryLog, want nothing", got)
	}
	const line = "redlock: node is slow\n"
	if got := written("-v", warn); got != line {
		t.Errorf("wrote %q with -v, want %q", got, line)
	}
	got := written("", func(c *Console) {
		warn(c)
		c.ShowLibraryLog()
		warn(c)
	})
	if got != line+line {
		t.Errorf("wrote %q after ShowLibraryLog, want %q twice", got, line)
	}
}

func TestEachObstacleIsLoggedOnce(t *testing.T) {
	got := written("", func(c *Console) {
		onWait := c.OnWait("n", func(error) string { return "declare them" })
		for _, w := range []redlock.Wait{
			{Err: redlock.ErrUndeclared}, {Err: redlock.ErrUndeclared},
			{Err: redlock.ErrHeld, Owner: "a"}, {Err: redlock.ErrHeld, Owner: "a"}, {Err: redlock.ErrHeld, Owner: "b"},
		} {
			onWait(w)
		}
	})
	if strings.Count(got, "redlock: ") != 3 || strings.Count(got, "declare them\n") != 1 {
		t.Errorf("wrote %q, want three messages, and the advice once", got)
	}
}

func TestAWaitForNewServersKeepsOtherWarnings(t *testing.T) {
	var stderr strings.Builder
	c := NewConsole(&stderr, "")
	c.Start()
	c.LibraryLogger().Warn("a partition could give a lock two holders", "node", "a")
	c.LibraryLogger().Warn("in quarantine", "node", "a", "reason", redlock.ErrQuarantined)
	c.OnWait("n", func(error) string { return "" })(redlock.Wait{Err: redlock.ErrUndeclared, Remaining: time.Minute})
	c.ShowLibraryLog()
	c.Flush()
	if said := stderr.String(); !strings.Contains(said, "two holders") || strings.Contains(said, "in quarantine") {
		t.Errorf("said %q, want the warning about two holders, and none about the quarantine", said)
	}
}

func TestAQuarantineIsLoggedAfterAWaitHasOvercomeAPause(t *testing.T) {
	for name, onWaitOf := range map[string]func(*Console, string, func(error) string) func(redlock.Wait){
		"OnWait": (*Console).OnWait, "OnSilentWait": (*Console).OnSilentWait,
	} {
		for _, nodes := range []int{1, 3} {
			for _, pause := range []error{redlock.ErrUndeclared, redlock.ErrQuarantined} {
				for _, next := range []error{redlock.ErrHeld, redlock.ErrNoQuorum, &membership.ReclaimPauseError{}} {
					said := written("", func(c *Console) {
						c.UseWords(nodetext.For(nodes))
						onWait := onWaitOf(c, "n", func(error) string { return "" })
						onWait(redlock.Wait{Err: pause, Remaining: time.Minute})
						onWait(redlock.Wait{Err: next})
						c.LibraryLogger().Warn("a later loss", "node", "a", "reason", redlock.ErrQuarantined)
						c.ShowLibraryLog()
					})
					if !strings.Contains(said, "a later loss") {
						t.Errorf("%s, %d nodes, %q and then %q: want the later loss in %q", name, nodes, pause, next, said)
					}
				}
			}
		}
	}
}
