package quorum

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testutil/testaid"
)

// startBacklog starts thousands of Acquire calls on b, and does not release their leases. When it returns,
// slow nodes still have seconds of work queued.
func startBacklog(c *memCluster, b *Backend) {
	for i := range 5000 {
		go func() {
			_, _ = b.Acquire(c.t.Context(), contract.Request{Name: fmt.Sprint("crowd", i), TTL: 30 * time.Second, NoRenew: true})
		}()
	}
	time.Sleep(10 * time.Millisecond)
}

// slowFrom slows down the nodes from index first onwards. each is their processing time per operation.
func slowFrom(first int, each time.Duration) func(int, *memnode.Client) Node {
	return func(i int, n *memnode.Client) Node {
		if i < first {
			return n
		}
		return slowed(n, 0, each)
	}
}

// A waiter is woken while its process has a backlog of calls. It keeps its lease, and releases it in time.
func TestWokenBehindABacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b := c.open(slowFrom(0, time.Millisecond))
		held := c.acquire(c.open(nil), request10s)
		lost := make(chan error, 1)
		r := request10s
		r.Lost = func(err error) { lost <- err }
		got := make(chan contract.Lease)
		go func() { got <- c.acquire(b, r) }()
		time.Sleep(900 * time.Millisecond) // just before a heartbeat
		startBacklog(c, b)
		time.Sleep(200 * time.Millisecond)
		_ = held.Release(t.Context())
		l := <-got
		if l == nil {
			return
		}
		select {
		case err := <-lost:
			t.Errorf("the lease was lost: %v", err)
		case <-time.After(r.TTL):
		}
		began := time.Now()
		if err := l.Release(t.Context()); err != nil || time.Since(began) > 500*time.Millisecond {
			t.Errorf("Release took %v and returned %v, want success within 500ms", time.Since(began), err)
		}
	})
}

// A backlog has kept a lease's request from being sent to one node. That node still gets the lease in time for
// the extension that needs it.
func TestAnUnsentAcquireArrivesInTimeForAnExtension(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b := c.open(slowFrom(2, 200*time.Microsecond))
		startBacklog(c, b)
		l := c.acquire(b, contract.Request{Name: "x", TTL: 10 * time.Second})
		c.nodes[1].Down(true)
		if err := l.Extend(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// The extension is queued behind an acquire request that has not been sent either.
func TestHandleDoesNotWaitForAnUnsentExtension(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b := c.open(slowFrom(2, time.Millisecond))
		startBacklog(c, b)
		l := c.acquire(b, contract.Request{Name: "x", TTL: 10 * time.Second})
		if err := l.Extend(t.Context()); err != nil {
			t.Error(err)
		}
		began := time.Now()
		if _, err := l.Handle(); err != nil || time.Since(began) > time.Millisecond {
			t.Errorf("Handle took %v and returned %v, want success within 1ms", time.Since(began), err)
		}
	})
}

// A renewal does not fail just because the acquire request to one node has not been sent.
func TestRenewalSucceedsDespiteAnUnsentAcquire(t *testing.T) {
	const ttl = 3 * time.Second
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b := c.open(slowFrom(2, time.Millisecond))
		startBacklog(c, b)
		lost := make(chan error, 1)
		_ = c.acquire(b, contract.Request{Name: "x", TTL: ttl, Lost: func(err error) { lost <- err }})
		time.Sleep(ttl / 4)
		c.nodes[1].Down(true)
		time.Sleep(ttl / 3) // spans the first renewal
		c.nodes[1].Down(false)
		select {
		case err := <-lost:
			t.Errorf("the lease was lost: %v", err)
		case <-time.After(ttl):
		}
	})
}

// Handle does not wait for an acquire request that has not been sent.
func TestHandleBehindABacklog(t *testing.T) {
	const ttl = 3 * time.Second
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b := c.open(slowFrom(2, time.Millisecond))
		startBacklog(c, b)
		l := c.acquire(b, contract.Request{Name: "x", TTL: ttl})
		began := time.Now()
		handle, err := l.Handle()
		if took := time.Since(began); err != nil || took > 100*time.Millisecond {
			t.Errorf("Handle took %v and returned %v, want success within 100ms", took, err)
		}
		c.resume(c.open(nil), handle, ttl)
	})
}

// A process keeps its lease while it sends heartbeats for a very large number of waiters.
func TestLeasesSurviveManyHeartbeats(t *testing.T) {
	const waiters, each = 1500, time.Millisecond // more than the nodes can do in a second
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b := c.open(slowFrom(0, each))
		lost := make(chan error, 1)
		l := c.acquire(b, contract.Request{Name: "x", TTL: time.Second, Lost: func(err error) { lost <- err }})
		held := c.acquire(c.open(nil), contract.Request{Name: "y", TTL: 10 * time.Second})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		for range waiters {
			go func() { _, _ = b.Acquire(ctx, contract.Request{Name: "y", TTL: 10 * time.Second}) }()
		}
		select {
		case err := <-lost:
			t.Errorf("the lease was lost: %v", err)
		case <-time.After(10 * time.Second):
		}
		_ = l.Release(t.Context())
		_ = held.Release(t.Context())
	})
}

// A waiter keeps its place after a failed heartbeat, even if thousands of other callers in its process then flood
// the nodes.
func TestAPlaceOutlivesAFailedHeartbeat(t *testing.T) {
	testaid.Long(t, "9,000 callers")
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		ts := newTaps()
		b := c.open(func(i int, n *memnode.Client) Node { return ts.wrap(i, slowed(n, 0, time.Millisecond)) })
		held := c.acquire(c.open(nil), request10s)
		other := c.acquire(c.open(nil), contract.Request{Name: "y", TTL: 10 * time.Second})
		q := &waiters{cluster: c}
		q.wait(0, b, 0)
		q.wait(1, c.open(nil), 0)
		ts.cutOff.Store(true)
		time.Sleep(beat)
		ts.cutOff.Store(false)
		time.Sleep(beat / 2)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		for range 9000 {
			go func() { _, _ = b.Acquire(ctx, contract.Request{Name: "y", TTL: 10 * time.Second}) }()
		}
		time.Sleep(queueTTL + beat)
		_ = held.Release(t.Context())
		q.want(2)
		cancel()
		_ = other.Release(t.Context())
	})
}

// More callers wait than the nodes can serve in a second. Once in the queue, they hold up no release.
func TestALongQueueHoldsUpNoRelease(t *testing.T) {
	const leases, waiters, each = 500, 1500, time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b := c.open(slowFrom(0, each))
		held := make([]contract.Lease, leases)
		for i := range held {
			held[i] = c.acquire(b, contract.Request{Name: fmt.Sprint(i), TTL: 30 * time.Second})
		}
		other := c.acquire(c.open(nil), request10s)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		for range waiters {
			go func() { _, _ = b.Acquire(ctx, request10s) }()
		}
		time.Sleep(4 * waiters * each) // each new waiter costs at most a frame, an undo and two Enters
		began := time.Now()
		var wg sync.WaitGroup
		for _, l := range held {
			wg.Go(func() {
				if err := l.Release(t.Context()); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		if took := time.Since(began); took > leases*each*11/10 {
			t.Errorf("releasing %d leases took %v, want at most %v", leases, took, leases*each*11/10)
		}
		cancel()
		_ = other.Release(t.Context())
	})
}

// A release may be queued behind so many others that the lease expires before the release reaches the nodes.
// That does not count as a lost lease.
func TestAReleaseDelayedPastTheTTLSucceeds(t *testing.T) {
	const leases, each = 6000, 250 * time.Microsecond
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b := c.open(slowFrom(0, each))
		var working sync.WaitGroup
		others := make([]contract.Lease, leases)
		for i := range others {
			working.Go(func() { others[i] = c.acquire(b, contract.Request{Name: fmt.Sprint(i), TTL: 30 * time.Second}) })
		}
		working.Wait()
		l := c.acquire(b, contract.Request{Name: "x", TTL: time.Second, NoRenew: true})
		for _, o := range others {
			working.Go(func() { _ = o.Release(t.Context()) })
		}
		synctest.Wait()
		began := time.Now()
		if err := l.Release(t.Context()); err != nil || time.Since(began) < time.Second {
			t.Errorf("Release took %v and returned %v, want success after at least 1s", time.Since(began), err)
		}
		working.Wait()
	})
}

// timeBurst starts many concurrent Acquire calls, and returns how long it takes until all have finished. If r
// has no name, each caller uses its own lock.
func timeBurst(t *testing.T, b *Backend, callers int, r contract.Request, want error) time.Duration {
	t.Helper()
	began := time.Now()
	var wg sync.WaitGroup
	for i := range callers {
		r := r
		if r.Name == "" {
			r.Name = fmt.Sprint(i)
		}
		wg.Go(func() {
			l, err := b.Acquire(t.Context(), r)
			if !errors.Is(err, want) {
				t.Errorf("after %v: %v, want %v", time.Since(began), err, want)
			}
			if l != nil {
				_ = l.Release(t.Context())
			}
		})
	}
	wg.Wait()
	return time.Since(began)
}

// After an outage the callers of a process retry a few at a time. As long as the nodes answer the earlier
// callers, the wait of the others does not count toward ConnectWait.
func TestABacklogAfterAnOutageIsNotAnOutageAtScale(t *testing.T) {
	testaid.Long(t, "it simulates many callers")
	const connectWait = 1500 * time.Millisecond
	callers, delay := scaled(1_000, 10_000), scaled(300*time.Millisecond, 100*time.Millisecond)
	own := contract.Request{TTL: 10 * time.Second}
	held := contract.Request{Name: "x", TTL: 10 * time.Second, NoWait: true}
	for _, r := range []contract.Request{own, held} {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 3)
			b := c.openWith(&Config{ConnectWait: connectWait}, nil)
			holder := c.acquire(c.open(nil), contract.Request{Name: "x", TTL: 10 * time.Second})
			var want error
			if r.NoWait {
				want = lockerr.ErrHeld
			}
			c.delay(time.Second)
			time.AfterFunc(300*time.Millisecond, func() { c.delay(delay) })
			if took := timeBurst(t, b, callers, r, want); took < connectWait+time.Second/4 {
				t.Errorf("the burst took only %v, want a backlog that outlasts ConnectWait", took)
			}
			_ = holder.Release(t.Context())
		})
	}
}

// Callers whose TTL is too short for any node to answer in time give up after ConnectWait, even though the
// nodes answer other callers and only a few callers try at a time.
func TestAnOutageOnlyForCallersWithShortTTLs(t *testing.T) {
	testaid.Long(t, "hundreds of callers retry for seconds")
	const connectWait, delay = time.Second, 100 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b := c.openWith(&Config{ConnectWait: connectWait}, nil)
		c.delay(delay)
		for range 2 { // lets the client learn the latency of the nodes
			_ = c.acquire(b, contract.Request{Name: "y", TTL: 10 * time.Second}).Release(t.Context())
		}
		ctx, stop := context.WithCancel(t.Context())
		var others sync.WaitGroup
		others.Go(func() {
			for ctx.Err() == nil {
				if l, err := b.Acquire(ctx, contract.Request{Name: "y", TTL: 10 * time.Second}); err == nil {
					_ = l.Release(t.Context())
				}
			}
		})
		took := timeBurst(t, b, 640, contract.Request{TTL: 160 * time.Millisecond, Wait: 10 * connectWait}, lockerr.ErrNoQuorum)
		stop()
		others.Wait()
		if took > 4*connectWait {
			t.Errorf("the last caller gave up after %v, want at most %v", took, 4*connectWait)
		}
	})
}

// Many callers arrive at once, each for its own lock. No lease is lost, because renewals do not wait behind
// thousands of acquires and releases.
func TestLeasesSurviveABurstOfCallers(t *testing.T) {
	const ttl, each = time.Second, 200 * time.Microsecond
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b := c.open(slowFrom(0, each))
		lost := make(chan error, 1)
		l := c.acquire(b, contract.Request{Name: "x", TTL: ttl, Lost: func(err error) { lost <- err }})
		if took := timeBurst(t, b, 6_000, contract.Request{TTL: 10 * time.Second}, nil); took < 2*ttl {
			t.Errorf("the burst took only %v, want a backlog of at least %v", took, 2*ttl)
		}
		select {
		case err := <-lost:
			t.Errorf("the lease was lost: %v", err)
		default:
		}
		_ = l.Release(t.Context())
	})
}
