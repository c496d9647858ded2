package quorum_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/locktest"
)

// Two nodes refuse, so the round is lost before the third node grants.
func TestALateGrantIsUndone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, &redlock.Options{NodeTimeout: time.Second})
		late := s.Nodes[2]
		late.Down(true)
		holder := acquire(t, s.Open(t, nil), "x", &redlock.AcquireOptions{NoRenew: true})
		late.Down(false)
		late.Delay(100 * time.Millisecond)
		if _, err := lk.TryAcquire(t.Context(), "x", nil); !errors.Is(err, redlock.ErrHeld) {
			t.Fatalf("got %v, want ErrHeld", err)
		}
		time.Sleep(time.Second)
		if _, nodes := earliestExpiry(s, "x"); nodes != 2 {
			t.Errorf("%d nodes have the key, want only the holder's 2", nodes)
		}
		_ = holder.Release(t.Context())
	})
}

// Two nodes hang, and then their connections break, so the unanswered releases are retried. A release from an
// earlier try must not remove the lease that has been acquired by then.
func TestNoReleaseOfAnEarlierTryHitsTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		_ = acquire(t, lk, "x", nil).Release(t.Context())
		time.Sleep(time.Second)
		for hang := 100 * time.Millisecond; hang < 400*time.Millisecond; hang += 10 * time.Millisecond {
			for _, n := range s.Nodes[1:] {
				n.Freeze()
			}
			time.AfterFunc(hang, func() {
				for _, n := range s.Nodes[1:] {
					n.Down(true)
					n.Thaw()
					n.Down(false)
				}
			})
			l := acquire(t, lk, "x", &redlock.AcquireOptions{MaxAttempts: 1000})
			time.Sleep(time.Second)
			if _, nodes := earliestExpiry(s, "x"); nodes < 2 {
				t.Errorf("after a hang of %v, %d nodes have the lease, want at least 2", hang, nodes)
			}
			_ = l.Release(t.Context())
			time.Sleep(3 * time.Second)
		}
	})
}

// A release is queued for a node that is down. The node recovers, answers a hello, and then hangs with only that
// release in flight. The next caller that needs its vote must wait no longer than a node timeout.
func TestAQueuedReleaseDoesNotHideAHungNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		hangs := s.Nodes[2]
		l := acquire(t, lk, "x", nil)
		time.Sleep(100 * time.Millisecond)
		hangs.Down(true)
		synctest.Wait()
		_ = l.Release(t.Context())
		time.Sleep(290 * time.Millisecond)
		hangs.DelayReplies(250 * time.Millisecond) // a slower hello would be repeated
		hangs.Down(false)
		time.Sleep(245 * time.Millisecond) // the hello is on its way back
		hangs.Freeze()
		defer hangs.Thaw()
		s.Nodes[1].Down(true)
		time.Sleep(260 * time.Millisecond)
		begun := time.Now()
		_, err := lk.TryAcquire(t.Context(), "y", &redlock.AcquireOptions{MaxAttempts: 1})
		const nodeTimeout = 250 * time.Millisecond // the timeout of a client that knows that no quorum is voting
		if took := time.Since(begun); !errors.Is(err, redlock.ErrNoQuorum) || took > nodeTimeout {
			t.Errorf("got %v after %v, want ErrNoQuorum within %v", err, took, nodeTimeout)
		}
	})
}

// A wait ends while a node is unreachable, so its place stays there and delays other clients. A place that was
// removed blocks no client.
func TestMayBeHeldReportsARemainingPlaceInTheQueue(t *testing.T) {
	for how, c := range map[string]struct {
		cut  func(*memnode.Node)
		want bool
	}{
		"reached":   {func(*memnode.Node) {}, false},
		"down":      {func(n *memnode.Node) { n.Down(true) }, true},
		"hangs":     {(*memnode.Node).Freeze, true},
		"not heard": {func(n *memnode.Node) { n.DropReplies(true) }, true},
	} {
		t.Run(how, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lk, s := locktest.New(t, 3, nil)
				acquire(t, lk, "x", nil)
				waiter := s.Open(t, nil)
				ctx, cancel := context.WithCancel(t.Context())
				time.AfterFunc(2500*time.Millisecond, func() {
					c.cut(s.Nodes[2].(*memnode.Node))
					cancel()
				})
				begun := time.Now()
				_, err := waiter.Acquire(ctx, "x", nil)
				if may := redlock.MayBeHeld(err); may != c.want || !errors.Is(err, redlock.ErrHeld) {
					t.Errorf("may be held: %v, want %v: %v", may, c.want, err)
				}
				if late := time.Since(begun) - 2500*time.Millisecond; late > 250*time.Millisecond {
					t.Errorf("returned %v after it was cancelled, want at most 250ms", late)
				}
				time.Sleep(2 * time.Second)
				s.Nodes[2].Down(false)
				s.Nodes[2].DropReplies(false)
				s.Nodes[2].Thaw()
			})
		})
	}
}
