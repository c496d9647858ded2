package quorum

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/wait"
)

// atEachPhase runs a test in both modes, with extra times that cover the longest back-off between two hellos.
func atEachPhase(t *testing.T, test func(t *testing.T, c *memCluster, cfg *Config, extra time.Duration)) {
	for _, bestEffort := range []bool{false, true} {
		for extra := time.Duration(0); extra < wait.MaxLastingBackoff; extra += holderRedial {
			synctest.Test(t, func(t *testing.T) { test(t, newMemCluster(t, 3), &Config{BestEffort: bestEffort}, extra) })
		}
	}
}

// openCountingFirst opens a backend whose hellos to the first node are counted, and refused while denied is set.
func (c *memCluster) openCountingFirst(cfg *Config, hellos *atomic.Int64, denied *atomic.Bool) *Backend {
	return c.openWith(cfg, func(i int, n *memnode.Client) Node {
		if i > 0 {
			return n
		}
		return n.On(memnode.Hello, func(r memnode.Request) {
			hellos.Add(1)
			if denied.Load() {
				r.Answer(nil, &protocol.CallError{Denied: true, Err: errors.New("WRONGPASS")})
			} else {
				r.Pass()
			}
		})
	})
}

// A rolling restart stops the next server as soon as the previous one is back, which the holder may not know yet.
func TestHolderHurriesOnceAnotherNodeFails(t *testing.T) {
	atEachPhase(t, func(t *testing.T, c *memCluster, cfg *Config, extra time.Duration) {
		var hellos atomic.Int64
		c.acquire(c.openCountingFirst(cfg, &hellos, new(atomic.Bool)), request10s)
		c.nodes[0].Down(true)
		time.Sleep(time.Minute + extra)
		synctest.Wait()
		hellos.Store(0)
		c.nodes[0].Down(false)
		c.nodes[1].Down(true)
		time.Sleep(holderRedial)
		synctest.Wait()
		if hellos.Load() == 0 {
			t.Errorf("best effort %v, extra %v: no hello within %v", cfg.BestEffort, extra, holderRedial)
		}
	})
}

// The second node votes, but has the key of an earlier holder instead of the lease.
func TestHolderHurriesIfTheOtherNodesLackItsLease(t *testing.T) {
	atEachPhase(t, func(t *testing.T, c *memCluster, cfg *Config, extra time.Duration) {
		var hellos atomic.Int64
		b := c.openCountingFirst(cfg, &hellos, new(atomic.Bool))
		c.nodes[1].Set(keyOfX, "leftover", time.Second)
		c.acquire(b, contract.Request{Name: "x", TTL: 30 * time.Second, NoRenew: true})
		time.Sleep(2 * time.Second)
		c.nodes[0].Down(true)
		time.Sleep(20*time.Second + extra)
		synctest.Wait()
		hellos.Store(0)
		time.Sleep(holderRedial)
		synctest.Wait()
		if hellos.Load() == 0 {
			t.Errorf("best effort %v, extra %v: no hello within %v", cfg.BestEffort, extra, holderRedial)
		}
	})
}

func TestHolderReturnsToANodeThatRefusedItsLogin(t *testing.T) {
	atEachPhase(t, func(t *testing.T, c *memCluster, cfg *Config, extra time.Duration) {
		var denied atomic.Bool
		denied.Store(true)
		b := c.openCountingFirst(cfg, new(atomic.Int64), &denied)
		c.acquire(b, contract.Request{Name: "x", TTL: 3 * time.Second})
		time.Sleep(time.Minute + extra)
		denied.Store(false)
		c.nodes[1].Down(true)
		time.Sleep(refusedBackoff + time.Millisecond)
		b.lockAndReadClock()
		defer b.flushAndUnlock()
		if left := b.peers[0].hello.notBefore.Sub(b.now); left > 0 {
			t.Errorf("best effort %v, extra %v: the node may not be asked for another %v", cfg.BestEffort, extra, left)
		}
	})
}

// A rival reaches the empty node first, so the holder may not reclaim there. The next renewal would be too late for
// a rolling restart.
func TestHolderJoinsANodeAfterThePauseIfItCameTooLateToReclaim(t *testing.T) {
	for _, noRenew := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newBlankNodes(t, 3)
			c.acquire(c.openBestEffort(), contract.Request{Name: "x", TTL: 10 * time.Minute, NoRenew: noRenew})
			c.nodes[0].Down(true)
			time.Sleep(time.Minute)
			c.nodes[0].Restart(false)
			c.nodes[0].Down(false)
			_, err := c.openBestEffort().Acquire(t.Context(), contract.Request{Name: "x", TTL: time.Second, NoWait: true})
			if !errors.Is(err, lockerr.ErrHeld) {
				t.Fatalf("the rival got %v, want ErrHeld", err)
			}
			time.Sleep(wait.MaxLastingBackoff + client.LossPause + time.Millisecond)
			c.wantStored(keyOfX, true)
		})
	}
}

// Most connections end before their hello is answered, and the others just after it.
func TestIdleBackendSlowsDownIfFewHellosSucceed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 1)
		var faulty atomic.Bool
		var hellos atomic.Int64
		b := c.openWith(&Config{}, func(_ int, n *memnode.Client) Node {
			return n.On(memnode.Hello, func(r memnode.Request) {
				if faulty.Load() && hellos.Add(1)%6 != 0 {
					r.Answer(nil, &protocol.CallError{Err: errors.New("connection reset")})
					return
				}
				r.Pass()
				if faulty.Load() {
					time.AfterFunc(20*time.Millisecond, func() { c.nodes[0].Down(true); c.nodes[0].Down(false) })
				}
			})
		})
		_ = c.acquire(b, request10s).Release(t.Context())
		faulty.Store(true)
		c.nodes[0].Down(true)
		c.nodes[0].Down(false)
		time.Sleep(time.Minute)
		before := hellos.Load()
		time.Sleep(time.Minute)
		if got := hellos.Load() - before; got == 0 || got > 30 {
			t.Errorf("%d hellos in a minute, want 1 to 30", got)
		}
		faulty.Store(false)
		time.Sleep(time.Second)
	})
}

// Sentinels and the members of a Cluster have back-offs of their own. A hello that comes just before the end of one
// only repeats the last refusal.
func TestRefusalDoesNotAddToTheBackOffOfANodesServers(t *testing.T) {
	for _, test := range []struct{ refusedFor, want time.Duration }{
		{refusedFor: 5 * time.Second, want: refusedBackoff}, // the servers' own back-offs are still shorter than that
		{refusedFor: time.Minute, want: maxDownBackoff},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 1)
			b := c.openWith(&Config{}, func(_ int, n *memnode.Client) Node {
				return n.On(memnode.Hello, refuse(&protocol.CallError{Denied: true, Err: errors.New("WRONGPASS"), RetryAfter: time.Millisecond}))
			})
			for _, after := range []time.Duration{0, test.refusedFor} {
				time.Sleep(after)
				if _, err := b.Acquire(t.Context(), request10s); !errors.Is(err, lockerr.ErrNotPermitted) {
					t.Fatalf("got %v, want ErrNotPermitted", err)
				}
			}
			b.lockAndReadClock()
			defer b.flushAndUnlock()
			if got := b.peers[0].hello.notBefore.Sub(b.now); got != test.want {
				t.Errorf("after %v the back-off is %v, want %v", test.refusedFor, got, test.want)
			}
		})
	}
}
