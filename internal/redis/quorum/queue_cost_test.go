package quorum

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/report"
	"example.com/redlock/internal/testutil/testaid"
)

// A waiter sends one heartbeat a second, and gets the lock as soon as it is released.
// Faults: B67.
func TestHandOverWithoutPolling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b, ts := c.openTapped()
		held := c.acquire(c.open(nil), request10s)
		time.Sleep(200 * time.Millisecond) // the lease reaches all nodes
		q := &waiters{cluster: c}
		q.wait(0, b, 0)
		time.Sleep(60 * time.Second)
		released := time.Now()
		_ = held.Release(t.Context())
		q.want(1)
		if took := q.at[0].Sub(released); took > time.Millisecond {
			t.Errorf("handed over after %v, want at most 1ms", took)
		}
		synctest.Wait()
		ts.mu.Lock()
		defer ts.mu.Unlock()
		if ts.asked[protocol.Acquire] > 2*3 || ts.asked[protocol.Enter] < 3*59 || ts.asked[protocol.Enter] > 3*63 {
			t.Errorf("asked %v, want two frames and a heartbeat a second on each node", ts.asked)
		}
	})
}

// A process has one subscription per node for all its waiters, and ends it when no waiter is left.
// Faults: B96.
func TestWaitersLeaveNothingAtScale(t *testing.T) {
	names := scaled(600, 5000)
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		holder, ts := c.open(nil), newTaps()
		b := c.open(ts.wrap)
		var wg sync.WaitGroup
		leases := make([]contract.Lease, names)
		for i := range names {
			wg.Go(func() { leases[i] = c.acquire(holder, contract.Request{Name: fmt.Sprint(i), TTL: 30 * time.Second}) })
		}
		wg.Wait()
		time.Sleep(100 * time.Millisecond) // each lease reaches all nodes
		ctx, cancel := context.WithCancel(t.Context())
		for i := range names {
			wg.Go(func() {
				_, err := b.Acquire(ctx, contract.Request{Name: fmt.Sprint(i), TTL: 30 * time.Second})
				if !errors.Is(err, context.Canceled) || !errors.Is(err, lockerr.ErrHeld) {
					t.Errorf("got %v, want Canceled and ErrHeld", err)
				}
			})
		}
		time.Sleep(3 * time.Second)
		cancel()
		wg.Wait()
		if got := ts.opened.Load(); got != 3 {
			t.Errorf("%d subscriptions, want one on each node", got)
		}
		for _, l := range leases {
			_ = l.Release(t.Context())
		}
		c.wantNoKeys(time.Second)
		time.Sleep(lingerTime + 100*time.Millisecond)
		if waits, busy := pendingWork(b); waits || busy || ts.listening.Load() > 0 {
			t.Errorf("waiters remain: %v, operations remain: %v, open subscriptions: %d; want none", waits, busy, ts.listening.Load())
		}
	})
}

func TestSubscriptionsDoNotLingerThroughALongOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 1)
		b, ts := c.openTapped()
		c.acquire(c.open(nil), request10s)
		time.AfterFunc(time.Second, func() { c.nodes[0].DropReplies(true) })
		defer c.nodes[0].DropReplies(false)
		r := request10s
		r.Wait = 8 * time.Second
		if _, err := b.Acquire(t.Context(), r); err == nil {
			t.Fatal("acquired a lock that is held")
		}
		time.Sleep(30 * time.Second)
		during := ts.listening.Load()
		time.Sleep(time.Minute)
		if after := ts.listening.Load(); during != 1 || after != 0 {
			t.Errorf("%d subscriptions early in the outage and %d later, want 1 and 0", during, after)
		}
	})
}

// A short hold costs no extension.
func TestAShortHoldIsNotExtended(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b, ts := c.openTapped()
		held := c.acquire(c.open(nil), request10s)
		q := &waiters{cluster: c}
		for i := range 10 {
			q.wait(i, b, time.Millisecond)
		}
		_ = held.Release(t.Context())
		q.want(10)
		if n := ts.count(protocol.Extend); n > 0 {
			t.Errorf("got %d extensions, want none", n)
		}
		c.wantNoKeys(10 * time.Second)
	})
}

// A caller joins the queue directly if other callers of its process are queued, because the nodes would refuse its
// acquire request.
func TestNoRoundWhileOthersOfTheProcessAreQueued(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b, ts := c.openTapped()
		held := c.acquire(c.open(nil), request10s)
		q := &waiters{cluster: c}
		q.wait(0, b, 0)
		synctest.Wait()
		tried := ts.count(protocol.Acquire)
		q.wait(1, b, 0)
		synctest.Wait()
		if n := ts.count(protocol.Acquire) - tried; n > 0 {
			t.Errorf("the second waiter sent %d acquire requests, want none", n)
		}
		if _, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: time.Second, NoWait: true}); !errors.Is(err, lockerr.ErrHeld) {
			t.Errorf("with NoWait: got %v, want ErrHeld", err)
		}
		_ = held.Release(t.Context())
		q.want(2)
		// The queue is empty now.
		tried = ts.count(protocol.Acquire)
		_ = c.acquire(b, request10s).Release(t.Context())
		synctest.Wait()
		if n := ts.count(protocol.Acquire) - tried; n < 2 {
			t.Errorf("sent acquire requests to %d nodes, want a quorum", n)
		}
	})
}

// The heartbeats for different locks are batched, regardless of when each waiter arrived.
func TestHeartbeatsShareCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 1)
		c.delay(time.Millisecond)
		b, ts := c.openTapped()
		holder := c.open(nil)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		const waiters = 700
		for i := range waiters {
			r := contract.Request{Name: fmt.Sprint(i), TTL: 10 * time.Second}
			c.acquire(holder, r)
			go func() { _, _ = b.Acquire(ctx, r) }()
			time.Sleep(time.Second / waiters)
		}
		time.Sleep(report.LongAfter + beat) // by now each waiter has looked up its lock's holder to log the long wait
		calls, beats := ts.calls.Load(), ts.count(protocol.Enter)
		time.Sleep(10 * time.Second)
		calls, beats = ts.calls.Load()-calls, ts.count(protocol.Enter)-beats
		// Heartbeats are sent twenty times a second, in two calls: one for the first heartbeat, and one for all the
		// others.
		if most := int64(10 * 20 * 2); beats < 10*waiters || calls > most {
			t.Errorf("%d heartbeats of %d waiters in ten seconds took %d calls, want %d at most", beats, waiters, calls, most)
		}
	})
}

// Only a process's first waiter for a lock sends heartbeats, which also keep the places of its other waiters alive.
func TestOnlyTheFirstWaiterSendsHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		ts := newTaps()
		processes := []*Backend{c.open(ts.wrap), c.open(nil)}
		held := c.acquire(c.open(nil), request10s)
		q := &waiters{cluster: c}
		for i := range 20 {
			q.wait(i, processes[i%2], 2*queueTTL) // so long that the next waiter has to take over the heartbeats
		}
		before := ts.count(protocol.Enter)
		time.Sleep(60 * beat)
		if n := ts.count(protocol.Enter) - before; n < 3*59 || n > 3*61 {
			t.Errorf("entered %d times in a minute, want once a second on each node", n)
		}
		_ = held.Release(t.Context())
		q.want(20)
	})
}

// A process waits for so many locks that the node cannot handle their heartbeats in a second. The heartbeats
// must not pile up ahead of a caller that acquires and releases a free lock.
func TestMoreHeartbeatsThanANodeCanTake(t *testing.T) {
	testaid.Long(t, "it simulates 1,500 waiters")
	const names, each = 1500, time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 1)
		b, holder := c.open(slowFrom(0, each)), c.open(nil)
		for i := range names {
			r := contract.Request{Name: fmt.Sprint(i), TTL: 30 * time.Second}
			c.acquire(holder, r)
			go func() { _, _ = b.Acquire(t.Context(), r) }()
		}
		time.Sleep(30 * time.Second)
		began := time.Now()
		l, err := b.Acquire(t.Context(), longRequest(backend.Exclusive))
		if err == nil {
			err = l.Release(t.Context())
		}
		if took := time.Since(began); err != nil || took > time.Second {
			t.Errorf("acquiring and releasing took %v and returned %v, want success within 1s", took, err)
		}
	})
}

// Hundreds of callers wait, and a release causes no work for those that are not next.
// Faults: F60.
func TestAReleaseWakesOnlyTheNextWaiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b, ts := c.openTapped()
		held := c.acquire(c.open(nil), request10s)
		time.Sleep(100 * time.Millisecond) // the lease reaches all nodes
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		got := make(chan contract.Lease, 1)
		for range 300 {
			wg.Go(func() {
				if l, err := b.Acquire(ctx, request10s); err == nil {
					got <- l
				}
			})
		}
		time.Sleep(5*time.Second + 500*time.Millisecond) // between two heartbeats
		before := ts.count(protocol.Enter)
		_ = held.Release(t.Context())
		l := <-got
		time.Sleep(100 * time.Millisecond)
		if asked := ts.count(protocol.Enter) - before; asked > 0 {
			t.Errorf("the handover caused %d Enter requests from other waiters, want none", asked)
		}
		cancel()
		wg.Wait()
		_ = l.Release(t.Context())
		c.wantNoKeys(time.Second)
	})
}
