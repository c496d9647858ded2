package quorum

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// onOneThreeAndFiveNodes runs test in a bubble for each size of cluster.
func onOneThreeAndFiveNodes(t *testing.T, test func(*testing.T, *memCluster)) {
	for _, n := range []int{1, 3, 5} {
		t.Run(fmt.Sprint(n, " nodes"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newMemCluster(t, n)
				c.delay(time.Millisecond)
				test(t, c)
			})
		})
	}
}

// handOver makes b wait for the lock, so that it subscribes, and then release the lock to a waiter in another
// process. It returns that waiter's lease.
func (c *memCluster) handOver(b *Backend) contract.Lease {
	held := c.acquireAfterWait(b)
	time.AfterFunc(100*time.Millisecond, func() { _ = held.Release(context.Background()) })
	next := c.acquire(c.open(nil), request10s)
	time.Sleep(5 * time.Millisecond) // all nodes have answered
	return next
}

func TestARejoiningCallerLearnsWhoHolds(t *testing.T) {
	onOneThreeAndFiveNodes(t, func(t *testing.T, c *memCluster) {
		b, ts := c.openTapped()
		c.handOver(b)
		frames := ts.count(protocol.Acquire)

		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		if _, err := b.Acquire(ctx, request10s); !errors.Is(err, lockerr.ErrHeld) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("with a deadline: got %v, want ErrHeld and DeadlineExceeded", err)
		}
		r, began := request10s, time.Now()
		r.Wait = time.Nanosecond
		if _, err := b.Acquire(t.Context(), r); !errors.Is(err, lockerr.ErrHeld) || time.Since(began) > 20*time.Millisecond {
			t.Errorf("with a short wait, after %v: got %v, want ErrHeld within 20ms", time.Since(began), err)
		}
		if n := ts.count(protocol.Acquire) - frames; n > 0 {
			t.Errorf("got %d acquire requests, want the callers to rejoin the queue directly", n)
		}
	})
}

// The nodes are so slow that the Enter uses up all the overtime that a waiter gets.
func TestARejoiningCallerWinsAFreeLockWithAShortWait(t *testing.T) {
	onOneThreeAndFiveNodes(t, func(t *testing.T, c *memCluster) {
		ts := newTaps()
		b := c.openWith(&Config{NodeTimeout: 2 * time.Second}, ts.wrap)
		_ = c.handOver(b).Release(t.Context())
		c.delay(700 * time.Millisecond)
		enters := ts.count(protocol.Enter)

		r := request10s
		r.Wait = time.Nanosecond
		c.acquire(b, r)
		if ts.count(protocol.Enter) == enters {
			t.Error("the caller did not rejoin the queue")
		}
		c.delay(0)
	})
}

// One node has missed the last holder's release and still has its place, and another is slow.
func TestARejoiningCallerAwaitsTheNodeThatDecides(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		c.delay(time.Millisecond)
		c.nodes[2].Delay(10 * time.Millisecond)
		var cutOff atomic.Bool
		b := c.open(nil)
		rival := c.open(func(i int, n *memnode.Client) Node {
			if i > 0 {
				return n
			}
			return n.On(memnode.Send|memnode.Hello, while(&cutOff, refuse(errCutOff)))
		})
		held := c.acquireAfterWait(b)
		time.AfterFunc(100*time.Millisecond, func() {
			cutOff.Store(true)
			_ = held.Release(context.Background())
		})
		if err := c.acquire(rival, request10s).Release(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(20 * time.Millisecond)

		r := request10s
		r.Wait = time.Millisecond
		c.acquire(b, r)
	})
}

func TestARejoiningCallerReportsAnOutageInTime(t *testing.T) {
	for name, test := range map[string]struct {
		cfg    Config
		within time.Duration
	}{
		"ConnectWait": {Config{ConnectWait: 500 * time.Millisecond}, time.Second},
		"FailFast":    {Config{FailFast: true}, 200 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			onOneThreeAndFiveNodes(t, func(t *testing.T, c *memCluster) {
				ts := newTaps()
				b := c.openWith(new(test.cfg), func(_ int, n *memnode.Client) Node { // counts the calls that fail, too
					return n.On(memnode.Send|memnode.Hello, while(&ts.cutOff, refuse(errCutOff))).On(memnode.Send, ts.send)
				})
				c.handOver(b)
				enters, began := ts.count(protocol.Enter), time.Now()
				ts.cutOff.Store(true)
				if _, err := b.Acquire(t.Context(), request10s); !errors.Is(err, lockerr.ErrNoQuorum) || time.Since(began) > test.within {
					t.Errorf("after %v: got %v, want ErrNoQuorum within %v", time.Since(began), err, test.within)
				}
				if ts.count(protocol.Enter) == enters {
					t.Error("the caller did not rejoin the queue")
				}
			})
		})
	}
}

func TestWaitersOfOneProcessFollowInOneRoundTrip(t *testing.T) {
	onOneThreeAndFiveNodes(t, func(t *testing.T, c *memCluster) {
		const callers = 10
		b := c.open(nil)
		held := c.acquire(b, request10s)
		q := &waiters{cluster: c}
		for i := range callers {
			q.wait(i, b, 0)
		}
		released := time.Now()
		_ = held.Release(t.Context())
		roundTrip := time.Since(released)
		q.want(callers)
		if took := q.at[callers-1].Sub(released); took > callers*roundTrip {
			t.Errorf("%d hand-overs took %v, with a round trip of %v, want at most one round trip each", callers, took, roundTrip)
		}
		c.wantNoKeys(time.Second)
	})
}
