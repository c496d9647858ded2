package quorum

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// tryThroughQuarantine has b try to acquire x for longer than any quarantine lasts, so that b watches the
// quarantined nodes. It returns the result of the last attempt.
func (c *letteredCluster) tryThroughQuarantine(b *Backend) (err error) {
	for range 120 {
		var l contract.Lease
		if l, err = b.Acquire(c.t.Context(), contract.Request{Name: "x", TTL: time.Second, MaxAttempts: 1}); err == nil {
			l.Release(c.t.Context())
		}
		time.Sleep(time.Second)
	}
	return err
}

// standings returns the standing of each node, as b sees it.
func (c *letteredCluster) standings(b *Backend) string {
	var all []string
	for _, s := range b.Nodes(c.t.Context()) {
		all = append(all, s.Standing)
	}
	return strings.Join(all, " ")
}

// Two of three nodes lose their data, and the only client that polls them has an outdated or wrong
// configuration. It must not store that on them, or the correct clients would lose their quorum.
func TestABlankNodeIsNotTakenByTheWrongClient(t *testing.T) {
	right, other := Config{MaxTTL: 2 * time.Second}, Config{MaxTTL: 30 * time.Second}
	outdated := func(t *testing.T, c *letteredCluster) *Backend {
		wrong := c.open("abc", other)
		wrong.Init(t.Context(), backend.InitOptions{Force: true})
		c.hold(wrong, "held", other.MaxTTL)
		c.reconfigure(c.open("abc", right), "")
		return wrong
	}
	misconfigured := func(t *testing.T, c *letteredCluster) *Backend {
		c.open("abc", right).Init(t.Context(), backend.InitOptions{})
		return c.open("abc", other)
	}
	for name, test := range map[string]struct {
		begin func(t *testing.T, c *letteredCluster) (wrong *Backend)
		gone  func(a *memnode.Node) // applied to the node that still has its data, after the client has seen it
		back  func(a *memnode.Node)
	}{
		"outdated client":      {begin: outdated},
		"misconfigured client": {begin: misconfigured},
		"intact node is down":  {outdated, func(a *memnode.Node) { a.Down(true) }, func(a *memnode.Node) { a.Down(false) }},
		"all nodes are blank":  {outdated, (*memnode.Node).Wipe, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newLetteredCluster(t)
				wrong := test.begin(t, c)
				c.at["b"].Wipe()
				c.at["c"].Wipe()
				if s := c.standings(wrong); !strings.HasPrefix(s, "mismatch ") {
					t.Fatalf("initial standings = %q, want a mismatch on the first node", s)
				}
				if test.gone != nil {
					test.gone(c.at["a"])
				}
				if err := c.tryThroughQuarantine(wrong); !errors.Is(err, lockerr.ErrMismatch) {
					t.Errorf("the misconfigured client got %v, want ErrMismatch", err)
				}
				if test.back != nil {
					test.back(c.at["a"])
				}
				after := c.open("abc", right)
				began := time.Now()
				c.acquire(after, "x").Release(t.Context())
				if took := time.Since(began); took > 5*time.Second {
					t.Errorf("Acquire took %v, want at most 5s because the other client has already timed the quarantine", took)
				}
				c.settle(after)
				if s := c.standings(after); s != "ok ok ok" {
					t.Errorf("standings = %q, want ok ok ok", s)
				}
			})
		})
	}
}

// An operator with the wrong configuration cannot force it onto a blank node either.
func TestABlankNodeIsNotForcedIntoTheWrongConfiguration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		right := c.open("abc", Config{})
		right.Init(t.Context(), backend.InitOptions{Force: true})
		c.at["b"].Wipe()
		for _, s := range c.open("abc", Config{Quorum: 3}).Init(t.Context(), backend.InitOptions{Force: true}) {
			want := lockerr.ErrMismatch
			if s.Node == "b" {
				want = lockerr.ErrQuarantined
			}
			if !errors.Is(s.Err, want) {
				t.Errorf("%+v, want %v", s, want)
			}
		}
		states := right.Init(t.Context(), backend.InitOptions{Force: true})
		if slices.ContainsFunc(states, func(s backend.NodeState) bool { return s.Err != nil }) {
			t.Errorf("Init returned %+v, want no errors", states)
		}
	})
}

// A node that has missed a reconfiguration is outdated, so its configuration does not count as a conflict.
func TestAnOutdatedNodeDoesNotBlockABlankNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		after := leaveNodeOutdated(t, c)
		c.acquire(after, "x").Release(t.Context())
		c.at["a"].Wipe()
		c.settle(after)
		if s := c.standings(after); s != "ok ok outdated" {
			t.Errorf("standings = %q, want ok ok outdated", s)
		}
	})
}

// While a quorum votes under the client's configuration, a node that lost its data is readmitted, even if one
// node shows a different or newer configuration.
func TestAQuorumReadmitsABlankNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		b := c.open("abcde", Config{})
		b.Init(t.Context(), backend.InitOptions{Force: true})
		stray := c.open("e", Config{})
		c.at["e"].Wipe()
		stray.Init(t.Context(), backend.InitOptions{})
		c.reconfigure(c.open("e", Config{MaxTTL: 10 * time.Second}), "")
		c.at["d"].Wipe()
		if err := c.tryThroughQuarantine(b); !errors.Is(err, lockerr.ErrMismatch) {
			t.Errorf("got %v, want ErrMismatch", err)
		}
		if s := c.standings(b); s != "ok ok ok ok mismatch" {
			t.Errorf("standings = %q, want ok ok ok ok mismatch", s)
		}
		c.at["e"].Wipe()
		c.tryThroughQuarantine(b)
		if s := c.standings(b); s != "ok ok ok ok ok" {
			t.Errorf("standings = %q, want ok ok ok ok ok", s)
		}
	})
}

// openAndInit opens a client of the named nodes and initialises them.
func (c *letteredCluster) openAndInit(names string, cfg Config) *Backend {
	c.t.Helper()
	b := c.open(names, cfg)
	for _, s := range b.Init(c.t.Context(), backend.InitOptions{Force: true}) {
		if s.Err != nil {
			c.t.Fatal(s.Err)
		}
	}
	return b
}

// acquireAndRelease acquires a lock and releases it.
func (c *letteredCluster) acquireAndRelease(b *Backend, name string) {
	c.t.Helper()
	l, err := b.Acquire(c.t.Context(), contract.Request{Name: name, TTL: time.Second, Wait: 10 * time.Second})
	if err != nil {
		c.t.Fatal(err)
	}
	_ = l.Release(context.Background())
}

// retryAcquire calls Acquire repeatedly, and checks that every call fails.
func (c *letteredCluster) retryAcquire(b *Backend, times int) {
	c.t.Helper()
	for range times {
		_, err := b.Acquire(c.t.Context(), contract.Request{Name: "y", TTL: time.Second, Wait: 100 * time.Millisecond})
		if err == nil {
			c.t.Fatal("Acquire succeeded without a quorum")
		}
		time.Sleep(900 * time.Millisecond)
	}
}

// A client with a different MaxTTL is refused. Then one node loses its data, and that client would be the
// first to end the quarantine. If it stored its configuration there, no other client could get a lease.
func TestAClientWithAnotherConfigurationTakesNoBlankNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		b := c.openAndInit("abc", Config{MaxTTL: time.Minute})
		other := c.open("abc", Config{MaxTTL: 2 * time.Second})
		c.retryAcquire(other, 1)
		c.at["c"].Wipe()
		c.retryAcquire(other, 60)
		other.Init(t.Context(), backend.InitOptions{Force: true})
		c.acquireAndRelease(b, "x")
		time.Sleep(2 * time.Minute)
		if s := b.Nodes(t.Context())[2]; s.Err != nil {
			t.Errorf("node c does not vote: %v", s.Err)
		}
		c.acquireAndRelease(b, "x")
	})
}

// A client that reaches only the restarted node must not make it derive tokens from its clock. That would
// weaken the node's counters for the clients that reach the other nodes.
func TestAnIsolatedClientLeavesTheLiftToOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLetteredCluster(t)
		b := c.openAndInit("abc", Config{MaxTTL: 2 * time.Second})
		c.acquireAndRelease(b, "x")
		cut := newLetteredCluster(t)
		cut.at["c"] = c.at["c"]
		for _, m := range []*memnode.Node{cut.at["a"], cut.at["b"]} {
			m.Down(true)
		}
		c.at["c"].Restart(true)
		c.retryAcquire(cut.open("abc", Config{MaxTTL: 2 * time.Second}), 10)
		c.acquireAndRelease(b, "x")
		time.Sleep(10 * time.Second)
		if s := b.Nodes(t.Context())[2]; s.Err != nil || s.ByClock {
			t.Errorf("node c has Err = %v and ByClock = %v, want nil and false", s.Err, s.ByClock)
		}
		c.acquireAndRelease(b, "x")
	})
}

// A change is interrupted when all nodes are fenced, and some then lose their data, including the fence. Only
// the others know how long the old leases last, so no node votes until the change is completed with one of
// them.
func TestBlankNodesDoNotVoteWhileAnotherNodeIsFenced(t *testing.T) {
	for _, wiped := range []string{"c", "bc"} {
		synctest.Test(t, func(t *testing.T) {
			c := newLetteredCluster(t)
			before := c.openAndInit("abc", Config{MaxTTL: 5 * time.Minute})
			h := c.hold(before, "x", 5*time.Minute)
			f := &failing{left: 3}
			if _, err := c.openNodes(f.wrap(c.nodes("abc")), Config{}).Reconfigure(t.Context(), nil); err == nil {
				t.Fatal("Reconfigure succeeded, want it to be interrupted")
			}
			for _, name := range strings.Split(wiped, "") {
				c.at[name].Wipe()
			}
			after := c.open("abc", Config{})
			c.retryAcquire(after, 60) // before the holder's renewal
			if wiped == "c" {         // otherwise too few nodes know which tokens were issued
				c.reconfigure(after, "")
				c.acquire(after, "x")
				if len(h.lost) == 0 {
					t.Errorf("two holders for %v", time.Until(h.Deadline()))
				}
			}
		})
	}
}

// After a change to a shorter MaxTTL, two nodes restart without data. Only the third still knows how long
// their quarantine must last to cover the old leases.
func TestBlankNodesWaitForLeasesOfTheOldConfiguration(t *testing.T) {
	for _, restart := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			c := newLetteredCluster(t)
			before := c.open("abc", Config{MaxTTL: 30 * time.Second})
			for _, s := range before.Init(t.Context(), backend.InitOptions{Force: true}) {
				if s.Err != nil {
					t.Fatal(s.Err)
				}
			}
			h := c.hold(before, "x", 30*time.Second)
			after := c.open("abc", Config{MaxTTL: 2 * time.Second})
			c.reconfigure(after, "")
			for _, name := range []string{"b", "c"} {
				if restart {
					c.at[name].Restart(false)
				} else {
					c.at[name].Wipe()
				}
			}
			c.acquire(after, "x")
			if len(h.lost) == 0 && time.Until(h.Deadline()) > 0 {
				t.Errorf("two holders for %v", time.Until(h.Deadline()))
			}
		})
	}
}

// A second reconfiguration still waits for the leases from before the first, even if it is interrupted after fencing
// the nodes.
func TestTwoChangesInARow(t *testing.T) {
	for _, interrupted := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c, short := newLetteredCluster(t), Config{MaxTTL: 2 * time.Second}
			before := c.open("abc", Config{MaxTTL: 30 * time.Second})
			before.Init(t.Context(), backend.InitOptions{Force: true})
			until := c.hold(before, "x", 30*time.Second).Deadline()
			c.reconfigure(c.open("abc", short), "")
			if interrupted {
				f := &failing{left: 6}
				if _, err := c.openNodes(f.wrap(c.nodes("efg")), short).Reconfigure(t.Context(), f.wrap(c.nodes("abc"))); err == nil {
					t.Fatal("Reconfigure succeeded, want it to be interrupted")
				}
			}
			after := c.open("efg", short)
			c.reconfigure(after, "abc")
			c.acquire(after, "x")
			if left := time.Until(until); left > 0 {
				t.Errorf("interrupted %v: two holders for %v", interrupted, left)
			}
		})
	}
}
