package quorum

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
)

// leftToExpire has the ways in which b can block a lock for a second, with nobody to release it.
var leftToExpire = map[string]func(c *memCluster, b *Backend, name string){
	"lease": func(c *memCluster, b *Backend, name string) {
		c.acquire(b, contract.Request{Name: name, TTL: time.Second, NoRenew: true})
	},
	"readers": func(c *memCluster, b *Backend, name string) {
		for range 2*protocol.TidyAtOnce + 1 {
			c.acquire(b, contract.Request{Name: name, TTL: time.Second, NoRenew: true, Mode: backend.Shared})
		}
	},
	"stopped renewal": func(c *memCluster, b *Backend, name string) {
		c.acquire(b, contract.Request{Name: name, TTL: time.Second}).StopRenewal()
	},
	"handle": func(c *memCluster, b *Backend, name string) {
		if _, err := c.acquire(b, contract.Request{Name: name, TTL: time.Second}).Handle(); err != nil {
			c.t.Error(err)
		}
	},
	"minimum hold": func(c *memCluster, b *Backend, name string) { keepFor(c.t, b, name, time.Second) },
}

// leftovers returns the keys of a node that belong to locks, and the indexes of such keys.
func leftovers(n *memnode.Node) []string {
	return slices.DeleteFunc(n.Keys(), func(key string) bool {
		return !strings.Contains(key, "{") && key != "redlock:expiring" && key != "redlock:kept"
	})
}

func (c *memCluster) wantNoLeftovers() {
	c.t.Helper()
	synctest.Wait()
	for i, n := range c.nodes {
		if left := leftovers(n); len(left) > 0 {
			c.t.Errorf("node %d has %d keys left, such as %s", i, len(left), left[0])
		}
	}
}

// leaveLeases leaves count leases of a second to expire, from a process that then dies.
func (c *memCluster) leaveLeases(count int) {
	b := c.open(nil)
	for i := range count {
		leftToExpire["lease"](c, b, fmt.Sprint("event/", i))
	}
	kill(b)
}

func TestAnOrdinaryLockTidiesWhatOthersLeft(t *testing.T) {
	for what, leave := range leftToExpire {
		t.Run(what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newMemCluster(t, 3)
				b := c.open(nil)
				leave(c, b, "event")
				synctest.Wait()
				kill(b)
				time.Sleep(2 * time.Second)
				if err := tryOnce(t, c.open(nil), "other"); err != nil {
					t.Fatal(err)
				}
				time.Sleep(100 * time.Millisecond)
				c.wantNoLeftovers()
			})
		})
	}
}

func TestProcessesThatLiveForOneLockDoNotPileUp(t *testing.T) {
	for what, leave := range leftToExpire {
		inBothModes(t, func(t *testing.T, c *memCluster, cfg Config) {
			for i := range 30 {
				b := c.openWith(new(cfg), nil)
				leave(c, b, fmt.Sprint("event/", i))
				synctest.Wait()
				kill(b)
				time.Sleep(1100 * time.Millisecond)
			}
			if left := leftovers(c.nodes[0]); len(left) > 3 {
				t.Errorf("%s: the node has %q, want only the last trace and the indexes", what, left)
			}
		})
	}
}

// The traces of live leases stay, however often their names are due.
func TestTidyingSparesALeaseThatWasExtended(t *testing.T) {
	inBothModes(t, func(t *testing.T, nodes *memCluster, cfg Config) {
		c := tracedCluster{nodes, cfg}
		b := c.openOff(0)
		l := c.acquire(b, contract.Request{Name: "x", TTL: tracedTTL, NoRenew: true})
		time.Sleep(tracedTTL / 2)
		if err := l.Extend(t.Context()); err != nil {
			t.Fatal(err)
		}
		kill(b)
		time.Sleep(tracedTTL/2 + time.Second)
		_ = tryOnce(t, c.openOff(time.Hour), "other") // the server's clock still shows time left
		c.nodes[0].ShiftClock(time.Hour)
		_ = tryOnce(t, c.openOff(0), "other") // this client's does
		c.wantDisputed(c.openOff(0))

		time.Sleep(time.Hour + tracedTTL) // a name waits for as long as its trace has been disputed
		_ = tryOnce(t, c.openOff(0), "other")
		c.wantNoLeftovers()
	})
}

func TestWhatEndsEarlyLeavesTheIndex(t *testing.T) {
	inBothModes(t, func(t *testing.T, c *memCluster, cfg Config) {
		b := c.openWith(&cfg, nil)
		once := contract.Request{Name: "x", TTL: tracedTTL, NoRenew: true}
		_ = c.acquire(b, once).Release(t.Context())
		c.wantNoLeftovers()

		_ = b.ReleaseHandle(t.Context(), c.acquireHandle(tracedTTL))
		c.wantNoLeftovers()

		resumed, err := b.Resume(t.Context(), c.acquireHandle(tracedTTL), contract.Request{TTL: tracedTTL})
		if err != nil {
			t.Fatal(err)
		}
		_ = resumed.Release(t.Context())
		c.wantNoLeftovers()
	})
}

// tidyings counts a client's Tidy operations, and records the most names that one write may tidy.
type tidyings struct{ ops, most atomic.Int64 }

func (w *tidyings) watch(_ int, n *memnode.Client) Node {
	return n.On(memnode.Send, func(r memnode.Request) {
		var names int64
		for _, op := range r.Body.(*protocol.Call).Ops {
			if op.Kind == protocol.Tidy {
				w.ops.Add(1)
				names += int64(op.Limit)
			}
		}
		w.most.Store(max(w.most.Load(), names))
		r.Pass()
	})
}

func TestABacklogIsTidiedInSmallSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 1)
		c.leaveLeases(1000)
		time.Sleep(2 * time.Second)
		var w tidyings
		_ = tryOnce(t, c.open(w.watch), "other")
		time.Sleep(time.Minute)
		c.wantNoLeftovers()
		if w.ops.Load() != 4 || w.most.Load() > 256 {
			t.Errorf("got %d steps of up to %d names, want 4 of up to 256", w.ops.Load(), w.most.Load())
		}
	})
}

// At this rate and distance, the background alone would fall behind.
func TestClientsTidyFasterThanTheyAdd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 1)
		c.delay(100 * time.Millisecond)
		for round := range 3 {
			b := c.open(nil)
			var wg sync.WaitGroup
			for i := range 1000 {
				wg.Go(func() { leftToExpire["lease"](c, b, fmt.Sprint(round, "/", i)) })
			}
			wg.Wait()
			kill(b)
			time.Sleep(2 * time.Second)
		}
		if left := leftovers(c.nodes[0]); len(left) > 1001 {
			t.Errorf("the node has %d keys, want only the last process's 1,000 traces and the index", len(left))
		}
	})
}

func TestRenewedLocksAreNotListed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 1)
		var w tidyings
		b := c.open(w.watch)
		for i := range 100 {
			_ = tryOnce(t, b, fmt.Sprint(i))
		}
		if w.ops.Load() != 1 {
			t.Errorf("100 locks caused %d tidyings, want 1", w.ops.Load())
		}
	})
}
