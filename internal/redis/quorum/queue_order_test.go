package quorum

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testutil/testaid"
)

// Faults: B69.
func TestFirstComeFirstServed(t *testing.T) {
	for n := 1; n <= 5; n++ {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, n)
			c.delay(time.Millisecond)
			processes := []*Backend{c.open(nil), c.open(nil), c.open(nil)}
			held := c.acquire(processes[0], request10s)
			q := &waiters{cluster: c}
			for i := range 12 {
				q.wait(i, processes[i%3], time.Millisecond)
			}
			released := time.Now()
			_ = held.Release(t.Context())
			q.want(12)
			if took := time.Since(released); took > 300*time.Millisecond {
				t.Errorf("%d nodes: twelve hand-overs took %v, want at most 300ms", n, took)
			}
			c.wantNoKeys(time.Second)
		})
	}
}

// Hundreds of callers take turns for half a minute. The lock is never free for long, and no caller waits for
// more than one turn of all the others.
// Faults: B69.
func TestHundredsTakeTurns(t *testing.T) {
	testaid.Long(t, "it simulates 500 callers")
	const callers, hold, handOver = 500, 50 * time.Millisecond, 5 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		c.delay(time.Millisecond)
		processes := []*Backend{c.open(nil), c.open(nil), c.open(nil), c.open(nil)}
		var mu sync.Mutex
		var idle, wait time.Duration // the maximum of each so far
		freed, end := time.Now(), time.Now().Add(30*time.Second)
		var turns sync.WaitGroup
		for i := range callers {
			turns.Go(func() {
				for time.Now().Before(end) {
					asked := time.Now()
					l := c.acquire(processes[i%len(processes)], request10s)
					if l == nil {
						return
					}
					mu.Lock()
					idle, wait = max(idle, time.Since(freed)), max(wait, time.Since(asked))
					mu.Unlock()
					time.Sleep(hold)
					mu.Lock()
					freed = time.Now()
					mu.Unlock()
					_ = l.Release(t.Context())
				}
			})
		}
		turns.Wait()
		if most := callers * (hold + handOver); idle > 10*handOver || wait > most {
			t.Errorf("the lock was free for up to %v, and a caller waited for %v; want at most %v and %v", idle, wait, 10*handOver, most)
		}
	})
}

func TestInOrderWhileNodesAreFrozen(t *testing.T) {
	for frozen := 1; frozen <= 2; frozen++ {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 5)
			c.delay(time.Millisecond)
			processes := []*Backend{c.open(nil), c.open(nil), c.open(nil)}
			held := c.acquire(processes[0], request10s)
			q := &waiters{cluster: c}
			for i := range 6 {
				q.wait(i, processes[i%3], time.Millisecond)
			}
			for i := range frozen {
				c.nodes[i].Freeze()
			}
			for i := 6; i < 12; i++ {
				q.wait(i, processes[i%3], time.Millisecond)
			}
			released := time.Now()
			_ = held.Release(t.Context())
			q.want(12)
			if took := time.Since(released); took > 2*time.Second {
				t.Errorf("%d frozen: twelve hand-overs took %v, want at most 2s", frozen, took)
			}
			for i := range frozen {
				c.nodes[i].Thaw()
			}
			c.wantNoKeys(10 * time.Second)
		})
	}
}

// A caller that does not wait is refused while others are in the queue.
func TestTryAcquireDoesNotBarge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		c.delay(time.Millisecond)
		b := c.open(nil)
		held := c.acquire(b, request10s)
		q := &waiters{cluster: c}
		for i := range 5 {
			q.wait(i, b, 5*time.Millisecond)
		}
		_ = held.Release(t.Context())
		rival := c.open(nil)
		for q.served() < 5 {
			_, err := rival.Acquire(t.Context(), contract.Request{Name: "x", TTL: time.Second, NoWait: true})
			if !errors.Is(err, lockerr.ErrHeld) {
				t.Fatalf("with NoWait: got %v, want ErrHeld", err)
			}
			time.Sleep(time.Millisecond)
		}
		q.want(5)
	})
}

// Every client gets its turn, even though their requests reach each node in a different order.
// Faults: B71, F65.
func TestSplitVotesAreSettled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 5)
		var wg sync.WaitGroup
		var served []time.Time
		began := time.Now()
		for i := range 5 {
			b := c.open(func(n int, node *memnode.Client) Node {
				return slowed(node, time.Duration((n+i)%5)*time.Millisecond, 0)
			})
			wg.Go(func() {
				for range 10 {
					l := c.acquire(b, request10s)
					served = append(served, time.Now()) // guarded by the lock under test
					_ = l.Release(t.Context())
				}
			})
		}
		wg.Wait()
		took := time.Since(began)
		c.wantNoKeys(time.Second)
		if len(served) != 50 || took > 5*time.Second {
			t.Errorf("%d served in %v, want 50 within 5s", len(served), took)
		}
	})
}

// A handover takes two round trips: the release, which wakes the next waiter, and that waiter's acquire request. If
// the lease is deleted by hand, the next heartbeat finds that the lock is free.
// Faults: B67.
func TestShortHoldsFollowEachOther(t *testing.T) {
	const hold, rtt = 10 * time.Millisecond, time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		c.delay(rtt)
		processes := []*Backend{c.open(nil), c.open(nil)}
		held := c.acquire(processes[0], request10s)
		q := &waiters{cluster: c}
		for i := range 8 {
			q.wait(i, processes[i%2], hold)
		}
		released := time.Now()
		_ = held.Release(t.Context())
		q.want(8)
		if took := time.Since(released); took > 8*(hold+2*rtt)+rtt {
			t.Errorf("eight holds of %v took %v, want at most %v", hold, took, 8*(hold+2*rtt)+rtt)
		}

		c.acquireAfterWait(processes[0])
		q = &waiters{cluster: c}
		q.wait(0, processes[0], 0)
		q.wait(1, processes[1], 0)
		deleted := time.Now()
		for _, m := range c.nodes {
			forgetLease(m)
		}
		q.want(2)
		if took := q.at[0].Sub(deleted); took > beat+rtt {
			t.Errorf("noticed after %v that the lease was deleted, want at most %v", took, beat+rtt)
		}
	})
}

// The lock is free, but its waiter does not know yet. TryAcquire wakes the waiter and returns ErrHeld. If the
// waiter has died, TryAcquire gets the lock.
func TestTryAcquireOfAFreeLockWithAQueue(t *testing.T) {
	for dead, want := range map[bool]error{false: lockerr.ErrHeld, true: nil} {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 3)
			b, rival := c.open(nil), c.open(nil)
			c.acquire(rival, contract.Request{Name: "x", TTL: 10 * time.Second, NoRenew: true})
			var served atomic.Bool
			go func() {
				_, err := b.Acquire(t.Context(), request10s)
				served.Store(err == nil)
			}()
			time.Sleep(betweenHeartbeats)
			for _, m := range c.nodes {
				forgetLease(m)
			}
			if dead {
				kill(b)
			}
			_, err := rival.Acquire(t.Context(), contract.Request{Name: "x", TTL: time.Second, NoWait: true})
			synctest.Wait()
			if !errors.Is(err, want) || served.Load() == dead {
				t.Errorf("dead %v: got %v and waiter served = %v, want %v and %v", dead, err, served.Load(), want, !dead)
			}
		})
	}
}

func shared(name string) contract.Request {
	return contract.Request{Name: name, TTL: 10 * time.Second, Mode: backend.Shared}
}

// Readers hold the lock together and writers alone, in order of arrival.
// Faults: B101.
func TestReadersTogetherWritersAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b, other := c.open(nil), c.open(nil)
		first, second := c.acquire(b, shared("x")), c.acquire(other, shared("x"))
		got := make(chan string, 10)
		leases := make(chan contract.Lease, 10)
		want := func(text string) {
			t.Helper()
			time.Sleep(100 * time.Millisecond)
			have := ""
			for len(got) > 0 {
				have += <-got
			}
			if have != text {
				t.Errorf("served %q, want %q", have, text)
			}
		}
		come := func(who string, b *Backend, r contract.Request) {
			go func() {
				l := c.acquire(b, r)
				got <- who
				leases <- l
			}()
			time.Sleep(100 * time.Millisecond)
		}
		come("w", b, request10s)
		come("r", other, shared("x"))
		come("r", b, shared("x"))
		want("")
		if _, err := other.Acquire(t.Context(), contract.Request{Name: "x", TTL: time.Second, Mode: backend.Shared, NoWait: true}); !errors.Is(err, lockerr.ErrHeld) {
			t.Errorf("a NoWait reader behind a waiting writer got %v, want ErrHeld", err)
		}
		_ = first.Release(t.Context())
		want("")
		_ = second.Release(t.Context())
		want("w")
		_ = (<-leases).Release(t.Context())
		want("rr")
		time.Sleep(30 * time.Second) // they are renewed
		for range 2 {
			if err := (<-leases).Release(t.Context()); err != nil {
				t.Error(err)
			}
		}
		c.wantNoKeys(time.Second)
	})
}

// A resumed shared lease is still shared, and admits later readers.
func TestAResumedSharedLeaseStaysShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b := c.open(nil)
		held := c.acquire(b, shared("x"))
		time.Sleep(200 * time.Millisecond) // the lease reaches all nodes
		handle, err := held.Handle()
		if err != nil {
			t.Fatal(err)
		}
		c.nodes[0].Freeze() // this node has to join the lease later
		l, err := b.Resume(t.Context(), handle, contract.Request{TTL: 10 * time.Second})
		if err != nil {
			t.Fatal(err)
		}
		c.nodes[0].Thaw()
		time.Sleep(30 * time.Second)
		for _, m := range c.nodes {
			if value, _, _ := m.Get("redlock:{x}"); value != protocol.SharedHolder {
				t.Errorf("the key has the value %q, want %q", value, protocol.SharedHolder)
			}
		}
		other := shared("x")
		other.NoWait = true
		_ = c.acquire(b, other).Release(t.Context())
		if err := l.Release(t.Context()); err != nil {
			t.Error(err)
		}
		c.wantNoKeys(time.Second)
	})
}

// A later caller joins the end of the queue, whether its clock is ahead or behind. Each client is new, and has
// seen none of the others' tickets.
// Faults: F63.
func TestClientClocksDoNotAffectTheQueueOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		held := c.acquire(c.open(nil), request10s)
		var order []int
		var wg sync.WaitGroup
		for i := range 9 {
			b := c.open(nil)
			off := []time.Duration{0, time.Hour, -time.Hour}[i%3]
			b.wall = func() time.Time { return time.Now().Add(off) }
			wg.Go(func() {
				a := c.acquire(b, request10s)
				order = append(order, i) // guarded by the lock under test
				_ = a.Release(t.Context())
			})
			time.Sleep(100 * time.Millisecond) // lets this waiter join the queue before the next one starts
		}
		_ = held.Release(t.Context())
		wg.Wait()
		if !slices.IsSorted(order) || len(order) != 9 {
			t.Errorf("served in the order %v, want 0 to 8", order)
		}
	})
}
