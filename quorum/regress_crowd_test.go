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
	"example.com/redlock/memnode"
)

// crowd has many callers come at once, each to its own name or all to one, and tells how
// long it takes until the last has an answer.
func crowd(t *testing.T, b *Backend, callers int, r backend.Request, want error) time.Duration {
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

// After an outage the callers of a process have their turns a few at a time. While nodes
// answer those before them, the others wait for no node, and ConnectWait does not run.
func TestAQueueAfterAnOutageIsNone(t *testing.T) {
	const connectWait, delay = 1500 * time.Millisecond, 40 * time.Millisecond
	own := backend.Request{TTL: 10 * time.Second}
	held := backend.Request{Name: "x", TTL: 10 * time.Second, NoWait: true}
	for _, r := range []backend.Request{own, held} {
		synctest.Test(t, func(t *testing.T) {
			s := newStreet(t, 3)
			b := s.with(&Config{ConnectWait: connectWait}, nil)
			holder := s.take(s.open(nil), backend.Request{Name: "x", TTL: 10 * time.Second})
			var want error
			if r.NoWait {
				want = backend.ErrHeld
			}
			s.delay(time.Second)
			time.AfterFunc(300*time.Millisecond, func() { s.delay(delay) })
			if took := crowd(t, b, 10_000, r, want); took < connectWait+time.Second/4 {
				t.Errorf("all were answered in %v: nobody had to wait for long", took)
			}
			_ = holder.Release(t.Context())
		})
	}
}

// Callers whom no node answers in time, because their TTL leaves it too little, give up
// after ConnectWait, though nodes answer others and the callers try a few at a time.
func TestAnOutageForSomeOnly(t *testing.T) {
	const connectWait, delay = time.Second, 100 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		b := s.with(&Config{ConnectWait: connectWait}, nil)
		s.delay(delay)
		for range 2 { // from the second time on it is known how long the nodes need
			_ = s.take(b, backend.Request{Name: "y", TTL: 10 * time.Second}).Release(t.Context())
		}
		ctx, stop := context.WithCancel(t.Context())
		var others sync.WaitGroup
		others.Go(func() {
			for ctx.Err() == nil {
				if l, err := b.Acquire(ctx, backend.Request{Name: "y", TTL: 10 * time.Second}); err == nil {
					_ = l.Release(t.Context())
				}
			}
		})
		took := crowd(t, b, 640, backend.Request{TTL: 160 * time.Millisecond, Wait: 10 * connectWait}, backend.ErrNoQuorum)
		stop()
		others.Wait()
		if took > 4*connectWait {
			t.Errorf("the last gave up after %v", took)
		}
	})
}

// Those who come in a crowd, each to a name of its own, cost nobody a lease: what keeps
// one does not wait behind thousands of calls that begin or end one.
func TestACrowdCostsNobodyALease(t *testing.T) {
	const ttl, each = time.Second, 200 * time.Microsecond
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		b := s.open(func(_ int, n *memnode.Client) Node { return slowed(n, 0, each) })
		lost := make(chan error, 1)
		l := s.take(b, backend.Request{Name: "x", TTL: ttl, Lost: func(err error) { lost <- err }})
		if took := crowd(t, b, 10_000, backend.Request{TTL: 10 * time.Second}, nil); took < 2*ttl {
			t.Errorf("the crowd was served in %v: its calls never piled up", took)
		}
		select {
		case err := <-lost:
			t.Error(err)
		default:
		}
		_ = l.Release(t.Context())
	})
}
