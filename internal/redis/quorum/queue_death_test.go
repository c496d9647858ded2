package quorum

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/shared/contract"
)

// The process has 50 waiters. If it dies, it is skipped at once. If it is stopped, its connections stay open,
// and all its waiters lose their places together when its entry expires.
// Faults: B99, F61.
func TestTheProcessAtTheHeadOfTheQueueDiesOrStops(t *testing.T) {
	for _, tt := range []struct {
		what     string
		ends     func(ts *taps, clients []*memnode.Client)
		from, to time.Duration
	}{
		{"killed", func(_ *taps, clients []*memnode.Client) {
			for _, n := range clients {
				_ = n.Close()
			}
		}, 0, 10 * time.Millisecond},
		{"stopped", func(ts *taps, _ []*memnode.Client) {
			ts.dropWakes.Store(true)
			ts.cutOff.Store(true)
		}, queueTTL - beat, queueTTL + beat},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 3)
			ts := newTaps()
			var clients []*memnode.Client
			doomed := c.open(func(i int, n *memnode.Client) Node {
				clients = append(clients, n)
				return ts.wrap(i, n)
			})
			alive := c.open(nil)
			held := c.acquire(alive, request10s)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			for range 50 {
				go func() { _, _ = doomed.Acquire(ctx, request10s) }()
			}
			time.Sleep(500 * time.Millisecond)
			q := &waiters{cluster: c}
			q.wait(0, alive, 0)
			synctest.Wait()
			tt.ends(ts, clients)
			synctest.Wait()
			released := time.Now()
			_ = held.Release(t.Context())
			q.want(1)
			if took := q.at[0].Sub(released); took < tt.from || took > tt.to {
				t.Errorf("%s: served after %v, want %v to %v", tt.what, took, tt.from, tt.to)
			}
		})
	}
}

// A stopped process with many readers and writers delays the queue no longer than a single waiter would, even
// if it is queued behind another client's reader. All its waiters lose their places at once.
// Faults: B99.
func TestAStoppedProcessOfReadersAndWriters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		ts := newTaps()
		doomed, alive := c.open(ts.wrap), c.open(nil)
		held := c.acquire(alive, request10s)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go func() { _ = c.acquire(alive, shared("x")).Release(context.Background()) }()
		time.Sleep(100 * time.Millisecond) // lets this waiter join the queue before the next one starts
		for i := range 10 {
			r := shared("x")
			if i%2 == 1 {
				r = request10s
			}
			go func() { _, _ = doomed.Acquire(ctx, r) }()
			time.Sleep(20 * time.Millisecond)
		}
		q := &waiters{cluster: c}
		q.wait(0, alive, 0)
		synctest.Wait()
		ts.dropWakes.Store(true)
		ts.cutOff.Store(true)
		released := time.Now()
		_ = held.Release(t.Context())
		q.want(1)
		if took := q.at[0].Sub(released); took < queueTTL-beat || took > queueTTL+beat {
			t.Errorf("served after %v, want %v to %v", took, queueTTL-beat, queueTTL+beat)
		}
	})
}

// A dead holder blocks the lock for its TTL. The first waiter then gets the lock within a second.
// Faults: F64.
func TestAHolderThatDiesBlocksForItsTTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		died := time.Now()
		c.acquire(c.open(nil), contract.Request{Name: "x", TTL: 5 * time.Second, NoRenew: true})
		q := &waiters{cluster: c}
		b := c.open(nil)
		q.wait(0, b, 0)
		q.wait(1, b, 0)
		q.want(2)
		if took := q.at[0].Sub(died); took < 5*time.Second || took > 6*time.Second {
			t.Errorf("served after %v, want 5s to 6s", took)
		}
	})
}

// A holder dies before it has left the queue. It blocks the lock for its TTL.
// Faults: F64.
func TestAHolderThatDiesOnceItHasWon(t *testing.T) {
	for _, ttl := range []time.Duration{time.Second, 4 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 3)
			doomed, alive := c.open(nil), c.open(nil)
			held := c.acquire(alive, request10s)
			taken := make(chan bool)
			go func() {
				c.acquire(doomed, contract.Request{Name: "x", TTL: ttl})
				close(taken)
			}()
			time.Sleep(100 * time.Millisecond) // lets this waiter join the queue before the next one starts
			q := &waiters{cluster: c}
			q.wait(0, alive, 0)
			_ = held.Release(t.Context())
			<-taken
			kill(doomed)
			died := time.Now()
			q.want(1)
			if took, most := q.at[0].Sub(died), ttl+beat; took > most {
				t.Errorf("TTL %v: served after %v, want %v at most", ttl, took, most)
			}
		})
	}
}

// Every other waiter dies, including the first. The survivors are served immediately and in order.
// Faults: B99.
func TestHalfOfTheWaitersDie(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		alive := c.open(nil)
		held := c.acquire(alive, request10s)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var doomed []*memnode.Client
		q := &waiters{cluster: c}
		const living = 10
		for i := range living {
			b := c.open(func(_ int, n *memnode.Client) Node {
				doomed = append(doomed, n)
				return n
			})
			go func() { _, _ = b.Acquire(ctx, request10s) }()
			time.Sleep(100 * time.Millisecond) // lets this waiter join the queue before the next one starts
			q.wait(i, c.open(nil), 0)
		}
		for _, n := range doomed {
			_ = n.Close()
		}
		synctest.Wait()
		released := time.Now()
		_ = held.Release(t.Context())
		q.want(living)
		if took := q.at[living-1].Sub(released); took > 100*time.Millisecond {
			t.Errorf("all were served after %v, want at most 100ms", took)
		}
	})
}
