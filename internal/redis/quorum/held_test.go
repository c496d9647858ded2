package quorum

import (
	"errors"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// A client holds and renews a lock on nodes that have restarted with their data. They do not vote, but can
// still name the holder. A caller that does not wait for holders does not wait for the quarantine either.
func TestTryAcquireOfALockHeldOnQuarantinedNodes(t *testing.T) {
	for name, forget := range map[string][]int{"one of two": {1}, "both": {0, 1}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, ms := newThreeNodeBackend(t, nil)
				rival, err := New([]Node{ms[0].Client(), ms[1].Client(), ms[2].Client()}, &Config{Logger: slog.New(slog.DiscardHandler)})
				if err != nil {
					t.Fatal(err)
				}
				ms[2].Down(true)
				l, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: 30 * time.Second, Owner: "me", NoRenew: true})
				if err != nil {
					t.Fatal(err)
				}
				for _, i := range forget {
					ms[i].Restart(true)
				}
				ms[2].Down(false)
				begun := time.Now()
				_, err = rival.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second, NoWait: true})
				if !errors.Is(err, lockerr.ErrHeld) || time.Since(begun) > time.Second {
					t.Errorf("got %v after %v, want ErrHeld within 1s", err, time.Since(begun))
				}
				_ = l.Release(t.Context())
				if l, err := rival.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second, NoWait: true}); err != nil {
					t.Errorf("once it is free: %v", err)
				} else {
					_ = l.Release(t.Context())
				}
				_ = rival.Close(t.Context())
				_ = b.Close(t.Context())
			})
		})
	}
}

// A minimum hold on a quorum of nodes blocks both writers and readers. A hold on a minority blocks neither.
func TestAMinimumHoldOnAQuorumBlocksAcquire(t *testing.T) {
	const keptFor = 20 * time.Second
	for what, mode := range modes {
		for keepers := 1; keepers <= 3; keepers++ {
			synctest.Test(t, func(t *testing.T) {
				c := newMemCluster(t, 3)
				c.delay(time.Millisecond)
				ts := newTaps()
				b, began := c.open(ts.wrap), time.Now()
				for _, m := range c.nodes[:keepers] {
					m.Set(b.keys.Kept("x"), "kept", keptFor)
				}
				try := longRequest(mode)
				try.NoWait = true
				if keepers == 1 {
					c.acquire(b, try)
					return
				}
				if _, err := b.Acquire(t.Context(), try); !errors.Is(err, lockerr.ErrHeld) {
					t.Fatalf("%s, kept on %d nodes: got %v, want ErrHeld", what, keepers, err)
				}
				c.acquire(b, longRequest(mode))
				if took, frames := time.Since(began), ts.count(protocol.Acquire); took < keptFor || took > keptFor+beat+10*time.Millisecond || frames > 3*3 {
					t.Errorf("%s, kept on %d nodes: acquired after %v and %d frames, want within a heartbeat after %v and at most 9 frames", what, keepers, took, frames, keptFor)
				}
			})
		}
	}
}

// A reading of a node's clock is only as exact as the reply is fast. If that error went into Since, a slow client
// would take an overdue run for the run of its own period, and skip the job without a report.
func TestSlowRepliesDoNotChangeSince(t *testing.T) {
	const latency = 200 * time.Millisecond
	for _, skew := range []time.Duration{0, time.Hour, -time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 3)
			acquired := time.Now()
			c.acquire(c.open(nil), contract.Request{Name: "x", TTL: 30 * time.Second})
			time.Sleep(time.Second)
			for _, node := range c.nodes {
				node.DelayReplies(latency)
			}
			slow := c.open(nil)
			slow.wall = func() time.Time { return time.Now().Add(skew) }
			_, err := slow.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second, NoWait: true})
			refusal, ok := errors.AsType[*backend.QuorumError](err)
			if !ok || !errors.Is(err, lockerr.ErrHeld) {
				t.Fatalf("skew %v: got %v, want ErrHeld", skew, err)
			}
			tolerance := min(skew.Abs(), latency) // a real skew can be measured only roughly
			answered := slices.MaxFunc(refusal.Votes, func(a, b backend.Vote) int { return a.Since.Compare(b.Since) })
			if off := answered.Since.Sub(acquired.Add(skew)); off.Abs() > tolerance {
				t.Errorf("skew %v: Since is off by %v, want at most %v", skew, off, tolerance)
			}
		})
	}
}
