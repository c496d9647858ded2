package quorum

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// timeReconfigure returns how long a successful change takes.
func (c *letteredCluster) timeReconfigure(b *Backend, old string) time.Duration {
	c.t.Helper()
	began := time.Now()
	c.reconfigure(b, old)
	return time.Since(began)
}

// after runs fault in the background, once d has passed.
func (c *letteredCluster) after(d time.Duration, fault func()) {
	timer := time.AfterFunc(d, fault)
	c.t.Cleanup(func() { timer.Stop() })
}

func TestReconfigureWaitsOnlyForTheLeasesThatAreHeld(t *testing.T) {
	for name, test := range map[string]struct {
		from Config
		held contract.Request
	}{
		"a short lease": {held: contract.Request{TTL: 10 * time.Second}},
		"a reader":      {held: contract.Request{TTL: 10 * time.Second, Mode: backend.Shared}},
		"a plain key":   {from: Config{PlainKeys: true}, held: contract.Request{TTL: 10 * time.Second}},
		"a long lease":  {from: Config{MaxTTL: time.Hour}, held: contract.Request{TTL: 70 * time.Second}},
		"no lease":      {from: Config{MaxTTL: time.Hour}},
	} {
		runOnLetteredCluster(t, name, func(c *letteredCluster) {
			before := c.openAndInit("a", test.from)
			if !test.from.PlainKeys {
				keepFor(c.t, before, "nightly", time.Hour) // a minimum hold is copied instead
			}
			if test.held.Name = "x"; test.held.TTL > 0 {
				if _, err := before.Acquire(c.t.Context(), test.held); err != nil {
					c.t.Fatal(err)
				}
			}
			want := test.held.TTL
			if took := c.timeReconfigure(c.open("a", Config{MaxTTL: 5 * time.Second}), ""); took < want || took > want+want/50 {
				c.t.Errorf("the change took %v, want %v and the drift", took, want)
			}
		})
	}
}

// The holder has not seen the fence when its server loses it. One run of the change must stop the holder all the same.
func TestAFenceThatIsLostIsSetAgain(t *testing.T) {
	faults := map[string]func(n *memnode.Node, snapshot func()){
		"empty":    func(n *memnode.Node, _ func()) { n.Restart(false) },
		"flushed":  func(n *memnode.Node, _ func()) { n.Wipe() },
		"saved":    func(n *memnode.Node, _ func()) { n.Restart(true) },
		"snapshot": func(n *memnode.Node, snapshot func()) { snapshot(); n.Restart(true) },
	}
	for name, fault := range faults {
		for _, ch := range []struct{ from, to, hit string }{{"a", "d", "a"}, {"abc", "def", "ab"}, {"abc", "abd", "abcd"}, {"a", "d", "d"}} {
			runOnLetteredCluster(t, strings.Join([]string{name, ch.from, ch.to, ch.hit}, " "), func(c *letteredCluster) {
				u := c.use(ch.from, shortConfig(""))
				for _, hit := range strings.Split(ch.hit, "") {
					snapshot := c.at[hit].Snapshot()
					c.after(100*time.Millisecond, func() { fault(c.at[hit], snapshot) })
				}
				after := c.open(ch.to, shortConfig(""))
				c.reconfigure(after, minus(ch.from, ch.to))
				if len(u.lost) == 0 {
					c.t.Error("the old lease is still held, want it to have ended before the change succeeds")
				}
				if name == "saved" || ch.hit != "abcd" { // or no node has the minimum hold
					c.wantCarriedOver(after, u)
				} else if l := c.acquire(after, "x"); l.Token() <= u.Token() {
					c.t.Errorf("got token %d, want more than %d", l.Token(), u.Token())
				}
			})
		}
	}
}

func TestReconfigureWaitsForAFencedServerThatIsRestarting(t *testing.T) {
	runOnLetteredCluster(t, "", func(c *letteredCluster) {
		u, after := c.use("a", shortConfig("")), c.open("d", shortConfig(""))
		c.after(time.Second, func() { c.setDown("a", true) })
		c.after(5*time.Second, func() { c.at["a"].Restart(false); c.setDown("a", false) })
		c.reconfigure(after, "a")
		c.wantCarriedOver(after, u)
	})
}

func TestAnInterruptedWaitGoesOnWhereItStopped(t *testing.T) {
	runOnLetteredCluster(t, "", func(c *letteredCluster) {
		u, after := c.use("a", shortConfig("")), c.open("d", shortConfig(""))
		ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
		defer cancel()
		if _, err := after.Reconfigure(ctx, c.nodes("a")); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "repeat its command") {
			c.t.Fatalf("got %v, want DeadlineExceeded and the advice to repeat the command", err)
		}
		if took := c.timeReconfigure(after, "a"); took < time.Second || took > 1100*time.Millisecond {
			c.t.Errorf("the second run took %v, want the second that the lease had left", took)
		}
		c.wantCarriedOver(after, u)
	})
}

// Once the run has ended, nobody knows the old server's tokens. The advice must bring the locks back.
func TestServiceReturnsAfterAnOldServerKeptLosingItsFence(t *testing.T) {
	runOnLetteredCluster(t, "", func(c *letteredCluster) {
		h, after := c.hold(c.openAndInit("a", shortConfig("")), "x", 2*time.Second), c.open("d", shortConfig(""))
		for _, at := range []time.Duration{1, 3, 5} {
			c.after(at*time.Second, func() { c.at["a"].Restart(false) })
		}
		if _, err := after.Reconfigure(c.t.Context(), c.nodes("a")); !errors.Is(err, lockerr.ErrNoQuorum) || !strings.Contains(err.Error(), "a keeps restarting") {
			c.t.Fatalf("got %v, want ErrNoQuorum that names the server", err)
		}
		synctest.Wait()
		c.wantRefusal(after, c.nodes("a"), lockerr.ErrNoQuorum, "first run init on them with the old settings")
		c.open("a", shortConfig("")).Init(c.t.Context(), backend.InitOptions{})
		c.reconfigure(after, "a")
		if l := c.acquire(after, "x"); len(h.lost) == 0 || l.Token() <= h.Token() {
			c.t.Errorf("got token %d, want one above %d, after that lease has ended", l.Token(), h.Token())
		}
	})
}

// The servers restart after the command was interrupted, so they stay fenced and no run knows their tokens. The manual
// then says to remove their configuration, run init with the old settings, and repeat the change.
func TestServiceReturnsAfterFencedServersHaveRestarted(t *testing.T) {
	for _, ch := range []struct{ from, to string }{{"a", "a"}, {"a", "d"}, {"abc", "abd"}} {
		runOnLetteredCluster(t, ch.from+" to "+ch.to, func(c *letteredCluster) {
			h := c.hold(c.openAndInit(ch.from, shortConfig("")), "x", 2*time.Second)
			after, old := c.open(ch.to, Config{MaxTTL: shortMaxTTL}), minus(ch.from, ch.to)
			ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
			defer cancel()
			_, _ = after.Reconfigure(ctx, c.nodes(ch.from))
			for name := range strings.SplitSeq(ch.from, "") {
				c.at[name].Restart(true)
			}
			time.Sleep(time.Minute)
			c.wantRefusal(after, c.nodes(ch.from), lockerr.ErrNoQuorum, "An interrupted change")

			for name := range strings.SplitSeq(ch.from, "") {
				c.at[name].Delete("redlock:node")
				c.at[name].Delete("redlock:process")
			}
			for _, s := range c.open(ch.from, shortConfig("")).Init(c.t.Context(), backend.InitOptions{}) {
				if s.Err != nil {
					c.t.Fatalf("Init returned %v, want no error", s.Err)
				}
			}
			after = c.open(ch.to, Config{MaxTTL: shortMaxTTL})
			c.reconfigure(after, old)
			if l := c.acquire(after, "x"); len(h.lost) == 0 || l.Token() <= h.Token() {
				c.t.Errorf("got token %d, want one above %d, after that lease has ended", l.Token(), h.Token())
			}
		})
	}
}

// The fence of a reversal shows the holder's own settings. The wait relies on its stopping the holder all the same.
func TestAFenceWithTheHoldersSettingsEndsItsLease(t *testing.T) {
	runOnLetteredCluster(t, "", func(c *letteredCluster) {
		u := c.use("a", shortConfig(""))
		if c.reconfigurePartially("d", "a", shortConfig(""), "d") == nil {
			c.t.Fatal("Reconfigure succeeded, want it to be interrupted")
		}
		c.reconfigure(c.open("a", shortConfig("")), "d")
		if len(u.lost) == 0 {
			c.t.Error("the lease was renewed on a fenced node, want it to have ended")
		}
	})
}

func TestAnEmptyRestartAfterLoweringMaxTTLAllowsNoSecondHolder(t *testing.T) {
	runOnLetteredCluster(t, "", func(c *letteredCluster) {
		const long = 70 * time.Second
		before := c.openAndInit("a", Config{MaxTTL: long})
		old, err := before.Acquire(c.t.Context(), contract.Request{Name: "x", TTL: long, NoRenew: true})
		if err != nil {
			c.t.Fatal(err)
		}
		until := old.Deadline()
		operator := c.open("a", Config{})
		c.reconfigure(operator, "")
		_ = operator.Close(c.t.Context())
		_ = before.Close(c.t.Context())
		c.at["a"].Restart(false)
		c.acquire(c.open("a", Config{}), "x")
		if left := time.Until(until); left > 0 {
			c.t.Errorf("a second client got the lock %v before the old lease ended, want it to wait", left)
		}
	})
}
