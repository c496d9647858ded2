package quorum_test

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/locktest"
	"example.com/redlock/quorum"
)

// The nodes grant the name to a waiter whose machine is suspended before it has read that.
// When it wakes up, others have the name.
func TestGrantedBeforeASuspension(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		var nodes []quorum.Node
		for _, n := range s.Nodes {
			nodes = append(nodes, n.Client())
		}
		b, err := quorum.New(nodes, &quorum.Config{Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		suspend := quorum.Suspendable(b)
		holder := acquire(t, lk, "x", nil)
		got := make(chan backend.Lease, 1)
		go func() {
			l, err := b.Acquire(t.Context(), backend.Request{Name: "x", TTL: 10 * time.Second})
			if err != nil {
				t.Error(err)
			}
			got <- l
		}()
		time.Sleep(2500 * time.Millisecond)
		for _, n := range s.Nodes {
			n.DelayReplies(10 * time.Millisecond)
		}
		go func() { _ = holder.Release(t.Context()) }()
		time.Sleep(15 * time.Millisecond) // it was woken, and the grants are on their way
		suspend(15 * time.Second)
		for _, n := range s.Nodes {
			n.DelayReplies(0)
			n.ShiftClock(15 * time.Second)
		}
		next := acquire(t, s.Open(t, nil), "x", nil)
		time.Sleep(50 * time.Millisecond)
		if len(got) > 0 && next.Context().Err() == nil {
			t.Error("two holders")
		}
		_ = next.Release(t.Context())
		_ = (<-got).Release(t.Context())
		_ = b.Close(t.Context())
	})
}
