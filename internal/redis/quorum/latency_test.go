package quorum

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/shared/contract"
)

// Distant or busy nodes that exceed the usual timeout work with the default options, because the client
// adapts its timeout to the late answers to its first attempt.
func TestNodesFarAway(t *testing.T) {
	const far, near, busy = 120 * time.Millisecond, time.Millisecond, 700 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		c.delay(far)
		b := c.open(nil)
		for _, away := range []time.Duration{far, near, far, busy} {
			c.delay(away)
			for i := range 10 {
				began := time.Now()
				l := c.acquire(b, contract.Request{Name: "x", TTL: 10 * time.Second, NoWait: i%2 == 0})
				if l == nil {
					return
				}
				if took := time.Since(began); i > 0 && took > 2*away {
					t.Errorf("Acquire took %v with a latency of %v, want at most twice the latency", took, away)
				}
				if err := l.Release(t.Context()); err != nil {
					t.Error(err)
				}
			}
		}
	})
}

// A near node that is down, frozen or in quarantine cannot be part of the quorum, so the timeout allows for
// the distant nodes.
func TestTheNearNodeIsUnavailable(t *testing.T) {
	const far = 120 * time.Millisecond
	for name, out := range map[string]func(*memnode.Node){
		"down":        func(m *memnode.Node) { m.Down(true) },
		"frozen":      (*memnode.Node).Freeze,
		"quarantined": func(m *memnode.Node) { m.Restart(false) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newMemCluster(t, 5)
				b := c.open(nil)
				c.nodes[3].Delay(far)
				c.nodes[4].Delay(far)
				r := contract.Request{Name: "x", TTL: 10 * time.Second}
				_ = c.acquire(b, r).Release(t.Context())
				time.Sleep(time.Second) // lets the late answers arrive
				out(c.nodes[2])
				defer c.nodes[2].Thaw()
				for range 3 {
					began := time.Now()
					l := c.acquire(b, r)
					if l == nil {
						return
					}
					if took := time.Since(began); took > time.Second {
						t.Errorf("Acquire took %v, want at most 1s", took)
					}
					_ = l.Release(t.Context())
				}
			})
		})
	}
}

// A new process does not assume that a node which has never answered is near, so the timeout allows for the
// distant node.
func TestTimeoutIgnoresANodeThatHasNeverAnswered(t *testing.T) {
	for _, far := range []time.Duration{60 * time.Millisecond, 200 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 3)
			c.nodes[1].Freeze()
			defer c.nodes[1].Thaw()
			c.nodes[2].Delay(far)
			began := time.Now()
			l := c.acquire(c.open(nil), contract.Request{Name: "x", TTL: 10 * time.Second, MaxAttempts: 3})
			if l == nil {
				return
			}
			if took := time.Since(began); took > time.Second {
				t.Errorf("latency %v: Acquire took %v, want at most 1s", far, took)
			}
			_ = l.Release(t.Context())
		})
	}
}

// The timeout also grows if nodes become slow while callers are in the queue. With its original timeout, each
// caller would undo the grants of the fast nodes before the slow ones answered.
func TestNodesBecomeSlowWhileCallersWait(t *testing.T) {
	const slow, waiting = 230 * time.Millisecond, 10
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		held := c.acquire(c.open(nil), contract.Request{Name: "x", TTL: 10 * time.Second})
		var turns sync.WaitGroup
		for range waiting {
			b := c.open(nil)
			turns.Go(func() { c.holdFor(b, 0) })
		}
		time.Sleep(3 * time.Second)
		c.nodes[1].Delay(slow)
		c.nodes[2].Delay(slow)
		time.Sleep(3 * time.Second)
		began := time.Now()
		_ = held.Release(t.Context())
		turns.Wait()
		if took := time.Since(began); took > waiting*4*slow {
			t.Errorf("%d turns took %v, want at most %v", waiting, took, waiting*4*slow)
		}
	})
}

// Inspect and Break work on distant nodes if NodeTimeout allows for the distance.
func TestInspectOfDistantNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ms := newThreeNodeBackend(t, &Config{NodeTimeout: time.Second})
		for _, m := range ms {
			m.Delay(400 * time.Millisecond)
		}
		l, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := b.Inspect(t.Context(), "x"); err != nil {
			t.Error(err)
		}
		if err := b.Break(t.Context(), "x", false); err != nil {
			t.Error(err)
		}
		_ = l.Release(t.Context())
		_ = b.Close(t.Context())
	})
}
