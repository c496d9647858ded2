package quorum

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// fullQuarantine is the length of a quarantine with the default MaxTTL.
const fullQuarantine = 45300 * time.Millisecond

// newEvictingCluster returns a memCluster whose nodes may evict.
func newEvictingCluster(t *testing.T, n int) *memCluster {
	c := newMemCluster(t, n)
	for _, m := range c.nodes {
		m.MayEvict(true)
	}
	return c
}

// try asks for "x", and waits for a second at most.
func try(t *testing.T, b *Backend) (contract.Lease, error) {
	return b.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second, Wait: time.Second})
}

// The rival has checked the node before, so only the trailer of its grant can reveal the eviction.
// Faults: F16.
func TestAGrantAfterAnEvictionIsNoVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newEvictingCluster(t, 1)
		rival := c.open(nil)
		mustAcquire(t, rival, "warm", "")
		held := c.acquire(c.open(nil), request10s)
		c.nodes[0].Evict()
		evicted := time.Now()
		_, err := try(t, rival)
		if !errors.Is(err, lockerr.ErrQuarantined) || !strings.Contains(err.Error(), "evicted keys") {
			t.Fatalf("after an eviction: got %v, want an ErrQuarantined about evicted keys", err)
		}
		next := c.acquire(rival, request10s)
		if took := time.Since(evicted); took < fullQuarantine || next.Token() <= held.Token() {
			t.Errorf("token %d after %d, %v after the eviction, want a larger token after at least %v", next.Token(), held.Token(), took, fullQuarantine)
		}
	})
}

// The rival has just checked the node under noeviction, and that policy is back before it asks.
func TestAClientNoticesEvictionsUnderAPolicyThatItNeverSaw(t *testing.T) {
	for name, alsoEvicted := range map[string][]string{"the lease": nil, "also the stored count": {"redlock:evicted"}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newMemCluster(t, 1)
				rival := c.open(nil)
				_ = mustAcquire(t, rival, "warm", "").Release(t.Context())
				c.acquire(c.open(nil), request10s)
				c.nodes[0].Evict()
				for _, key := range alsoEvicted {
					c.nodes[0].Delete(key)
				}
				if _, err := try(t, rival); !errors.Is(err, lockerr.ErrQuarantined) {
					t.Errorf("got %v, want ErrQuarantined", err)
				}
			})
		})
	}
}

// The policy is back at noeviction before any client checks the node.
func TestEvictionsBetweenHellosStartAQuarantine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		keeper := c.open(nil)
		l := c.acquire(keeper, request10s)
		if err := l.Keep(t.Context(), time.Hour); err != nil {
			t.Fatal(err)
		}
		_ = l.Release(t.Context())
		for i, m := range c.nodes {
			m.Evict()
			b := c.open(nil)
			if votes(t, b, i) {
				t.Fatalf("node %d votes after an eviction", i)
			}
			mustAcquire(t, b, "other", "").Release(t.Context())
			time.Sleep(fullQuarantine + time.Second)
			if !votes(t, b, i) {
				t.Fatalf("node %d does not vote after its quarantine", i)
			}
		}
		if _, err := try(t, c.open(nil)); !errors.Is(err, lockerr.ErrHeld) {
			t.Errorf("after evictions on each node in turn: got %v, want ErrHeld because of the minimum hold", err)
		}
	})
}

// Two evictions are no reason for a caller to give up.
func TestAnEvictionBeginsTheQuarantineAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newEvictingCluster(t, 1)
		b := c.open(nil)
		c.nodes[0].Evict()
		const later = 40 * time.Second
		time.AfterFunc(later, c.nodes[0].Evict)
		began := time.Now()
		c.acquire(b, request10s)
		if took := time.Since(began); took < later+fullQuarantine {
			t.Errorf("the node votes after %v, want at least %v", took, later+fullQuarantine)
		}
	})
}

func TestCallersDoNotWaitForACacheThatKeepsEvicting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newEvictingCluster(t, 1)
		for i := range 50 {
			time.AfterFunc(time.Duration(i)*100*time.Millisecond, c.nodes[0].Evict)
		}
		synctest.Wait()
		b, began := c.open(nil), time.Now()
		_, err := b.Acquire(t.Context(), request10s)
		if whyUnfit(err) != backend.UnfitEviction || !strings.Contains(err.Error(), membership.OrBestEffort) || time.Since(began) > 3*time.Second {
			t.Errorf("after %v: got %v, want UnfitEviction within 3s, with the advice to use best effort", time.Since(began), err)
		}
		time.Sleep(10 * time.Second)
		c.acquire(b, request10s) // the evictions have stopped, so this call waits for the quarantine to end
	})
}

// Each job finds an eviction, and none stays long enough to end the quarantine.
func TestRareEvictionsDoNotCountAsConsecutive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newEvictingCluster(t, 1)
		for range 4 {
			c.nodes[0].Evict()
			b := c.open(nil)
			if _, err := try(t, b); !errors.Is(err, lockerr.ErrQuarantined) {
				t.Errorf("got %v, want ErrQuarantined", err)
			}
			_ = b.Close(t.Context())
			time.Sleep(time.Minute)
		}
		if _, err := try(t, c.open(nil)); err != nil {
			t.Errorf("a minute after the last eviction: got %v, want a lease", err)
		}
	})
}

func TestExtendSucceedsAfterAnotherKeyIsEvicted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newEvictingCluster(t, 1)
		b := c.open(nil)
		l := c.acquire(b, request10s)
		value, left, _ := c.nodes[0].Get("redlock:{x}")
		c.nodes[0].Evict()
		c.nodes[0].Set("redlock:{x}", value, left) // the evicted key was a different one
		time.Sleep(20 * time.Second)
		if err := l.Extend(t.Context()); err != nil || votes(t, b, 0) {
			t.Errorf("Extend returned %v and the node votes: %v, want nil and false", err, votes(t, b, 0))
		}
	})
}

// A fenced node cannot recover evicted data, so fencing it now would leave it fenced forever.
func TestNoChangeOfConfigurationAfterAnUnseenEviction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newEvictingCluster(t, 1)
		c.nodes[0].Evict()
		longer := c.openWith(&Config{MaxTTL: time.Minute}, nil)
		if _, err := longer.Reconfigure(t.Context(), nil); !errors.Is(err, lockerr.ErrNoQuorum) {
			t.Fatalf("after the eviction: got %v, want ErrNoQuorum", err)
		}
		c.acquire(c.open(nil), request10s)
		if _, err := longer.Reconfigure(t.Context(), nil); err != nil {
			t.Errorf("after the quarantine: %v", err)
		}
	})
}

func TestANodeThatMayEvictIsNotDurable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newEvictingCluster(t, 1)
		c.nodes[0].Durable(true)
		b := c.open(nil)
		if state := b.Init(t.Context(), backend.InitOptions{Durable: true})[0]; state.Durable || whyUnfit(state.Err) != backend.UnfitEviction {
			t.Errorf("Init returned %+v, want UnfitEviction and a node that is not durable", state)
		}
	})
}
