package quorum

import (
	"context"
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

// A new process on a busy machine connects to all nodes too late for its first try at the takeover. No node
// was asked, so it tries again.
func TestResumeWhenAllFirstHellosAreSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ms := newThreeNodeBackend(t, nil)
		l, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second})
		if err != nil {
			t.Fatal(err)
		}
		handle, err := l.Handle()
		if err != nil {
			t.Fatal(err)
		}
		o := (&memCluster{t, ms}).open(nil)
		delayNodes(ms, 300*time.Millisecond)
		time.AfterFunc(100*time.Millisecond, func() { delayNodes(ms, 0) })
		next, err := o.Resume(t.Context(), handle, contract.Request{TTL: 10 * time.Second})
		if err != nil {
			t.Error(err)
		} else {
			_ = next.Release(t.Context())
		}
		_ = o.Close(t.Context())
		_ = b.Close(t.Context())
	})
}

// A new process takes over a lease although the nodes are far away. If they are too far, the lock stays with
// the owner of the handle, who was told how long it lasts.
func TestResumeOnDistantNodes(t *testing.T) {
	const ttl = 10 * time.Second
	for _, tt := range []struct{ away, timeout time.Duration }{
		{70 * time.Millisecond, 0}, {600 * time.Millisecond, 0}, {600 * time.Millisecond, 100 * time.Millisecond},
	} {
		away := tt.away
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 3)
			l := c.acquire(c.open(nil), contract.Request{Name: "x", TTL: ttl})
			until := l.Deadline()
			handle, err := l.Handle()
			if err != nil {
				t.Fatal(err)
			}
			c.delay(away)
			b := c.openWith(&Config{NodeTimeout: tt.timeout}, nil)
			resumed, err := b.Resume(t.Context(), handle, contract.Request{TTL: ttl})
			if (err == nil) != (tt.timeout == 0) {
				t.Errorf("latency %v: Resume returned %v, want success only with the default NodeTimeout", away, err)
			}
			if err == nil {
				_ = resumed.Release(t.Context())
				return
			}
			if !contract.MayBeHeld(err) {
				t.Errorf("latency %v: MayBeHeld(%v) = false, want true", away, err)
			}
			c.delay(0)
			ctx, cancel := context.WithDeadline(t.Context(), until)
			defer cancel()
			if rival, err := c.open(nil).Acquire(ctx, contract.Request{Name: "x", TTL: ttl}); err == nil {
				t.Errorf("%v away: another client got the lock %v too early", away, time.Until(until))
				_ = rival.Release(t.Context())
			}
		})
	}
}

// resume takes the lease over, and checks that this succeeds.
func (c *memCluster) resume(b *Backend, handle string, ttl time.Duration) contract.Lease {
	c.t.Helper()
	l, err := b.Resume(c.t.Context(), handle, contract.Request{TTL: ttl})
	if err != nil {
		c.t.Fatal(err)
	}
	return l
}

// acquireHandle acquires x on all nodes, and returns a handle for the lease.
func (c *memCluster) acquireHandle(ttl time.Duration) (handle string) {
	c.t.Helper()
	l := c.acquire(c.open(nil), contract.Request{Name: "x", TTL: ttl})
	time.Sleep(100 * time.Millisecond) // until all votes have arrived
	handle, err := l.Handle()
	if err != nil {
		c.t.Fatal(err)
	}
	return handle
}

// A lease that was taken over at the second try is also released on a node that only the first try reached.
func TestResumedAtTheSecondTry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		handle := c.acquireHandle(10 * time.Second)
		b := c.open(func(i int, n *memnode.Client) Node {
			return []Node{n, delayFirstTakeover(n, 0), delayFirstTakeover(n, 900*time.Millisecond)}[i]
		})
		if err := c.resume(b, handle, 30*time.Second).Release(t.Context()); err != nil {
			t.Error(err)
		}
		c.wantNoKeys(3 * time.Second)
	})
}

// deleteLease deletes the lease of "x" and its trace on some nodes, as breaking it at once does.
func (c *memCluster) deleteLease(nodes ...int) {
	for _, i := range nodes {
		c.nodes[i].Delete("redlock:{x}")
		c.nodes[i].Delete(traceOfX)
	}
}

// If a lease turns out to be lost after Resume has given up, no key stays on the nodes.
func TestResumeOfALostLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		handle := c.acquireHandle(10 * time.Second)
		c.deleteLease(1, 2)
		b := c.open(func(i int, n *memnode.Client) Node {
			if i == 2 {
				return delayFirstTakeover(n, 200*time.Millisecond)
			}
			return n
		})
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		if l, err := b.Resume(ctx, handle, contract.Request{TTL: 30 * time.Second}); err == nil {
			t.Errorf("Resume returned the lease %v, want an error", l)
		}
		c.wantNoKeys(3 * time.Second)
	})
}

// A node that missed the takeover still has the old lease. That copy is released with the new lease, and does
// not prevent the new lease from being stored there.
func TestResumedOnAQuorumOnly(t *testing.T) {
	for _, extended := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 3)
			handle := c.acquireHandle(10 * time.Second)
			l := c.resume(c.open(func(i int, n *memnode.Client) Node {
				if i == 2 {
					return delayFirstTakeover(n, 0)
				}
				return n
			}), handle, 10*time.Second)
			if extended {
				time.Sleep(time.Second)
				if err := l.Extend(t.Context()); err != nil {
					t.Error(err)
				}
				time.Sleep(time.Second)
				if value, _, _ := c.nodes[2].Get("redlock:{x}"); !strings.HasPrefix(value, idOf(l)) {
					t.Errorf("the third node has %q, want the resumed lease", value)
				}
			}
			if err := l.Release(t.Context()); err != nil {
				t.Error(err)
			}
			c.wantNoKeys(3 * time.Second)
		})
	}
}

// The second try of a takeover may find the lease lost before the client knows which nodes the first try has
// reached.
func TestLostAtTheSecondTry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		handle := c.acquireHandle(10 * time.Second)
		b := c.open(func(i int, n *memnode.Client) Node {
			if i == 0 {
				return delayFirstTakeover(n, 900*time.Millisecond)
			}
			return delayFirstTakeover(n, 0)
		})
		c.deleteLease(1, 2)
		if l, err := b.Resume(t.Context(), handle, contract.Request{TTL: 30 * time.Second}); err == nil {
			t.Errorf("Resume returned the lease %v, want an error", l)
		}
		c.wantNoKeys(3 * time.Second)
	})
}

// A resumed lease is extended on all nodes, even where the takeover waits behind a backlog.
func TestResumedBehindABacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		handle := c.acquireHandle(20 * time.Second)
		b := c.open(slowFrom(2, 300*time.Microsecond))
		startBacklog(c, b)
		l := c.resume(b, handle, 10*time.Second)
		if err := l.Extend(t.Context()); err != nil {
			t.Error(err)
		}
		time.Sleep(5 * time.Second)
		for i, m := range c.nodes {
			if value, _, _ := m.Get("redlock:{x}"); !strings.HasPrefix(value, idOf(l)) {
				t.Errorf("node %d has %q, want the resumed lease", i, value)
			}
		}
		_ = l.Release(t.Context())
	})
}

func delayNodes(ms []*memnode.Node, by time.Duration) {
	for _, m := range ms {
		m.Delay(by)
	}
}

// Resume succeeds although one node is quarantined and another is briefly unreachable, because its second try finds
// a quorum.
func TestResumeBesideAQuarantine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		handle := c.acquireHandle(10 * time.Second)
		c.nodes[0].Restart(false)
		b := c.open(func(i int, n *memnode.Client) Node {
			if i == 1 {
				return delayFirstTakeover(n, 0)
			}
			return n
		})
		_ = c.resume(b, handle, 10*time.Second).Release(t.Context())
	})
}

// If the missing node stays down, the error reports the quarantine as well as the context's deadline.
func TestResumeNamesTheQuarantine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		handle := c.acquireHandle(10 * time.Second)
		c.nodes[0].Restart(false)
		c.nodes[1].Down(true)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := c.open(nil).Resume(ctx, handle, contract.Request{TTL: 10 * time.Second})
		for _, want := range []error{context.DeadlineExceeded, lockerr.ErrQuarantined} {
			if !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		}
	})
}

// A takeover that no node answers ends when its backend is closed.
func TestResumeEndsWithItsBackend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		handle := c.acquireHandle(10 * time.Second)
		b := c.open(nil)
		for _, m := range c.nodes {
			m.Down(true)
		}
		began := time.Now()
		closed := make(chan error)
		time.AfterFunc(time.Second, func() { closed <- b.Close(context.Background()) })
		_, err := b.Resume(t.Context(), handle, contract.Request{TTL: 10 * time.Second})
		defer func() { <-closed }()
		if took := time.Since(began); !errors.Is(err, lockerr.ErrClosed) || took > 1100*time.Millisecond {
			t.Errorf("after %v: got %v, want ErrClosed within 1.1s", took, err)
		}
	})
}

// A node was down while a lease was resumed, and still stores it under the handle's id. Once the node is
// back, an extension makes it join the resumed lease, and a release removes its key.
func TestResumedWhileANodeWasDown(t *testing.T) {
	const ttl = 20 * time.Second
	for _, extended := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 3)
			handle := c.acquireHandle(ttl)
			c.nodes[2].Down(true)
			l := c.resume(c.open(nil), handle, ttl)
			time.Sleep(ttl / 4)
			c.nodes[2].Down(false)
			if extended {
				_ = l.Extend(t.Context())
				time.Sleep(time.Second)
				_ = l.Extend(t.Context())
				time.Sleep(time.Second)
				if value, _, _ := c.nodes[2].Get("redlock:{x}"); !strings.HasPrefix(value, idOf(l)) {
					t.Errorf("the third node has %q, want the resumed lease", value)
				}
			}
			if err := l.Release(t.Context()); err != nil {
				t.Error(err)
			}
			c.wantNoKeys(3 * time.Second)
		})
	}
}

// delayFirstTakeover delays the node's first answer to a takeover. If late is zero, the node never gets that
// takeover.
func delayFirstTakeover(n *memnode.Client, late time.Duration) Node {
	hook := delayReply(late)
	if late == 0 {
		hook = refuse(errCutOff)
	}
	return n.On(memnode.Send, atFirst(protocol.Replace, hook))
}
