package quorum

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/protocol"
	"example.com/redlock/memnode"
)

// Releases pile up for a node that is down.
func TestReleasesPileUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ts := newTaps()
		ms := []*memnode.Node{memnode.New("a"), memnode.New("b"), memnode.New("c")}
		b, err := New([]Node{ms[0].Client(), ms[1].Client(), tap{ms[2].Client(), ts}}, nil)
		if err != nil {
			t.Fatal(err)
		}
		const n = 100
		var ls []backend.Lease
		for i := range n {
			l, err := b.Acquire(t.Context(), backend.Request{Name: fmt.Sprint(i), TTL: 10 * time.Second, NoRenew: true})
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
			t.Errorf("sent %d releases for %d leases", sent, n)
		}
		_ = b.Close(t.Context())
	})
}

// A denied call is not ErrNotPermitted.
func TestDeniedCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		deny := func(protocol.Op) error { return &protocol.CallError{Denied: true, Err: errors.New("NOPERM nope")} }
		ms := []*memnode.Node{memnode.New("a"), memnode.New("b"), memnode.New("c")}
		b, err := New([]Node{watched(ms[0].Client(), deny), watched(ms[1].Client(), deny), watched(ms[2].Client(), deny)}, nil)
		if err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		_, err = b.Acquire(t.Context(), backend.Request{Name: "x", TTL: 10 * time.Second})
		if !errors.Is(err, backend.ErrNotPermitted) {
			t.Errorf("after %v: %v", time.Since(start), err)
		}
		_ = b.Close(t.Context())
	})
}

// A caller's Canceled is lost when the backend is closed.
func TestCanceledAndClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, _ := three(t, nil)
		other := b
		if _, err := other.Acquire(t.Context(), backend.Request{Name: "x", TTL: 10 * time.Second}); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		res := make(chan error, 1)
		go func() { _, err := b.Acquire(ctx, backend.Request{Name: "x", TTL: 10 * time.Second}); res <- err }()
		time.Sleep(time.Second)
		cancel()
		b.close(backend.ErrClosed)
		err := <-res
		if !errors.Is(err, context.Canceled) {
			t.Errorf("%v", err)
		}
		b.cancel()
	})
}
