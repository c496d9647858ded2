package quorum

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// OnWait reports the largest count of any node, because each reader may be on only a quorum.
func TestOnWaitCountsReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		cutOff := unreachable()
		readers := []contract.Lease{c.acquire(c.open(nil), shared("x")), c.acquire(c.open(only(0, cutOff.wrap)), shared("x"))}
		time.Sleep(100 * time.Millisecond) // each lease spreads to all nodes that its reader can reach
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		r, told := request10s, 0
		r.OnWait = func(w backend.Wait) {
			if told++; w.Readers != 2 {
				t.Errorf("OnWait reported %d readers (%v), want 2", w.Readers, w.Err)
			}
		}
		if _, err := c.open(nil).Acquire(ctx, r); told == 0 || !errors.Is(err, lockerr.ErrHeld) {
			t.Errorf("got %d OnWait calls and %v, want at least one call and ErrHeld", told, err)
		}
		for _, l := range readers {
			_ = l.Release(t.Context())
		}
	})
}

// OnWait also reports who holds the lock.
func TestOnWaitReportsThePosition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b := c.open(nil)
		held := c.acquire(b, contract.Request{Name: "x", TTL: 10 * time.Second, Owner: "me"})
		q := &waiters{cluster: c}
		for i := range 3 {
			q.wait(i, b, 2*time.Second)
		}
		var positions []int
		r := request10s
		r.OnWait = func(w backend.Wait) {
			if len(positions) > 0 && positions[len(positions)-1] == w.Position {
				return
			}
			positions = append(positions, w.Position)
			if w.Position == 3 && (w.Owner != "me" || w.Remaining == 0 || !errors.Is(w.Err, lockerr.ErrHeld)) {
				t.Errorf("OnWait got %+v, want the owner, the remaining time and ErrHeld", w)
			}
		}
		time.AfterFunc(2*time.Second, func() { _ = held.Release(context.Background()) })
		_ = c.acquire(b, r).Release(t.Context())
		if !slices.Equal(positions, []int{3, 2, 1, 0}) {
			t.Errorf("positions %v, want [3 2 1 0]", positions)
		}
		q.want(3)
	})
}

// OnWait lists the nodes in quarantine even while another client holds the lock.
func TestOnWaitNamesNodesInQuarantine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		held := c.acquire(c.open(nil), request10s)
		var last atomic.Pointer[backend.Wait]
		r := request10s
		r.OnWait = func(w backend.Wait) { last.Store(&w) }
		b := c.open(nil)
		var waits sync.WaitGroup
		waits.Go(func() { _ = c.acquire(b, r).Release(context.Background()) })
		want := func(after time.Duration, nodes ...string) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()
			if w := last.Load(); !slices.Equal(w.Quarantined, nodes) || !errors.Is(w.Err, lockerr.ErrHeld) {
				t.Errorf("in quarantine: %q, want %q; %v", w.Quarantined, nodes, w.Err)
			}
		}
		want(5 * time.Second)
		c.nodes[1].Restart(false)
		want(5*time.Second, "n1")
		want(time.Minute)
		_ = held.Release(t.Context())
		waits.Wait()
	})
}

// A frozen node delays Inspect by at most one node timeout.
func TestInspectBesideAFrozenNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b := c.open(nil)
		held := c.acquire(b, request10s)
		q := &waiters{cluster: c}
		q.wait(0, b, 0)
		c.nodes[1].Freeze()
		began := time.Now()
		st, err := b.Inspect(t.Context(), "x")
		if took := time.Since(began); took > client.DefaultTimeout || err != nil || !st.Held || st.Waiting != 1 || len(st.Line) != 1 {
			t.Errorf("Inspect took %v and returned %+v, %v, want a held lock with one waiter within %v", took, st, err, client.DefaultTimeout)
		}
		c.nodes[1].Thaw()
		_ = held.Release(t.Context())
		q.want(1)
	})
}

// OnWait panics and the caller recovers, or it ends its goroutine as t.FailNow does. No place may stay in the
// queue, because it would win the lock and renew it forever.
func TestAnOnWaitThatDoesNotReturn(t *testing.T) {
	for what, leave := range map[string]func(){"panics": func() { panic("callback") }, "exits": runtime.Goexit} {
		t.Run(what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newMemCluster(t, 3)
				held := c.acquire(c.open(nil), request10s)
				b := c.open(nil)
				r := request10s
				r.OnWait = func(w backend.Wait) {
					if w.Position >= 0 {
						leave()
					}
				}
				gone := make(chan struct{})
				go func() {
					defer close(gone)
					defer func() { _ = recover() }()
					_, _ = b.Acquire(t.Context(), r)
				}()
				<-gone
				_ = held.Release(t.Context())
				released := time.Now()
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				l, err := c.open(nil).Acquire(ctx, request10s)
				if err != nil {
					t.Fatal(err)
				}
				if took := time.Since(released); took > 100*time.Millisecond {
					t.Errorf("the next caller acquired the lock after %v, want at most 100ms", took)
				}
				_ = l.Release(t.Context())
			})
		})
	}
}
