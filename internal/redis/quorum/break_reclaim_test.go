package quorum

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// Between a loss and the next renewal no node knows the holder, so a break cannot stop it. Afterwards it can.
func TestBreakAroundAReclaim(t *testing.T) {
	const ttl = 30 * time.Second
	for _, names := range []string{"a", "abc"} {
		for _, mode := range []backend.Mode{backend.Exclusive, backend.Shared} {
			for _, now := range []bool{false, true} {
				runOnLetteredCluster(t, fmt.Sprint(names, " ", mode, " now=", now), func(c *letteredCluster) {
					lost := make(chan error, 1)
					request := contract.Request{Name: "x", TTL: ttl, Mode: mode, Lost: func(err error) { lost <- err }}
					if _, err := c.openAndInit(names, Config{}).Acquire(c.t.Context(), request); err != nil {
						c.t.Fatal(err)
					}
					time.Sleep(time.Second)
					c.restartEmpty(names)
					synctest.Wait() // the holder's client reconnects, and begins the quarantine
					err := c.open(names, Config{}).Break(c.t.Context(), "x", now)
					if !errors.Is(err, lockerr.ErrNoQuorum) || !strings.Contains(err.Error(), "repeat the break in 4") {
						c.t.Fatalf("before the reclaim, Break returned %v, want ErrNoQuorum and when to repeat it", err)
					}
					time.Sleep(ttl / 2)
					if err := c.open(names, Config{}).Break(c.t.Context(), "x", now); err != nil || len(lost) > 0 {
						c.t.Fatalf("after the reclaim, Break returned %v with %d leases lost, want success and none", err, len(lost))
					}
					time.Sleep(ttl)
					if len(lost) == 0 {
						c.t.Error("the holder continues, want it to have stopped")
					}
					if s, err := c.open(names, Config{}).Inspect(c.t.Context(), "x"); err != nil || s.Held || s.Partial {
						c.t.Errorf("got %+v and %v, want a lock that was not reclaimed again", s, err)
					}
				})
			}
		}
	}
}

// A flush closes no connection, so a client that has used the nodes still takes them for voters.
func TestBreakNoticesAFlush(t *testing.T) {
	for _, names := range []string{"a", "abc"} {
		runOnLetteredCluster(t, names, func(c *letteredCluster) {
			request := contract.Request{Name: "x", TTL: 30 * time.Second}
			if _, err := c.openAndInit(names, Config{}).Acquire(c.t.Context(), request); err != nil {
				c.t.Fatal(err)
			}
			breaker := c.open(names, Config{})
			request.Name = "y"
			if _, err := breaker.Acquire(c.t.Context(), request); err != nil {
				c.t.Fatal(err)
			}
			time.Sleep(time.Second)
			for _, name := range names {
				c.at[string(name)].Wipe()
				c.at[string(name)].DelayReplies(10 * time.Millisecond) // the next hello ends after the inspection
			}
			if err := breaker.Break(c.t.Context(), "x", false); !errors.Is(err, lockerr.ErrNoQuorum) {
				c.t.Errorf("Break returned %v, want ErrNoQuorum, because the holder can still reclaim its lease", err)
			}
		})
	}
}

func TestBreakSucceedsWhereNoHolderCanReturn(t *testing.T) {
	for name, test := range map[string]struct {
		names string
		cfg   Config
		fault func(c *letteredCluster)
	}{
		"a minority has restarted": {"abc", Config{}, func(c *letteredCluster) { c.restartEmpty("a") }},
		"plain keys":               {"a", Config{PlainKeys: true}, func(c *letteredCluster) { c.restartEmpty("a") }},
		"best effort":              {"a", Config{BestEffort: true}, func(c *letteredCluster) { c.restartEmpty("a") }},
		"a promoted server":        {"a", Config{}, func(c *letteredCluster) { c.at["a"].Promote() }},
		"the time has passed": {"a", Config{}, func(c *letteredCluster) {
			c.at["a"].Restart(true)
			b := c.open("a", Config{})
			if err := b.Break(c.t.Context(), "x", false); err == nil || !strings.Contains(err.Error(), "repeat the break in 46 s") {
				c.t.Errorf("got %v, want the advice to repeat the break in 46 s", err)
			}
			_ = b.Close(c.t.Context())
			time.Sleep(46 * time.Second)
		}},
		"a reconfiguration": {"a", Config{}, func(c *letteredCluster) {
			c.reconfigure(c.open("a", shortConfig("")), "")
			c.reconfigure(c.open("a", Config{}), "")
		}},
	} {
		runOnLetteredCluster(t, name, func(c *letteredCluster) {
			_ = c.openAndInit(test.names, test.cfg).Close(c.t.Context())
			test.fault(c)
			if err := c.open(test.names, test.cfg).Break(c.t.Context(), "x", false); err != nil {
				c.t.Errorf("Break returned %v, want no error", err)
			}
		})
	}
}

// The lease in a snapshot may belong to an earlier holder, until a renewal shows otherwise.
func TestBreakDoubtsTheLeaseOfASnapshot(t *testing.T) {
	runOnLetteredCluster(t, "a", func(c *letteredCluster) {
		const ttl = 30 * time.Second
		b := c.openAndInit("a", Config{})
		earlier := c.hold(b, "x", ttl)
		time.Sleep(time.Second)
		restore := c.at["a"].Snapshot()
		if err := earlier.Release(c.t.Context()); err != nil {
			c.t.Fatal(err)
		}
		h := c.hold(b, "x", ttl)
		time.Sleep(time.Second)
		restore()
		c.at["a"].Restart(true)
		synctest.Wait()
		err := c.open("a", Config{}).Break(c.t.Context(), "x", false)
		if !errors.Is(err, lockerr.ErrNoQuorum) || !strings.Contains(err.Error(), "a later holder could still reclaim") {
			c.t.Fatalf("before the reclaim, Break returned %v, want ErrNoQuorum and the later holder as its reason", err)
		}
		time.Sleep(ttl / 2)
		if err := c.open("a", Config{}).Break(c.t.Context(), "x", false); err != nil {
			c.t.Fatalf("after the reclaim, Break returned %v, want success", err)
		}
		if err := <-h.lost; !errors.Is(err, lockerr.ErrLost) {
			c.t.Errorf("the holder got %v, want ErrLost", err)
		}
	})
}

// A snapshot from the quarantine of an empty node makes the node look as if it had just come back empty.
func TestBreakDoubtsASnapshotFromAQuarantine(t *testing.T) {
	runOnLetteredCluster(t, "a", func(c *letteredCluster) {
		const ttl = 30 * time.Second
		b := c.openAndInit("a", Config{})
		earlier := c.hold(b, "x", ttl)
		time.Sleep(time.Second)
		c.restartEmpty("a")
		time.Sleep(42 * time.Second)
		restore := c.at["a"].Snapshot()
		if err := earlier.Release(c.t.Context()); err != nil {
			c.t.Fatal(err)
		}
		c.acquire(b, "y") // this waits for the end of the quarantine
		c.hold(b, "x", ttl)
		time.Sleep(time.Second)
		restore()
		c.at["a"].Restart(true)
		synctest.Wait()
		if err := c.open("a", Config{}).Break(c.t.Context(), "x", false); !errors.Is(err, lockerr.ErrNoQuorum) {
			c.t.Errorf("Break returned %v, want ErrNoQuorum, because the later holder can still reclaim its lease", err)
		}
	})
}
