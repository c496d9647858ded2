package quorum

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// slowHellos delays each hello by the duration given for its node.
func slowHellos(by ...time.Duration) func(int, *memnode.Client) Node {
	return func(i int, c *memnode.Client) Node { return c.On(memnode.Hello, delayReply(by[i])) }
}

// slowDial delays the first hello to each node.
func slowDial(by time.Duration) func(int, *memnode.Client) Node {
	return func(_ int, c *memnode.Client) Node { return c.On(memnode.Hello, once(delayRequest(by))) }
}

// slowReadOnlyHellos delays only read-only hellos, such as those of a clock check.
func slowReadOnlyHellos(by time.Duration) func(int, *memnode.Client) Node {
	isReadOnly := func(r memnode.Request) bool { return r.Body.(protocol.Hello).Intent == protocol.IntentReadOnly }
	return func(_ int, c *memnode.Client) Node { return c.On(memnode.Hello, when(isReadOnly, delayReply(by))) }
}

func TestTheFirstRequestWaitsForASlowConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		c.acquire(c.open(nil), request10s)
		c.nodes[2].Freeze()
		began := time.Now()
		status, err := c.open(slowDial(900*time.Millisecond)).Inspect(t.Context(), "x")
		if err != nil || !status.Held || time.Since(began) > 1500*time.Millisecond {
			t.Errorf("Inspect took %v and returned %+v, %v, want a held lock within 1.5s", time.Since(began), status, err)
		}
	})
}

// The holder has nodes 0 and 1, and the clock of node 0 jumps past the end of its lease.
// Faults: F90.
func TestASlowNewcomerNoticesAJump(t *testing.T) {
	const ms = time.Millisecond
	for name, test := range map[string]struct {
		jump             time.Duration
		holder, newcomer func(int, *memnode.Client) Node
	}{
		"slow to connect":         {time.Hour, nil, slowDial(550 * ms)},
		"all are slow to connect": {time.Hour, slowDial(550 * ms), slowDial(550 * ms)},
		"far from all nodes":      {time.Hour, nil, slowHellos(600*ms, 600*ms, 600*ms)},
		"far from that node":      {time.Hour, nil, slowHellos(400*ms, 0, 0)},
		"the clock check is slow": {time.Hour, nil, slowReadOnlyHellos(100 * ms)},
		"latency masks the jump":  {1900 * ms, nil, slowHellos(1800*ms, 1800*ms, 1800*ms)},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := &memCluster{t: t, nodes: []*memnode.Node{memnode.New("a"), memnode.New("b"), memnode.New("c")}}
			operator := c.open(slowHellos(600*ms, 600*ms, 600*ms)) // too far to record the clocks
			operator.Init(t.Context(), backend.InitOptions{Force: true})
			c.acquire(c.open(test.holder), contract.Request{Name: "x", TTL: 30 * time.Second, NoRenew: true})
			time.Sleep(time.Second)
			c.nodes[0].ShiftClock(test.jump)
			for _, i := range []int{0, 2} {
				c.nodes[i].Delete(keyOfX)
				c.nodes[i].Delete(traceOfX) // or the trace alone would stop the newcomer
			}
			if _, err := c.open(test.newcomer).Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second, Wait: 9 * time.Second}); err == nil {
				t.Errorf("%s: two holders", name)
			}
		})
	}
}

func TestASlowNewcomerIsServed(t *testing.T) {
	for _, slow := range []func(int, *memnode.Client) Node{slowDial(1900 * time.Millisecond), slowHellos(time.Second, time.Second, time.Second)} {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 3)
			c.holdFor(c.open(nil), time.Second)
			c.acquire(c.open(slow), request10s)
		})
	}
}

// For a minute, all nodes answer too slowly for their clocks to be verified. No clock actually jumps.
func TestLeasesOutlastNodesThatAreTooSlowToGrant(t *testing.T) {
	for _, late := range []time.Duration{1300 * time.Millisecond, 1900 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 3)
			b := c.open(nil)
			l := c.acquire(b, contract.Request{Name: "x", TTL: 10 * time.Second})
			time.Sleep(time.Second)
			for _, m := range c.nodes {
				m.DelayReplies(late)
			}
			time.Sleep(time.Minute)
			other := contract.Request{Name: "y", TTL: 30 * time.Second}
			_, err := b.Acquire(t.Context(), other)
			if !errors.Is(err, lockerr.ErrNoQuorum) || !strings.Contains(err.Error(), errClockUnsure.Error()) {
				t.Errorf("replies delayed by %v: Acquire returned %v, want an ErrNoQuorum about unverified clocks", late, err)
			}
			for _, m := range c.nodes {
				m.DelayReplies(0)
			}
			c.acquire(b, other)
			if err := l.Release(t.Context()); err != nil {
				t.Errorf("replies delayed by %v: Release failed: %v", late, err)
			}
			time.Sleep(2 * late) // lets the delayed replies arrive
		})
	}
}
