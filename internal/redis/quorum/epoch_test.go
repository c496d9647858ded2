package quorum

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// leaveNodeOutdated leaves node c with the old configuration after a change, and returns a client of the new
// one, which has yet to check the nodes.
func leaveNodeOutdated(t *testing.T, c *letteredCluster) (after *Backend) {
	t.Helper()
	from, to := Config{MaxTTL: 10 * time.Second}, Config{MaxTTL: 20 * time.Second}
	first := c.open("abc", from)
	first.Init(t.Context(), backend.InitOptions{Force: true})
	f := &failing{left: 5} // fails the sixth request, which would configure the last node
	change := c.openNodes(f.wrap(c.nodes("abc")), to)
	if _, err := change.Reconfigure(t.Context(), nil); err == nil {
		t.Fatal("Reconfigure succeeded, want it to be interrupted")
	}
	left := slices.DeleteFunc(strings.Split("abc", ""), func(name string) bool {
		h, err := c.at[name].Hello(t.Context(), protocol.Hello{Keys: change.keys, Conf: change.roster.Conf, Intent: protocol.IntentReadOnly})
		return err != nil || h.Was == ""
	})
	if len(left) != 1 {
		t.Fatalf("the fenced nodes are %v, want exactly one", left)
	}
	// Roll the node's data back to before the fence, without a restart that a client could notice.
	last := c.at[left[0]]
	last.Delete(change.keys.Quarantine())
	old := first.roster.Conf
	h, err := last.Hello(t.Context(), protocol.Hello{Keys: change.keys, Conf: change.roster.Conf, Intent: protocol.IntentReadOnly})
	if err != nil {
		t.Fatal(err)
	}
	last.Set(change.keys.Guard(), protocol.Guard{Incarnation: h.Incarnation, Conf: old.String()}.String(), 0)
	c.at["c"], c.at[left[0]] = last, c.at["c"]
	return c.open("abc", to)
}

// An outdated node blocks no client, even if it was the first to be checked.
func TestOutdatedNodeCountsAsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		after := leaveNodeOutdated(t, c)
		c.acquire(after, "warm").Release(t.Context())
		for _, first := range []bool{false, true} {
			after := c.open("abc", Config{MaxTTL: 20 * time.Second})
			if first {
				c.at["a"].Delay(5 * time.Millisecond)
				c.at["b"].Delay(5 * time.Millisecond)
			}
			name := fmt.Sprint(first)
			l, err := after.Acquire(t.Context(), contract.Request{Name: name, TTL: 10 * time.Second, MaxAttempts: 1})
			if err != nil {
				t.Fatalf("checked first %v: %v", first, err)
			}
			l.Release(t.Context())
			c.at["a"].Down(true)
			_, err = after.Acquire(t.Context(), contract.Request{Name: name, TTL: 10 * time.Second, MaxAttempts: 1})
			c.at["a"].Down(false)
			var q *backend.QuorumError
			if !errors.As(err, &q) || errors.Is(err, lockerr.ErrMismatch) || !strings.Contains(err.Error(), "outdated: it has the configuration of epoch 1, but other nodes have epoch 2") {
				t.Errorf("checked first %v: got %v, want a QuorumError that reports the outdated node and is not ErrMismatch", first, err)
			}
		}
		var outdated []string
		for _, s := range after.Nodes(t.Context()) {
			if s.Standing == standingOutdated && errors.Is(s.Err, lockerr.ErrNoQuorum) {
				outdated = append(outdated, s.Node)
			}
		}
		if len(outdated) != 1 {
			t.Errorf("the outdated nodes are %v, want exactly one", outdated)
		}
		// If a quorum already has the new configuration, repeating the change adds the remaining node.
		c.reconfigure(after, "")
		voting := 0
		for _, s := range after.Nodes(t.Context()) {
			if s.Standing == "ok" {
				voting++
			}
		}
		c.settle(after)
		if voting != 2 || slices.ContainsFunc(after.Nodes(t.Context()), func(s backend.NodeState) bool { return s.Err != nil }) {
			t.Errorf("%d nodes kept voting and the final states are %+v, want 2 and no errors", voting, after.Nodes(t.Context()))
		}
	})
}

// An impossible or unsafe change is refused before any node is modified, because a fenced node would not vote
// again until the change could be made.
func TestReconfigureRefused(t *testing.T) {
	to := Config{MaxTTL: 20 * time.Second}
	for _, test := range []struct {
		rule    string
		prepare func(t *testing.T, c *letteredCluster)
		new     string
		old     string
		want    error
		says    string
	}{
		{"nothing to change", func(t *testing.T, c *letteredCluster) {
			c.open("abc", to).Init(t.Context(), backend.InitOptions{Force: true})
		}, "abc", "",
			lockerr.ErrBadOption, "use init without --reconfigure"},
		{"blank nodes", func(*testing.T, *letteredCluster) {}, "abc", "", lockerr.ErrBadOption, "use init without --reconfigure"},
		{"a new node cannot be reached", func(t *testing.T, c *letteredCluster) {
			c.open("abc", Config{}).Init(t.Context(), backend.InitOptions{Force: true})
			c.at["c"].Down(true)
		}, "abc", "", lockerr.ErrNoQuorum, "c: connection refused"},
		{"too few old ones", func(t *testing.T, c *letteredCluster) {
			c.open("abc", Config{}).Init(t.Context(), backend.InitOptions{Force: true})
		}, "cde", "", lockerr.ErrNoQuorum, "1 of 3 nodes with the old configuration know the latest tokens, need 2"},
		{"too few that remember", func(t *testing.T, c *letteredCluster) {
			c.open("abc", Config{}).Init(t.Context(), backend.InitOptions{Force: true})
			c.at["a"].Restart(true)
			c.at["b"].Restart(true)
		}, "abc", "", lockerr.ErrNoQuorum, "1 of 3 nodes with the old configuration know the latest tokens, need 2"},
		{"two old ones", func(t *testing.T, c *letteredCluster) {
			c.open("ab", Config{}).Init(t.Context(), backend.InitOptions{Force: true})
			c.open("cd", Config{}).Init(t.Context(), backend.InitOptions{Force: true})
		}, "abc", "", lockerr.ErrMismatch, "different configurations of epoch 1: 1|2|2|2|30000|0|"},
	} {
		t.Run(test.rule, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newLetteredCluster(t)
				test.prepare(t, c)
				var old []Node
				if test.old != "" {
					old = c.nodes(test.old)
				}
				before := c.guards()
				_, err := c.open(test.new, to).Reconfigure(t.Context(), old)
				if !errors.Is(err, test.want) || !strings.Contains(err.Error(), test.says) {
					t.Errorf("got %v, want %q", err, test.says)
				}
				if after := c.guards(); !maps.Equal(after, before) {
					t.Errorf("guards = %v, want them unchanged as %v", after, before)
				}
			})
		})
	}
}

// guards returns the guard stored on each node.
func (c *letteredCluster) guards() map[string]string {
	guards := make(map[string]string)
	for name, m := range c.at {
		guards[name], _, _ = m.Get(protocol.Keyspace{Namespace: "redlock"}.Guard())
	}
	return guards
}

// An operator may choose a different configuration while a change is half done.
func TestAnInterruptedChangeCanBeRedirected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		before := c.open("abc", Config{})
		before.Init(t.Context(), backend.InitOptions{Force: true})
		token := c.acquire(before, "x").Token()
		f := &failing{left: 1}
		if _, err := c.openNodes(f.wrap(c.nodes("abc")), Config{MaxTTL: 40 * time.Second}).Reconfigure(t.Context(), nil); err == nil {
			t.Fatal("Reconfigure succeeded, want it to be interrupted")
		}
		after := c.openWithClockBehind("abcde", Config{MaxTTL: 20 * time.Second})
		c.reconfigure(after, "")
		l := c.acquire(after, "x")
		if l.Token() <= token || l.TokenByClock() {
			t.Errorf("token %d after %d, by clock %v, want a larger token that is not clock-based", l.Token(), token, l.TokenByClock())
		}
	})
}
