package quorum_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/quorum"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/locktest"
)

// acquire acquires the named lock, and fails the test on an error.
func acquire(t *testing.T, lk *redlock.Locker, name string, o *redlock.AcquireOptions) *redlock.Lease {
	t.Helper()
	l, err := lk.Acquire(t.Context(), name, o)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// wantEnded checks that the lease's context has ended because of cause.
func wantEnded(t *testing.T, l *redlock.Lease, cause error) {
	t.Helper()
	if got := context.Cause(l.Context()); !errors.Is(got, cause) {
		t.Errorf("the context of %s ended with %v, want %v", l.Name(), got, cause)
	}
}

// earliestExpiry returns the earliest time at which the lock expires on any node, and the number of nodes that store
// it.
func earliestExpiry(s *locktest.Service, name string) (until time.Time, nodes int) {
	for _, n := range s.Nodes {
		if _, left, ok := n.Get("redlock:{" + name + "}"); ok {
			if end := time.Now().Add(left); nodes == 0 || end.Before(until) {
				until = end
			}
			nodes++
		}
	}
	return until, nodes
}

// The nodes start counting the TTL before their replies reach the client.
func TestALeaseEndsBeforeItExpiresOnTheNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, &redlock.Options{NodeTimeout: 2 * time.Second})
		for _, n := range s.Nodes {
			n.DelayReplies(time.Second)
		}
		l := acquire(t, lk, "x", &redlock.AcquireOptions{NoRenew: true})
		if until, nodes := earliestExpiry(s, "x"); nodes != 3 || !l.Deadline().Before(until) {
			t.Errorf("acquired until %v, and %d nodes have it until %v, want 3 nodes that outlast the deadline", l.Deadline(), nodes, until)
		}
		time.Sleep(5 * time.Second)
		if err := l.Extend(t.Context()); err != nil {
			t.Fatal(err)
		}
		if until, nodes := earliestExpiry(s, "x"); nodes != 3 || !l.Deadline().Before(until) {
			t.Errorf("extended until %v, and %d nodes have it until %v, want 3 nodes that outlast the deadline", l.Deadline(), nodes, until)
		}
	})
}

// The node answers extensions at the very moment at which the leases expire. The holder must assume that
// other clients have had the locks by then. Whether it notices the answer or the expiry first depends on the
// number of leases.
func TestAnExtensionAtTheEndIsTooLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 1, &redlock.Options{NodeTimeout: 2 * time.Second})
		for n := range 20 {
			var leases []*redlock.Lease
			for i := range n + 1 {
				leases = append(leases, acquire(t, lk, fmt.Sprint(n, i), &redlock.AcquireOptions{NoRenew: true}))
			}
			until := leases[0].Deadline()
			time.Sleep(9 * time.Second)
			s.Nodes[0].Freeze()
			for _, l := range leases {
				go func() { _ = l.Extend(t.Context()) }()
			}
			time.Sleep(time.Until(until))
			s.Nodes[0].Thaw()
			synctest.Wait()
			for _, l := range leases {
				wantEnded(t, l, redlock.ErrLost)
			}
		}
	})
}

// The nodes grant the lock to a waiter whose machine is suspended before it reads the replies. By the time it
// resumes, another client holds the lock.
func TestGrantedBeforeASuspension(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		var nodes []quorum.Node
		for _, n := range s.Nodes {
			nodes = append(nodes, n.(*memnode.Node).Client())
		}
		b, err := quorum.New(nodes, &quorum.Config{Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		suspend := quorum.Suspendable(b)
		holder := acquire(t, lk, "x", nil)
		got := make(chan contract.Lease, 1)
		go func() {
			l, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second})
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
			n.Delete("redlock:{x}:trace") // the next client's clock cannot be advanced with the nodes'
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

// After Close, a lease that was not released expires at its deadline, and its holder is notified.
func TestALeaseEndsAfterItsBackendWasClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, err := quorum.New([]quorum.Node{memnode.New("a")}, nil)
		if err != nil {
			t.Fatal(err)
		}
		b.Init(t.Context(), backend.InitOptions{Force: true})
		lost := make(chan error, 1)
		l, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second, Lost: func(err error) { lost <- err }})
		if err != nil {
			t.Fatal(err)
		}
		until := l.Deadline()
		if err := b.Close(t.Context()); err != nil {
			t.Error(err)
		}
		select {
		case err := <-lost:
			if !errors.Is(err, lockerr.ErrLost) || time.Now().Before(until) {
				t.Errorf("got %v with %v left, want ErrLost no earlier than the deadline", err, time.Until(until))
			}
		case <-time.After(time.Minute):
			t.Error("the holder was not told that the lease ended")
		}
	})
}

// Handle is called while an extension is in flight to frozen nodes. The lease expires while Handle waits for that
// extension.
func TestALeaseEndsWhileHandleWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, &redlock.Options{NodeTimeout: 2 * time.Second})
		l := acquire(t, lk, "x", &redlock.AcquireOptions{NoRenew: true})
		until := l.Deadline()
		time.Sleep(9 * time.Second)
		for _, n := range s.Nodes {
			n.Freeze()
			defer n.Thaw()
		}
		go func() { _ = l.Extend(t.Context()) }()
		synctest.Wait()
		moved := make(chan error, 1)
		go func() {
			_, err := l.Handle()
			moved <- err
		}()
		done := l.Context().Done() // a later call would end the context without the engine
		time.Sleep(time.Until(until))
		synctest.Wait()
		select {
		case <-done:
		default:
			t.Error("the engine has not ended the lease at its deadline")
		}
		wantEnded(t, l, redlock.ErrLost)
		if err := <-moved; !errors.Is(err, redlock.ErrLost) {
			t.Errorf("Handle returned %v after the lease expired, want ErrLost", err)
		}
	})
}

// A quorum confirms an extension while Handle waits for a frozen node, so the lease outlives its original deadline.
func TestHandleOfALeaseThatIsBeingExtended(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, &redlock.Options{NodeTimeout: 2 * time.Second})
		l := acquire(t, lk, "x", &redlock.AcquireOptions{NoRenew: true})
		time.Sleep(9 * time.Second)
		s.Nodes[0].Freeze()
		go func() { _ = l.Extend(t.Context()) }()
		synctest.Wait()
		handle, err := l.Handle()
		if err != nil {
			t.Fatal(err)
		}
		s.Nodes[0].Thaw()
		if _, err := s.Open(t, nil).Resume(t.Context(), handle, nil); err != nil {
			t.Error(err)
		}
	})
}

// An extension is in flight. Once Handle has returned, only the next holder may extend the lease.
func TestNoExtensionFollowsAHandle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, &redlock.Options{NodeTimeout: time.Second})
		l := acquire(t, lk, "x", nil)
		time.Sleep(time.Second)
		for _, n := range s.Nodes {
			n.Delay(500 * time.Millisecond)
		}
		go func() { _ = l.Extend(t.Context()) }()
		synctest.Wait()
		if _, err := l.Handle(); err != nil {
			t.Fatal(err)
		}
		until, _ := earliestExpiry(s, "x")
		time.Sleep(5 * time.Second)
		if later, nodes := earliestExpiry(s, "x"); nodes != 3 || !later.Equal(until) {
			t.Errorf("the lease is on %d nodes and was extended by %v after Handle, want 3 nodes and no extension", nodes, later.Sub(until))
		}
	})
}
