package quorum_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/locktest"
	"example.com/redlock/memnode"
)

// Two nodes refuse, which decides it, and the third grants later.
func TestALateGrantIsUndone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, &redlock.Options{NodeTimeout: time.Second})
		late := s.Nodes[2]
		late.Down(true)
		holder := acquire(t, s.Open(t, nil), "x", &redlock.AcquireOptions{NoRenew: true})
		late.Down(false)
		late.Delay(100 * time.Millisecond)
		if _, err := lk.TryAcquire(t.Context(), "x", nil); !errors.Is(err, redlock.ErrHeld) {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if _, nodes := earliestExpiry(s, "x"); nodes != 2 {
			t.Errorf("%d nodes have the lease of the two that granted it", nodes)
		}
		_ = holder.Release(t.Context())
	})
}

// Two nodes hang, and then their connections break with releases unanswered, which are
// repeated. Nothing of an earlier try may hit the lease that is won by then.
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
				t.Errorf("they hung for %v: %d nodes have the lease", hang, nodes)
			}
			_ = l.Release(t.Context())
			time.Sleep(3 * time.Second)
		}
	})
}

// A release is kept for a node that is down. The node comes back, answers a hello, and hangs with
// nothing but that release: whoever needs its vote next waits for a node timeout only.
func TestANodeThatHangsWithAReleaseThatWasKept(t *testing.T) {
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
		const nodeTimeout = 250 * time.Millisecond // of a client that knows that no quorum votes
		if took := time.Since(begun); !errors.Is(err, redlock.ErrNoQuorum) || took > nodeTimeout {
			t.Errorf("%v after %v", err, took)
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
					c.cut(s.Nodes[2])
					cancel()
				})
				begun := time.Now()
				_, err := waiter.Acquire(ctx, "x", nil)
				if may := redlock.MayBeHeld(err); may != c.want || !errors.Is(err, redlock.ErrHeld) {
					t.Errorf("may be held: %v, want %v: %v", may, c.want, err)
				}
				if late := time.Since(begun) - 2500*time.Millisecond; late > 250*time.Millisecond {
					t.Errorf("returned %v after it was cancelled", late)
				}
				time.Sleep(2 * time.Second)
				s.Nodes[2].Down(false)
				s.Nodes[2].DropReplies(false)
				s.Nodes[2].Thaw()
			})
		})
	}
}
