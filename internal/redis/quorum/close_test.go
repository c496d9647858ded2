package quorum

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

func TestATimedOutCloseFailsQueuedRequests(t *testing.T) {
	for what, ask := range map[string]func(*Backend, contract.Lease){
		"Inspect": func(b *Backend, _ contract.Lease) { _, _ = b.Inspect(context.Background(), "x") },
		"Release": func(_ *Backend, l contract.Lease) { _ = l.Release(context.Background()) },
	} {
		synctest.Test(t, func(t *testing.T) {
			b, ms := newThreeNodeBackend(t, nil)
			l := mustAcquire(t, b, "x", "")
			for _, m := range ms {
				m.Freeze()
				defer m.Thaw()
			}
			go b.Acquire(context.Background(), contract.Request{Name: "other", TTL: 10 * time.Second}) // in flight
			synctest.Wait()
			done := make(chan struct{})
			go func() { ask(b, l); close(done) }()
			synctest.Wait()
			ctx, cancel := context.WithCancel(t.Context())
			cancel() // otherwise Close would wait for the request in flight
			_ = b.Close(ctx)
			select {
			case <-done:
			case <-time.After(8 * time.Second):
				t.Errorf("%s hangs 8 s after Close", what)
			}
		})
	}
}

// A node freezes in quarantine. Close reports the time that has passed, and does not
// send a hello to a node that does not answer.
func TestCloseDoesNotWaitForANodeInQuarantine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ms := newThreeNodeBackend(t, nil)
		ms[0].Restart(false)
		_ = mustAcquire(t, b, "x", "").Release(t.Context())
		time.Sleep(500 * time.Millisecond)
		ms[0].Freeze()
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		begun := time.Now()
		_ = b.Close(ctx)
		if took := time.Since(begun); took > 0 {
			t.Errorf("Close took %v with a cancelled context, want it to return immediately", took)
		}
		ms[0].Thaw()
	})
}

// Whenever Close is called, each wait ends with an error that says why, and leaves nothing behind.
// Faults: B98.
func TestCloseEndsEveryWaitAtScale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		c.delay(time.Millisecond)
		held := c.acquire(c.open(nil), request10s)
		rnd := rand.New(rand.NewPCG(5, 6))
		for range scaled(100, 1000) {
			b := c.open(nil)
			var wg sync.WaitGroup
			for range 3 {
				wg.Go(func() {
					if l, err := b.Acquire(context.Background(), request10s); l != nil || !errors.Is(err, lockerr.ErrClosed) {
						t.Errorf("Acquire returned %v, %v, want no lease and ErrClosed", l, err)
					}
				})
			}
			time.Sleep(time.Duration(rnd.IntN(8000)) * time.Microsecond)
			if err := b.Close(t.Context()); err != nil {
				t.Error(err)
			}
			wg.Wait()
		}
		time.Sleep(time.Second)
		for _, m := range c.nodes {
			if keys := queueKeys(m.Keys()); len(keys) > 0 {
				t.Errorf("left behind: %q", keys)
			}
		}
		_ = held.Release(t.Context())
	})
}

// Faults: F92.
func TestCloseReleasesAnUndeliveredLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		c.holdFor(c.open(nil), time.Second)
		b, r := c.open(nil), request10s
		r.OnWait = func(backend.Wait) {
			time.Sleep(2 * time.Second) // the lease is won meanwhile
			_ = b.Close(t.Context())
		}
		if _, err := b.Acquire(t.Context(), r); !errors.Is(err, lockerr.ErrClosed) {
			t.Errorf("got %v, want ErrClosed", err)
		}
		c.wantNoKeys(0)
	})
}

// The caller is kept in OnWait, so that the hand-over is complete before it notices EndWaits.
func TestALockThatIsHandedOverAfterEndWaitsIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, _ := newThreeNodeBackend(t, nil)
		defer b.Close(t.Context())
		holder := mustAcquire(t, b, "x", "")
		handOver := sync.OnceFunc(func() {
			synctest.Wait()
			b.EndWaits()
			if err := holder.Release(t.Context()); err != nil {
				t.Error(err)
			}
			time.Sleep(100 * time.Millisecond)
		})
		_, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second, OnWait: func(w backend.Wait) {
			if w.Position == 0 {
				handOver()
			}
		}})
		if !errors.Is(err, lockerr.ErrClosed) {
			t.Errorf("got error %v, want ErrClosed", err)
		}
		synctest.Wait()
		if s, err := b.Inspect(t.Context(), "x"); err != nil || s.Held {
			t.Errorf("got %+v (%v), want a free lock", s, err)
		}
	})
}
