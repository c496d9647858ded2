package quorum

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/wait"
)

// longestPollBackoff is client.maxBackoffHeld, the cap of the random time between two polls of a held lock.
const longestPollBackoff = 512 * time.Millisecond

// poll starts 16 callers that keep trying to acquire the lock without waiting, until stop is called.
func (c *memCluster) poll(b *Backend, r contract.Request) (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var wg sync.WaitGroup
	r.NoWait = true
	for caller := range uint64(16) {
		rnd := rand.New(rand.NewPCG(1, caller))
		wg.Go(func() {
			for ctx.Err() == nil {
				time.Sleep(time.Duration(rnd.Int64N(int64(10 * time.Millisecond))))
				if l, err := b.Acquire(ctx, r); err == nil {
					_ = l.Release(ctx)
				}
			}
		})
	}
	time.Sleep(200 * time.Millisecond)
	return func() {
		cancel()
		wg.Wait()
	}
}

// Faults: F88.
func TestCallersThatDoNotWaitDoNotStallTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const trip, count = 20 * time.Millisecond, 10
		c := newMemCluster(t, 3)
		c.delay(trip)
		held, q := c.acquire(c.open(nil), request10s), &waiters{cluster: c}
		for i := range count {
			q.wait(i, c.open(nil), 0)
		}
		stop := c.poll(c.open(nil), request10s)
		_ = held.Release(t.Context())
		time.Sleep(count * 3 * trip) // three round trips each: to acquire, to raise the token counters and to release
		if q.served() != count {
			t.Errorf("%d of %d waiters were served", q.served(), count)
		}
		stop()
		q.want(count)
	})
}

func TestCallersThatDoNotWaitLetALeaseSpread(t *testing.T) {
	for _, rival := range []contract.Request{request10s, shared("x")} {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 3)
			l := c.acquireOnTwoNodes(c.open(nil), request10s)
			c.delay(20 * time.Millisecond)
			defer c.poll(c.open(nil), rival)()
			c.nodes[1].Down(true)
			if err := l.Extend(t.Context()); err != nil {
				t.Errorf("rivals in mode %v: Extend returned %v, want no error", rival.Mode, err)
			}
		})
	}
}

// Faults: F89.
func TestAWaiterThatCannotSubscribePolls(t *testing.T) {
	// The time between polls is random, so only its cap bounds the wait.
	// A waiter that stayed in the queue would be served by its heartbeat, after a second.
	const hold = 50 * time.Millisecond
	for within, hook := range map[time.Duration]memnode.Hook{
		hold + longestPollBackoff: refuse(errCutOff),
		subscribeTimeout:          delayRequest(3 * time.Second),
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 3)
			c.holdFor(c.open(nil), hold)
			begun := time.Now()
			c.acquire(c.open(func(_ int, n *memnode.Client) Node { return n.On(memnode.Listen, hook) }), request10s)
			if took := time.Since(begun); took > within {
				t.Errorf("served after %v, want %v at most", took, within)
			}
		})
	}
}

// subscribeTimeout expires just as an established subscription is cut, which must not count as a failure to
// subscribe. The two events may be handled in either order.
func TestAWaiterStaysInTheQueueWhenItsSubscriptionIsCut(t *testing.T) {
	for range 50 {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 1)
			c.holdFor(c.open(nil), 2*subscribeTimeout)
			var wasCut atomic.Bool
			cutOnce := func(r memnode.Request) {
				if wasCut.Swap(true) {
					r.Pass()
					return
				}
				r.Body.(memnode.Subscription).Ready()
				time.Sleep(subscribeTimeout)
				r.Fail(errCutOff, true)
			}
			ts := newTaps()
			c.acquire(c.open(func(i int, n *memnode.Client) Node { return ts.wrap(i, n.On(memnode.Listen, cutOnce)) }), request10s)
			if tries := ts.count(protocol.Acquire); tries > 2 {
				t.Fatalf("%d tries, want one before the wait and one after it", tries)
			}
		})
	}
}

func TestAWaiterStopsPollingOnceItCanSubscribe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ts := newMemCluster(t, 3), newTaps()
		var full atomic.Bool
		full.Store(true)
		c.holdFor(c.open(nil), 20*time.Second)
		q := &waiters{cluster: c}
		q.wait(0, c.open(func(i int, n *memnode.Client) Node {
			return ts.wrap(i, n.On(memnode.Listen, while(&full, refuse(errCutOff))))
		}), 0)
		const refusedFor = 2 * lingerTime
		time.Sleep(refusedFor)
		full.Store(false)
		// The client subscribes at its next try, and the waiter learns of that at its next poll.
		time.Sleep(wait.LastingBackoff(refusedFor) + longestPollBackoff)
		synctest.Wait()
		polls := func() int { return ts.count(protocol.Probe) + ts.count(protocol.Acquire) }
		before := polls()
		time.Sleep(5 * time.Second)
		if polls() != before {
			t.Errorf("got %d more polls after subscribing, want none", polls()-before)
		}
		q.want(1)
	})
}
