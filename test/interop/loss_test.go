package interop

import (
	"errors"
	"fmt"
	"sync"
	"testing"

	"example.com/redlock"
)

func TestExclusionHoldsWhileAMinorityIsDown(t *testing.T) {
	onSizes(t, sizes[1:], func(t *testing.T, rs *redisServers) {
		// Opened before: a client that has known a node loses it.
		clients := openAll(t, rs)
		rs.kill(len(rs.Servers) - rs.quorum())
		eachPair(t, rs, func(t *testing.T, name string, first, second kind) {
			h := waitFor(t, clients[first.name], name, longTTL)
			if _, err := clients[second.name].try(name, longTTL); err == nil {
				t.Error("had while it was held")
			}
			mustRelease(t, h)
			mustRelease(t, waitFor(t, clients[second.name], name, longTTL))
		})
	})
}

// openAll opens one client of each kind and lets it meet all nodes.
func openAll(t *testing.T, rs *redisServers) map[string]client {
	t.Helper()
	clients := make(map[string]client)
	for _, k := range append([]kind{ours}, rivals...) {
		c := rs.open(t, k)
		mustRelease(t, mustTry(t, c, "warm-up of "+k.name, longTTL))
		clients[k.name] = c
	}
	return clients
}

func TestNobodyGetsAnythingWithoutAQuorum(t *testing.T) {
	onEachSize(t, func(t *testing.T, rs *redisServers) {
		clients := openAll(t, rs)
		rs.kill(rs.quorum())
		for who, c := range clients {
			_, err := c.try("lost/"+who, longTTL)
			if err == nil || errors.Is(err, errRefused) || who == ours.name && !errors.Is(err, redlock.ErrNoQuorum) {
				t.Errorf("%s: %v, want that too few nodes answer", who, err)
			}
		}
	})
}

// TestAHolderThatLosesTheQuorumKeepsOthersOut: what is left of the lock on the
// living nodes is not enough for the next one before the servers are back; and
// the holder learns that it cannot go on.
func TestAHolderThatLosesTheQuorumKeepsOthersOut(t *testing.T) {
	onSizes(t, sizes[1:], func(t *testing.T, rs *redisServers) {
		clients := openAll(t, rs)
		held := make(map[string]held)
		for who, c := range clients {
			held[who] = mustTry(t, c, "lost by "+who, longTTL)
		}
		rs.kill(rs.quorum())
		var wg sync.WaitGroup // each try of ours waits for the dead servers
		defer wg.Wait()
		for holder, h := range held {
			wg.Go(func() {
				for who, c := range clients {
					if _, err := c.try("lost by "+holder, longTTL); err == nil {
						t.Errorf("%s has what %s holds", who, holder)
					}
				}
				if err := h.extend(); err == nil {
					t.Errorf("%s extends without a quorum", holder)
				}
			})
		}
	})
}

// TestAMinorityOfForeignKeysIsOutvoted: what somebody left on few nodes keeps
// nobody out, and is not touched for it. On a quorum of them it does keep us out.
func TestAMinorityOfForeignKeysIsOutvoted(t *testing.T) {
	onSizes(t, sizes[1:], func(t *testing.T, rs *redisServers) {
		lk, n := rs.openLocker(t), len(rs.Servers)
		for count := 1; count <= n; count++ {
			name := fmt.Sprintf("on %d of %d", count, n)
			for i := range count {
				rs.do(i, "SET", name, "foreign", "PX", longTTL.Milliseconds())
			}
			before := rs.look(name)
			l, err := lk.TryAcquire(t.Context(), name, nil)
			switch {
			case count < rs.quorum() || n-count >= rs.quorum():
				if err != nil {
					t.Errorf("%s: %v, want it outvoted", name, err)
					continue
				}
				if err := l.Release(t.Context()); err != nil {
					t.Errorf("%s: release: %v", name, err)
				}
			case !errors.Is(err, redlock.ErrHeld):
				t.Errorf("%s: %v, want ErrHeld", name, err)
			}
			for i, k := range rs.look(name)[:count] {
				if k != before[i] {
					t.Errorf("%s: node %d has %+v, had %+v", name, i+1, k, before[i])
				}
			}
		}
	})
}
