package quorum

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// Releases that are queued for a node that is down are sent only a few times each.
func TestReleasesPileUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ts := newTaps()
		ms := []*memnode.Node{memnode.New("a"), memnode.New("b"), memnode.New("c")}
		b, err := New([]Node{ms[0].Client(), ms[1].Client(), ts.wrap(2, ms[2].Client())}, nil)
		if err != nil {
			t.Fatal(err)
		}
		const n = 100
		var ls []contract.Lease
		for i := range n {
			l, err := b.Acquire(t.Context(), contract.Request{Name: fmt.Sprint(i), TTL: 10 * time.Second, NoRenew: true})
			if err != nil {
				t.Fatal(err)
			}
			ls = append(ls, l)
		}
		ms[2].Down(true)
		for _, l := range ls {
			if err := l.Release(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(1900 * time.Millisecond)
		ms[2].Down(false)
		time.Sleep(3 * time.Second)
		if sent := ts.count(protocol.Release); sent > 3*n {
			t.Errorf("sent %d releases for %d leases, want at most %d", sent, n, 3*n)
		}
		_ = b.Close(t.Context())
	})
}

// Release waits for its retries, so it succeeds even if the first two requests to each node fail.
// Faults: B80.
func TestAReleaseSucceedsWhenRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var nodes []Node
		for _, name := range []string{"a", "b", "c"} {
			refusing := memnode.New(name).Client()
			for range 2 {
				refusing = refusing.On(memnode.Send, atFirst(protocol.Release, refuse(errCutOff)))
			}
			nodes = append(nodes, refusing)
		}
		b, err := New(nodes, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer b.Close(t.Context())
		b.Init(t.Context(), backend.InitOptions{Force: true})
		l, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second})
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		err = l.Release(t.Context())
		if took := time.Since(began); err != nil || took != 150*time.Millisecond {
			t.Errorf("Release took %v and returned %v, want success after 150ms", took, err)
		}
	})
}

// If the nodes deny a call, Acquire returns ErrNotPermitted.
func TestDeniedCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		deny := func(protocol.Op) error { return &protocol.CallError{Denied: true, Err: errors.New("NOPERM nope")} }
		ms := []*memnode.Node{memnode.New("a"), memnode.New("b"), memnode.New("c")}
		b, err := New([]Node{interceptOps(ms[0].Client(), deny), interceptOps(ms[1].Client(), deny), interceptOps(ms[2].Client(), deny)}, nil)
		if err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		_, err = b.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second})
		if !errors.Is(err, lockerr.ErrNotPermitted) {
			t.Errorf("after %v: got %v, want ErrNotPermitted", time.Since(start), err)
		}
		_ = b.Close(t.Context())
	})
}

// A cancelled caller gets context.Canceled, even if the backend is closed right afterwards.
func TestCanceledAndClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, _ := newThreeNodeBackend(t, nil)
		other := b
		if _, err := other.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second}); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		res := make(chan error, 1)
		go func() { _, err := b.Acquire(ctx, contract.Request{Name: "x", TTL: 10 * time.Second}); res <- err }()
		time.Sleep(time.Second)
		cancel()
		b.beginClose(lockerr.ErrClosed)
		err := <-res
		if !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want context.Canceled", err)
		}
		b.cancel()
	})
}

// A connection breaks, and the node executes an acquire request from it only after the undo. If the delay is short,
// a second undo removes the key. Otherwise the key expires one TTL after the request was sent.
// Faults: F33, F35.
func TestAnAcquireThatArrivesAfterItsUndo(t *testing.T) {
	const ttl = 10 * time.Second
	for late, gone := range map[time.Duration]time.Duration{300 * time.Millisecond: time.Second, 3 * time.Second: ttl, 2 * ttl: 2 * ttl} {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 1)
			b := c.open(func(_ int, n *memnode.Client) Node {
				return n.On(memnode.Send, func(r memnode.Request) {
					if !carries(r, protocol.Acquire) {
						r.Pass()
						return
					}
					r.Answer(nil, errReset)
					time.AfterFunc(late, r.Pass)
				})
			})
			if _, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: ttl, MaxAttempts: 1}); !errors.Is(err, lockerr.ErrNoQuorum) {
				t.Fatalf("got %v, want ErrNoQuorum", err)
			}
			time.Sleep(gone + time.Millisecond)
			if value, left, ok := c.nodes[0].Get("redlock:{x}"); ok {
				t.Errorf("request delayed by %v: the key has %q for another %v, want no key", late, value, left)
			}
		})
	}
}

func TestMayBeHeldEndsWithTheTTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ms := newThreeNodeBackend(t, nil)
		other, _ := New([]Node{ms[0].Client(), ms[1].Client(), ms[2].Client()}, &Config{Logger: slog.New(slog.DiscardHandler)})
		if _, err := other.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second}); err != nil {
			t.Fatal(err)
		}
		// Warm up, so that b has contacted all nodes.
		b.Acquire(t.Context(), contract.Request{Name: "x", TTL: time.Second, NoWait: true})
		time.AfterFunc(500*time.Millisecond, func() { ms[2].DropReplies(true) })
		_, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: time.Second, Wait: time.Minute + time.Second/3})
		if contract.MayBeHeld(err) {
			t.Errorf("MayBeHeld(%v) = true, want false long after the TTL", err)
		}
		ms[2].DropReplies(false)
		_ = b.Close(t.Context())
		_ = other.Close(t.Context())
	})
}
