package quorum

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// The lease is on two nodes. The operator cannot reach the first and the holder cannot reach the second, so the
// holder sees no sign of the break. Only the third node can stop the lease, by refusing a copy of it.
// Faults: F86.
func TestABrokenLeaseDoesNotSpread(t *testing.T) {
	for _, r := range []contract.Request{request10s, shared("x")} {
		for _, now := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				c := newMemCluster(t, 3)
				l := c.acquireOnTwoNodes(c.open(nil), r)
				if err := c.open(only(0, unreachable().wrap)).Break(t.Context(), "x", now); err != nil {
					t.Fatal(err)
				}
				c.nodes[1].Down(true)
				time.Sleep(r.TTL)
				if _, _, stored := c.nodes[2].Get(keyOfX); stored {
					t.Errorf("%v, now %v: the broken lease was copied to the third node", r.Mode, now)
				}
				if err := l.Release(t.Context()); !errors.Is(err, lockerr.ErrLost) {
					t.Errorf("%v, now %v: Release returned %v, want ErrLost", r.Mode, now, err)
				}
			})
		}
	}
}

func TestADeletedLeaseIsNotPutBackWithoutAQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		l := c.acquire(c.open(nil), request10s)
		synctest.Wait()
		c.nodes[0].Delete(keyOfX)
		c.nodes[1].Delete(keyOfX)
		c.nodes[1].Down(true)
		time.Sleep(request10s.TTL)
		if err := l.Release(t.Context()); !errors.Is(err, lockerr.ErrLost) {
			t.Errorf("Release returned %v, want ErrLost", err)
		}
	})
}

func TestBreakOfALeaseThatEndsMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		c.acquire(c.open(nil), request10s)
		operator := c.open(func(i int, n *memnode.Client) Node {
			return n.On(memnode.Send, atFirst(protocol.Break, func(r memnode.Request) {
				c.nodes[i].Delete(keyOfX)
				r.Pass()
			}))
		})
		if err := operator.Break(t.Context(), "x", false); err != nil {
			t.Error(err)
		}
	})
}

// delayFirstOp delays the first call to each node that contains an operation of kind k.
func delayFirstOp(k protocol.Kind, by time.Duration) func(int, *memnode.Client) Node {
	return func(_ int, n *memnode.Client) Node {
		return n.On(memnode.Send, atFirst(k, func(r memnode.Request) { time.AfterFunc(by, r.Pass) }))
	}
}

// The break cannot reach the first node, and the acquire request reaches the third node only after the break.
func TestALateGrantUndoesNoBreak(t *testing.T) {
	for _, now := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 3)
			l := c.acquire(c.open(only(2, delayFirstOp(protocol.Acquire, time.Second))), request10s)
			if err := c.open(only(0, unreachable().wrap)).Break(t.Context(), "x", now); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * time.Second)
			if err := l.Extend(t.Context()); !errors.Is(err, lockerr.ErrLost) {
				t.Errorf("now %v: Extend returned %v, want ErrLost", now, err)
			}
		})
	}
}

func TestBreakFailsIfTheLeaseIsTakenOverMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b := c.open(nil)
		handle, _ := c.acquire(b, request10s).Handle()
		time.AfterFunc(5*time.Millisecond, func() { _, _ = b.Resume(t.Context(), handle, request10s) })
		err := c.open(delayFirstOp(protocol.Break, 10*time.Millisecond)).Break(t.Context(), "x", true)
		if !errors.Is(err, lockerr.ErrHeld) {
			t.Errorf("Break returned %v, want ErrHeld because the lease was resumed", err)
		}
	})
}

// The operator sees the lease on one node only. Another client then resumes the lease on the other two nodes: the
// one that did not have it, and the one that the operator cannot reach.
func TestBreakFailsIfTheLeaseIsTakenOverOnOtherNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		l := c.acquireOnTwoNodes(c.open(nil), request10s)
		next := c.open(only(1, unreachable().wrap))
		operator := c.open(func(i int, n *memnode.Client) Node {
			if i == 0 {
				return unreachable().wrap(i, n)
			}
			return delayFirstOp(protocol.Break, 10*time.Millisecond)(i, n)
		})
		time.AfterFunc(5*time.Millisecond, func() {
			handle, _ := l.Handle()
			_, _ = next.Resume(t.Context(), handle, request10s)
		})
		if err := operator.Break(t.Context(), "x", true); !errors.Is(err, lockerr.ErrHeld) {
			t.Errorf("Break returned %v, want ErrHeld because the lease was resumed", err)
		}
	})
}

// Of the lease's two nodes, one is unreachable and the other has lost its data. The third node has a key left over
// from another client's failed attempt.
func TestBreakFailsIfItCannotSeeTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		c.acquireOnTwoNodes(c.open(nil), request10s)
		c.nodes[1].Restart(false)
		c.nodes[2].Set(keyOfX, strings.Repeat("a", 32)+":5", time.Second)
		err := c.open(only(0, unreachable().wrap)).Break(t.Context(), "x", true)
		if !errors.Is(err, lockerr.ErrNoQuorum) {
			t.Errorf("Break returned %v, want ErrNoQuorum", err)
		}
	})
}

// A lease that was extended during a quarantine may outlast that quarantine.
func TestALeaseThatIsDeletedInQuarantineIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 1)
		l := c.acquire(c.open(nil), request10s)
		c.nodes[0].Restart(true)
		time.Sleep(44 * time.Second)
		c.nodes[0].Delete(keyOfX)
		if err := l.Extend(t.Context()); !errors.Is(err, lockerr.ErrLost) {
			t.Errorf("Extend returned %v, want ErrLost", err)
		}
	})
}

// With best effort, a node that restarts empty has no quarantine, and forgets a break or a rival. If the holder could join
// it, then that node would complete a quorum, and the holder would never learn of its loss.
func TestABestEffortLeaseDoesNotJoinANodeThatHasForgottenItsEnd(t *testing.T) {
	for name, end := range map[string]func(c *memCluster, other *Backend){
		"a break": func(c *memCluster, other *Backend) {
			if err := other.Break(c.t.Context(), "x", false); err != nil {
				c.t.Fatal(err)
			}
			c.nodes[0].Restart(false)
		},
		"a rival": func(c *memCluster, other *Backend) {
			for _, n := range c.nodes[:3] {
				n.Restart(false)
			}
			if err := c.acquire(other, request10s).Release(c.t.Context()); err != nil {
				c.t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, holdersLinks := newMemCluster(t, 5), newTaps()
				l := c.acquire(c.openWith(&Config{BestEffort: true}, holdersLinks.wrap), request10s)
				synctest.Wait()
				holdersLinks.cutOff.Store(true)
				end(c, c.openWith(&Config{BestEffort: true}, func(i int, n *memnode.Client) Node {
					if i < 3 {
						return n
					}
					return unreachable().wrap(i, n)
				}))
				c.nodes[2].Down(true) // so the holder cannot see that a majority has ended its lease
				holdersLinks.cutOff.Store(false)
				time.Sleep(2 * request10s.TTL)
				if err := l.Release(t.Context()); !errors.Is(err, lockerr.ErrLost) {
					t.Errorf("Release returned %v, want ErrLost", err)
				}
			})
		})
	}
}
