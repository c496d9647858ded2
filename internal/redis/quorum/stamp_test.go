package quorum

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
)

// job runs a client that exits after one try. off is the offset of its wall clock.
func (c *memCluster) job(cfg Config, off time.Duration, wrap func(int, *memnode.Client) Node) (won bool) {
	b := c.openWith(&cfg, wrap)
	b.wall = func() time.Time { return time.Now().Add(off) }
	defer b.Close(context.Background())
	l, err := b.Acquire(c.t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second, Wait: 100 * time.Millisecond})
	if err == nil {
		_ = l.Release(c.t.Context())
	}
	return err == nil
}

// quarantineLeft returns the remaining quarantine of node 0, as a new client sees it.
func (c *memCluster) quarantineLeft() time.Duration { return c.open(nil).Nodes(c.t.Context())[0].Left }

// Faults: F93.
func TestAQuarantinePassesWithoutAClient(t *testing.T) {
	for _, n := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, n)
			c.nodes[0].Restart(true)
			c.job(Config{}, 0, nil)
			time.Sleep(30 * time.Second)
			// Expect 45.3 s minus 30 s, plus safety margins of 1% and 250 ms.
			if left := c.quarantineLeft(); left < 15700*time.Millisecond || left > 15900*time.Millisecond {
				t.Errorf("%d nodes: %v are left after 30 s, want 15.7s to 15.9s", n, left)
			}
			c.job(Config{}, 0, nil)
			if votes(t, c.open(nil), 0) {
				t.Errorf("%d nodes: the node votes after 30 s", n)
			}
			time.Sleep(17 * time.Second)
			if !c.job(Config{}, 0, nil) || !votes(t, c.open(nil), 0) {
				t.Errorf("%d nodes: the node does not vote after 47 s", n)
			}
			if stamp, _, ok := c.nodes[0].Get("redlock:stamp"); ok {
				t.Errorf("the stamp %q is left behind", stamp)
			}
		})
	}
}

func TestOnWaitReportsNoTimeLeftForAnElapsedQuarantine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 1)
		c.delay(10 * time.Millisecond)
		c.nodes[0].Restart(true)
		c.job(Config{}, 0, nil)
		time.Sleep(time.Hour)
		r := request10s
		r.OnWait = func(w backend.Wait) {
			if w.Remaining > 0 {
				t.Errorf("OnWait reported %v remaining (%v), want 0", w.Remaining, w.Err)
			}
		}
		c.acquire(c.open(nil), r)
	})
}

// The hello that records the clock has seen the quarantine, and its answer comes after the lift.
func TestAStaleHelloDoesNotHideALiftedQuarantine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 1)
		c.nodes[0].Restart(true)
		c.job(Config{}, 0, nil)
		time.Sleep(time.Hour)
		records := func(r memnode.Request) bool { return r.Body.(protocol.Hello).Record != "" }
		b, began := c.open(func(_ int, n *memnode.Client) Node {
			return n.On(memnode.Hello, when(records, delayReply(20*time.Millisecond))).On(memnode.Watch, delayRequest(time.Millisecond))
		}), time.Now()
		c.acquire(b, request10s)
		if took := time.Since(began); took > 300*time.Millisecond {
			t.Errorf("Acquire took %v, want at most 300ms", took)
		}
	})
}

// Faults: F94.
func TestClocksDoNotEndAQuarantineEarly(t *testing.T) {
	for name, tt := range map[string]struct {
		nodes, jump int
		client      time.Duration
	}{
		"the only node":            {1, 1, 0},
		"the client":               {1, 0, time.Hour},
		"all nodes":                {3, 3, 0},
		"the client and the node":  {3, 1, time.Hour},
		"all but one of the nodes": {3, 2, time.Hour},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, tt.nodes)
			c.nodes[0].Restart(true)
			c.job(Config{}, 0, nil)
			for _, m := range c.nodes[:tt.jump] {
				m.ShiftClock(time.Hour)
			}
			c.job(Config{}, tt.client, nil)
			if left := c.quarantineLeft(); left < 44*time.Second {
				t.Errorf("%s jumped: the quarantine has %v left, want at least 44s", name, left)
			}
		})
	}
}

func TestAStampOfOtherProcessesIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		c.nodes[0].Restart(true)
		c.nodes[2].Down(true)
		c.job(Config{}, 0, nil)
		c.nodes[2].Down(false)
		c.nodes[1].Down(true)
		time.Sleep(time.Minute)
		c.job(Config{}, 0, nil) // it reads only one of the stamped nodes
		if left := c.quarantineLeft(); left < 44*time.Second {
			t.Errorf("the quarantine has %v left, want at least 44s because one node's clock proves nothing", left)
		}
		time.Sleep(time.Minute)
		if !c.job(Config{}, 0, nil) || !votes(t, c.open(nil), 0) {
			t.Error("the node does not vote a minute after the second stamp")
		}
	})
}

func TestCounterOnlyGainsNoCreditFromClocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		c.nodes[0].Restart(true)
		c.job(Config{}, 0, nil)
		time.Sleep(time.Hour)
		c.job(Config{CounterOnly: true}, 0, nil)
		if left := c.openWith(&Config{CounterOnly: true}, nil).Nodes(t.Context())[0].Left; left < 44*time.Second {
			t.Errorf("the quarantine has %v left, want at least 44s", left)
		}
	})
}

// The job wins on the other nodes at once, and one of five never answers.
func TestAShortLivedClientStampsAndLifts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 5)
		c.delay(20 * time.Millisecond)
		c.nodes[0].Restart(true)
		c.nodes[4].Freeze()
		for range 2 {
			c.job(Config{}, 0, nil)
			time.Sleep(time.Minute)
		}
		if !votes(t, c.open(nil), 0) {
			t.Error("the node does not vote after two jobs")
		}
	})
}
