package quorum

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// timePeek peeks at a semaphore with one slot, whose entrance is the lock of request10s.
func timePeek(ctx context.Context, b *Backend) (contract.PeekResult, time.Duration, error) {
	began := time.Now()
	view, err := b.Peek(ctx, contract.PeekRequest{Entrance: request10s.Name, Slots: []string{"slot"}, TTL: request10s.TTL})
	return view, time.Since(began), err
}

func (c *memCluster) wantPeek(b *Backend, state contract.SlotState, within time.Duration) {
	c.t.Helper()
	if view, took, err := timePeek(c.t.Context(), b); err != nil || view.Slots[0] != state || took > within {
		c.t.Errorf("got %+v, %v after %v, want the state %d within %v", view, err, took, state, within)
	}
}

func (c *memCluster) wantPeekedQueue(b *Backend, queued int, own ...int) {
	c.t.Helper()
	synctest.Wait()
	if view, _, err := timePeek(c.t.Context(), b); err != nil || view.Queued != queued || !slices.Equal(view.Own, own) {
		c.t.Errorf("got %+v, %v, want Queued %d and Own %v", view, err, queued, own)
	}
}

var nodeOutages = map[string]func(*memnode.Node){
	"down":   func(m *memnode.Node) { m.Down(true) },
	"frozen": (*memnode.Node).Freeze,
}

func TestPeekWaitsBrieflyWhenNodesDisagree(t *testing.T) {
	const near, far = 10 * time.Millisecond, 15 * time.Millisecond
	for name, test := range map[string]struct {
		takenOn         []int
		lastDelay, took time.Duration
		want            contract.SlotState
	}{
		"free on the first two":  {[]int{2}, far, near, contract.SlotFree},
		"taken on the first two": {[]int{0, 1}, far, near, contract.SlotTaken},
		"free on the last":       {[]int{0}, far, far, contract.SlotFree},
		"taken on the last":      {[]int{0, 2}, far, far, contract.SlotTaken},
		"the last is too slow":   {[]int{0}, time.Second, 2 * near, contract.SlotUnsure},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newMemCluster(t, 3)
				b := c.open(nil)
				c.delay(near)
				c.nodes[2].Delay(test.lastDelay)
				for _, i := range test.takenOn {
					c.nodes[i].Set(b.keys.Lease("slot"), "held", 0)
				}
				c.wantPeek(b, test.want, test.took)
			})
		})
	}
}

func TestPeekCountsTheHolderOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b, other := c.open(nil), c.open(nil)
		l := c.acquireAfterWait(b)
		for range 2 { // first while the holder still has its place in the queue, and then after it has left
			c.wantPeekedQueue(b, 1, 0)
			c.wantPeekedQueue(other, 1)
			time.Sleep(time.Second)
		}
		c.nodes[0].Delete(b.keys.Lease(request10s.Name))
		c.wantPeekedQueue(b, 1, 0)
		waiter := idOf(l)[:protocol.WaiterDigits]
		if err := l.Release(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.wantPeekedQueue(b, 0)
		b.lockAndReadClock()
		defer b.flushAndUnlock()
		if b.machine.HasAttempt(waiter) {
			t.Error("the machine remembers a released lease")
		}
	})
}

func TestPeeksAvoidAnUnavailableMinority(t *testing.T) {
	for name, fail := range nodeOutages {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newMemCluster(t, 3)
				var requests atomic.Int32
				b := c.open(only(0, func(_ int, n *memnode.Client) Node {
					return n.On(memnode.Queue, func(r memnode.Request) {
						requests.Add(1)
						r.Pass()
					})
				}))
				c.delay(5 * time.Millisecond)
				fail(c.nodes[0])
				for range 1000 {
					c.wantPeek(b, contract.SlotFree, 5*time.Millisecond)
				}
				if got := requests.Load(); got > 25 {
					t.Errorf("the node got %d requests in 5 s, want at most 25", got)
				}
				// The node is used again as soon as it is needed.
				c.nodes[0].Thaw()
				c.nodes[0].Down(false)
				fail(c.nodes[1])
				c.wantPeek(b, contract.SlotFree, 2*client.DefaultTimeout)
			})
		})
	}
}

func TestPeekWithoutAQuorum(t *testing.T) {
	for name, fail := range nodeOutages {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newMemCluster(t, 3)
				b := c.open(nil)
				c.acquire(b, request10s)
				fail(c.nodes[0])
				fail(c.nodes[1])
				// By the second peek, the renewals have found the outage.
				for _, limit := range []time.Duration{membership.RequestTimeout, client.DefaultTimeout} {
					if _, took, err := timePeek(t.Context(), b); !errors.Is(err, lockerr.ErrNoQuorum) || took > limit {
						t.Errorf("got %v after %v, want ErrNoQuorum within %v", err, took, limit)
					}
					time.Sleep(10 * time.Second)
				}
				c.nodes[0].Thaw()
				c.nodes[0].Down(false)
				time.Sleep(maxDownBackoff)
				c.wantPeek(b, contract.SlotFree, 0)
			})
		})
	}
}

func TestPeekSurvivesABrokenConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 1)
		c.wantPeek(c.open(func(_ int, n *memnode.Client) Node { return n.On(memnode.Queue, once(loseReply)) }), contract.SlotFree, 0)
	})
}

func TestFirstPeeksTakeOneRoundTripAndStoreNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const far = 400 * time.Millisecond
		c := newBlankNodes(t, 3)
		c.delay(far)
		b := c.open(nil)
		var wg sync.WaitGroup
		for range 100 {
			wg.Go(func() { c.wantPeek(b, contract.SlotFree, far) })
		}
		wg.Wait()
		time.Sleep(time.Minute)
		if keys := c.nodes[0].Keys(); len(keys) > 0 {
			t.Errorf("the peeks stored %q, want no keys", keys)
		}
	})
}

func TestPeekEndsWithItsContextOrClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const after = 10 * time.Millisecond
		c := newMemCluster(t, 1)
		b := c.open(nil)
		c.nodes[0].Freeze()
		ctx, cancel := context.WithTimeout(t.Context(), after)
		defer cancel()
		if _, took, err := timePeek(ctx, b); !errors.Is(err, context.DeadlineExceeded) || took != after {
			t.Errorf("got %v after %v, want DeadlineExceeded after %v", err, took, after)
		}
		time.AfterFunc(after, func() { _ = b.Close(t.Context()) })
		for _, want := range []time.Duration{after, 0} {
			if _, took, err := timePeek(t.Context(), b); !errors.Is(err, lockerr.ErrClosed) || took != want {
				t.Errorf("got %v after %v, want ErrClosed after %v", err, took, want)
			}
		}
	})
}
