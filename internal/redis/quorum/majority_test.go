package quorum_test

import (
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/quorum"
	"example.com/redlock/locktest"
)

func TestHalfOfTheNodesAreNoQuorum(t *testing.T) {
	for n := 1; n <= 6; n++ {
		synctest.Test(t, func(t *testing.T) {
			lk, s := locktest.New(t, n, nil)
			for _, down := range s.Nodes[n/2:] {
				down.Down(true)
			}
			l, err := lk.TryAcquire(t.Context(), "x", &redlock.AcquireOptions{MaxAttempts: 1})
			if l != nil || !errors.Is(err, redlock.ErrNoQuorum) {
				t.Errorf("%d of %d nodes: got %v, want ErrNoQuorum", n/2, n, err)
			}
			s.Nodes[n/2].Down(false)
			if err := acquire(t, lk, "x", nil).Release(t.Context()); err != nil {
				t.Errorf("%d of %d nodes: %v", n/2+1, n, err)
			}
		})
	}
}

// In-memory nodes with the same name share a run_id, like two databases on one server. Both would grant the lock.
func TestAServerUnderTwoAddressesHasOneVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, down := memnode.New("a"), memnode.New("c")
		b, err := quorum.New([]quorum.Node{server.Client(), memnode.New("a").Client().Named("b"), down}, &quorum.Config{Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		b.Init(t.Context(), backend.InitOptions{Force: true})
		down.Down(true)
		lk, err := hidden.NewLocker(b, nil)
		if err != nil {
			t.Fatal(err)
		}
		if l, err := lk.TryAcquire(t.Context(), "x", &redlock.AcquireOptions{MaxAttempts: 1}); err == nil {
			t.Errorf("held with one server of three, until %v", l.Deadline())
		}
		_ = lk.Close(t.Context())
	})
}

// The release also goes to a node that granted the lease, but whose reply was lost.
func TestALeaseIsReleasedOnEveryNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		for i, n := range s.Nodes {
			_ = acquire(t, lk, "first", nil).Release(t.Context())
			time.Sleep(time.Second) // every node is known, and has nothing in flight
			n.DropReplies(true)
			l := acquire(t, lk, fmt.Sprint(i), nil)
			time.Sleep(time.Second)
			n.DropReplies(false)
			if err := l.Release(t.Context()); err != nil {
				t.Error(err)
			}
			synctest.Wait()
			if _, nodes := earliestExpiry(s, l.Name()); nodes > 0 {
				t.Errorf("%d nodes still have a lease that %s granted without an answer", nodes, n.Name())
			}
		}
	})
}
