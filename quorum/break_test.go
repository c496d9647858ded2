package quorum

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/memnode"
)

// The operator misses one node of the lease, and the holder the other. So the holder sees no sign
// of the break, and only the third node can refuse.
// Faults: F86.
func TestABrokenLeaseDoesNotSpread(t *testing.T) {
	for _, r := range []backend.Request{request10s, shared("x")} {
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
					t.Errorf("%v, now %v: the lease has spread", r.Mode, now)
				}
				if err := l.Release(t.Context()); !errors.Is(err, backend.ErrLost) {
					t.Errorf("%v, now %v: %v", r.Mode, now, err)
				}
			})
		}
	}
}

// The break of an earlier version only deletes.
func TestADeletedLeaseIsNotPutBackWithoutAQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		l := c.acquire(c.open(nil), request10s)
		synctest.Wait()
		c.nodes[0].Delete(keyOfX)
		c.nodes[1].Delete(keyOfX)
		c.nodes[1].Down(true)
		time.Sleep(request10s.TTL)
		if err := l.Release(t.Context()); !errors.Is(err, backend.ErrLost) {
			t.Errorf("the lease has gone on: %v", err)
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

// delayFirstOp has the first call with an operation of kind k reach a node late.
func delayFirstOp(k protocol.Kind, by time.Duration) func(int, *memnode.Client) Node {
	return func(_ int, n *memnode.Client) Node {
		return n.On(memnode.Send, atFirst(k, func(r memnode.Request) { time.AfterFunc(by, r.Pass) }))
	}
}

// The frame reaches the third node after the break, which has missed the first.
func TestALateGrantUndoesNoBreak(t *testing.T) {
	for _, now := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 3)
			l := c.acquire(c.open(only(2, delayFirstOp(protocol.Acquire, time.Second))), request10s)
			if err := c.open(only(0, unreachable().wrap)).Break(t.Context(), "x", now); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * time.Second)
			if err := l.Extend(t.Context()); !errors.Is(err, backend.ErrLost) {
				t.Errorf("now %v: the next renewal says %v", now, err)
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
		if !errors.Is(err, backend.ErrHeld) {
			t.Errorf("the lease goes on, and Break says %v", err)
		}
	})
}

// The operator sees the lease on one node. It is then moved to the node that showed nothing, and to
// the one that is out of the operator's reach.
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
		if err := operator.Break(t.Context(), "x", true); !errors.Is(err, backend.ErrHeld) {
			t.Errorf("the lease goes on, and Break says %v", err)
		}
	})
}

// One node of the lease is out of reach, the other has forgotten it, and the third shows a loser's key.
func TestBreakFailsIfItCannotSeeTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		c.acquireOnTwoNodes(c.open(nil), request10s)
		c.nodes[1].Restart(false)
		c.nodes[2].Set(keyOfX, strings.Repeat("a", 32)+":5", time.Second)
		err := c.open(only(0, unreachable().wrap)).Break(t.Context(), "x", true)
		if !errors.Is(err, backend.ErrNoQuorum) {
			t.Errorf("the lease goes on, and Break says %v", err)
		}
	})
}

// A quarantine may end before a lease that the node has extended during it.
func TestALeaseThatIsDeletedInQuarantineIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 1)
		l := c.acquire(c.open(nil), request10s)
		c.nodes[0].Restart(true)
		time.Sleep(44 * time.Second)
		c.nodes[0].Delete(keyOfX)
		if err := l.Extend(t.Context()); !errors.Is(err, backend.ErrLost) {
			t.Errorf("the next renewal says %v", err)
		}
	})
}
