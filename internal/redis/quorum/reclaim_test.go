package quorum

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// onBlankNodes runs f under a fake clock, on one node and on three, with a round trip of 2 ms.
func onBlankNodes(t *testing.T, f func(*testing.T, *memCluster)) {
	for _, n := range []int{1, 3} {
		t.Run(fmt.Sprint(n, " nodes"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := &memCluster{t: t}
				for i := range n {
					c.nodes = append(c.nodes, memnode.New(fmt.Sprint("n", i)))
				}
				c.delay(2 * time.Millisecond)
				f(t, c)
			})
		})
	}
}

func (c *memCluster) onEachNode(f func(*memnode.Node)) {
	for _, m := range c.nodes {
		f(m)
	}
}

// restartEmpty restarts all nodes without their data, after they have been down for some time.
func (c *memCluster) restartEmpty(down time.Duration) {
	time.Sleep(100 * time.Millisecond) // late grants arrive
	if down > 0 {
		c.onEachNode(func(m *memnode.Node) { m.Down(true) })
		time.Sleep(down)
	}
	c.onEachNode(func(m *memnode.Node) {
		m.Restart(false)
		m.Down(false)
	})
}

// wantStored checks that every node has the key, or that none has.
func (c *memCluster) wantStored(key string, want bool) {
	c.t.Helper()
	for i, m := range c.nodes {
		if _, _, stored := m.Get(key); stored != want {
			c.t.Errorf("n%d stores %s: %v, want %v", i, key, stored, want)
		}
	}
}

func TestHolderReclaimsBeforeTheWaiterIsServed(t *testing.T) {
	for _, mode := range []backend.Mode{backend.Exclusive, backend.Shared} {
		onBlankNodes(t, func(t *testing.T, c *memCluster) {
			held := c.acquire(c.openBestEffort(), contract.Request{Name: "x", TTL: 10 * time.Second, Mode: mode})
			q := waiters{cluster: c}
			q.wait(0, c.openBestEffort(), 0)
			for _, down := range []time.Duration{0, 3 * time.Second, 0} {
				c.restartEmpty(down)
				time.Sleep(65 * time.Millisecond) // a redial, and three round trips
				c.wantStored(keyOfX, true)
				time.Sleep(20 * time.Second)
			}
			if q.served() != 0 {
				t.Error("the waiter acquired the lock while it was still held")
			}
			if err := held.Release(t.Context()); err != nil {
				t.Error(err)
			}
			q.want(1)
		})
	}
}

func TestReclaimReplacesTheLeaseOfAnOldSnapshot(t *testing.T) {
	onBlankNodes(t, func(t *testing.T, c *memCluster) {
		b := c.openBestEffort()
		earlier := c.acquire(b, request10s)
		time.Sleep(time.Second)
		restore := map[*memnode.Node]func(){}
		c.onEachNode(func(m *memnode.Node) { restore[m] = m.Snapshot() })
		_ = earlier.Release(t.Context())
		held := c.acquire(b, request10s)
		time.Sleep(time.Second)
		c.onEachNode(func(m *memnode.Node) {
			restore[m]()
			m.Restart(true)
		})
		time.Sleep(time.Minute)
		if err := held.Release(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestReclaimKeepsTheExpiryOfALeaseThatIsNotRenewed(t *testing.T) {
	for _, keepsData := range []bool{false, true} {
		onBlankNodes(t, func(t *testing.T, c *memCluster) {
			held := c.acquire(c.openBestEffort(), contract.Request{Name: "x", TTL: 10 * time.Second, NoRenew: true})
			time.Sleep(5 * time.Second)
			deadline := held.Deadline()
			c.onEachNode(func(m *memnode.Node) { m.Restart(keepsData) })
			time.Sleep(4900 * time.Millisecond)
			c.wantStored(keyOfX, true)
			time.Sleep(110 * time.Millisecond)
			c.wantStored(keyOfX, false)
			if moved := held.Deadline().Sub(deadline); moved != 0 {
				t.Errorf("the deadline has moved by %v", moved)
			}
		})
	}
}

func TestExtendDuringAReclaimGivesAWholeTTL(t *testing.T) {
	for ms := range 8 {
		onBlankNodes(t, func(t *testing.T, c *memCluster) {
			held := c.acquire(c.openBestEffort(), contract.Request{Name: "x", TTL: 10 * time.Second, NoRenew: true})
			time.Sleep(5 * time.Second)
			c.restartEmpty(0)
			synctest.Wait()
			time.Sleep(time.Duration(ms) * time.Millisecond)
			if err := held.Extend(t.Context()); err != nil || time.Until(held.Deadline()) < 9*time.Second {
				t.Errorf("%d ms after the restart: %v, valid for %v, want success and at least 9s", ms, err, time.Until(held.Deadline()))
			}
		})
	}
}

func TestReclaimRestoresTheMinimumHold(t *testing.T) {
	onBlankNodes(t, func(t *testing.T, c *memCluster) {
		b := c.openBestEffort()
		for _, name := range []string{"x", "ended"} {
			keeper := c.acquire(b, contract.Request{Name: name, TTL: 10 * time.Second})
			err := keeper.Keep(t.Context(), time.Minute)
			if name == "ended" {
				err = errors.Join(err, keeper.Unkeep(t.Context()))
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(20 * time.Second)
		c.restartEmpty(0)
		time.Sleep(39 * time.Second)
		c.wantStored(keyOfX+":kept", true)
		c.wantStored("redlock:{ended}:kept", false)
		time.Sleep(time.Second)
		c.wantStored(keyOfX+":kept", false)
	})
}

// After a reclaim the counter is below the token, as it is after a flush.
func TestDeletedKeyEndsALeaseAlsoAfterAReclaim(t *testing.T) {
	for restarts := range 2 {
		onBlankNodes(t, func(t *testing.T, c *memCluster) {
			held := c.acquire(c.openBestEffort(), request10s)
			for range restarts {
				c.restartEmpty(0)
			}
			time.Sleep(5 * time.Second)
			c.wantStored(keyOfX, true)
			c.onEachNode(func(m *memnode.Node) { m.Delete(keyOfX) })
			if err := held.Extend(t.Context()); !errors.Is(err, lockerr.ErrLost) {
				t.Errorf("after %d restarts: Extend returned %v, want ErrLost", restarts, err)
			}
			c.wantStored(keyOfX, false)
		})
	}
}

func TestFlushEndsALeaseOnlyIfARivalCameFirst(t *testing.T) {
	for _, want := range []error{nil, lockerr.ErrLost} {
		onBlankNodes(t, func(t *testing.T, c *memCluster) {
			held := c.acquire(c.openBestEffort(), request10s)
			time.Sleep(time.Second)
			c.onEachNode((*memnode.Node).Wipe)
			if want != nil {
				_ = c.acquire(c.openBestEffort(), request10s).Release(t.Context())
			}
			if err := held.Extend(t.Context()); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		})
	}
}

// anonymousNode shows no id, so that a restart that keeps the data looks like a closed connection.
type anonymousNode struct{ Node }

func anonymous(_ int, n *memnode.Client) Node { return anonymousNode{n} }

func (n anonymousNode) Hello(ctx context.Context, h protocol.Hello) (protocol.HelloReply, error) {
	r, err := n.Node.Hello(ctx, h)
	r.ServerID = ""
	return r, err
}

func TestLengthOfThePause(t *testing.T) {
	for name, tc := range map[string]struct {
		wrap       func(int, *memnode.Client) Node
		keepsData  bool
		idle, want time.Duration
	}{
		"other id":                  {nil, true, 0, time.Second},
		"other id, much later":      {nil, true, time.Hour, 0},
		"lower counter":             {anonymous, false, 0, time.Second},
		"lower counter, much later": {anonymous, false, time.Hour, 0},
		"quick reconnect":           {anonymous, true, 0, 100 * time.Millisecond},
		"idle connection closed":    {anonymous, true, time.Second, 0},
	} {
		onBlankNodes(t, func(t *testing.T, c *memCluster) {
			b := c.openWith(&Config{BestEffort: true}, tc.wrap)
			_ = c.acquire(b, request10s).Release(t.Context())
			time.Sleep(time.Second)
			c.onEachNode(func(m *memnode.Node) { m.Restart(tc.keepsData) })
			synctest.Wait()
			time.Sleep(tc.idle)
			began := time.Now()
			c.acquire(b, request10s)
			if took := time.Since(began); took < tc.want || took > tc.want+30*time.Millisecond {
				t.Errorf("%s: took %v, want %v", name, took, tc.want)
			}
		})
	}
}

func TestWaiterIsServedWhenThePauseEnds(t *testing.T) {
	onBlankNodes(t, func(t *testing.T, c *memCluster) {
		holder := c.openBestEffort()
		c.acquire(holder, request10s)
		q := waiters{cluster: c}
		q.wait(0, c.openWith(&Config{BestEffort: true, ConnectWait: 500 * time.Millisecond}, nil), 0)
		kill(holder)
		c.restartEmpty(0)
		back := time.Now()
		q.want(1)
		if took := time.Since(back); took < time.Second || took > 1200*time.Millisecond {
			t.Errorf("served after %v, want 1s to 1.2s", took)
		}
	})
}

func TestPauseIsNotReportedAsAQuarantine(t *testing.T) {
	onBlankNodes(t, func(t *testing.T, c *memCluster) {
		b := c.openBestEffort()
		c.acquire(b, request10s)
		c.restartEmpty(0)
		time.Sleep(100 * time.Millisecond)
		_, err := b.Acquire(t.Context(), contract.Request{Name: "y", TTL: time.Second, Wait: 100 * time.Millisecond})
		text := fmt.Sprint(err)
		t.Log(text)
		if !errors.Is(err, lockerr.ErrNoQuorum) || errors.Is(err, lockerr.ErrQuarantined) ||
			strings.Contains(text, "quarantin") || !strings.Contains(text, "so that holders can reclaim") {
			t.Errorf("got %v, want an ErrNoQuorum that explains the pause and mentions no quarantine", err)
		}
	})
}

// A grant raises the counter of its shard, after which the process could no longer reclaim its remaining leases in
// that shard.
func TestOwnAcquiresWaitUntilAllLeasesAreRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newBlankCluster(t)
		b := c.openBestEffort()
		const leases = 3000
		for i := range leases {
			c.acquire(b, contract.Request{Name: fmt.Sprint(i), TTL: time.Hour})
		}
		c.delay(240 * time.Millisecond)
		c.restartEmpty(0)
		c.acquire(b, request10s)
		if keys := len(c.nodes[0].Keys()); keys != 2*(leases+1)+2 {
			t.Errorf("the node has %d keys, want %d leases with their traces, and two keys of its own", keys, leases+1)
		}
	})
}

// hangsUpOnExtend is a node that answers hellos, but ends the connection at each extension.
type hangsUpOnExtend struct {
	*memnode.Client
	server  *memnode.Node
	hangUps atomic.Int32
}

func (n *hangsUpOnExtend) Send(c *protocol.Call, done func(*protocol.Reply, error)) {
	if c.Ops[0].Kind != protocol.Extend {
		n.Client.Send(c, done)
		return
	}
	n.hangUps.Add(1)
	n.server.Restart(true)
	done(nil, &protocol.CallError{Sent: true, Err: memnode.ErrReset})
}

func TestHolderDoesNotRedialInATightLoop(t *testing.T) {
	onBlankNodes(t, func(t *testing.T, c *memCluster) {
		var last *hangsUpOnExtend
		b := c.openWith(&Config{BestEffort: true}, func(i int, n *memnode.Client) Node {
			last = &hangsUpOnExtend{Client: n, server: c.nodes[i]}
			return last
		})
		_ = c.acquire(b, request10s).Extend(t.Context())
		time.Sleep(time.Second)
		if got := last.hangUps.Load(); got < 10 || got > 25 {
			t.Errorf("%d connections in a second, want about 20", got)
		}
	})
}
