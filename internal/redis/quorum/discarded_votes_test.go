package quorum_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/locktest"
)

// A node extends a lease while its clock is behind, so the extension is lost once the clock is corrected. The
// node's answer arrives after the holder has stopped waiting for it, and must not count.
func TestALateAnswerOfANodeWithAWrongClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		wrong, down := s.Nodes[1], s.Nodes[2]
		down.Down(true)
		l := acquire(t, lk, "x", &redlock.AcquireOptions{NoRenew: true})
		until := l.Deadline()
		time.Sleep(8 * time.Second)
		wrong.ShiftClock(-10 * time.Second)
		wrong.Delay(300 * time.Millisecond)
		if err := l.Extend(t.Context()); !errors.Is(err, redlock.ErrNoQuorum) {
			t.Errorf("Extend with one usable node of three returned %v, want ErrNoQuorum", err)
		}
		time.Sleep(time.Second)
		if l.Deadline().After(until) {
			t.Errorf("the late answer moved the deadline by %v, want no change", l.Deadline().Sub(until))
		}
		wrong.ShiftClock(10 * time.Second)
		wrong.Delay(0)
		down.Down(false)
		acquire(t, s.Open(t, nil), "x", nil)
		if l.Context().Err() == nil {
			t.Errorf("two holders for %v", time.Until(l.Deadline()))
		}
	})
}

// Two calls are in flight to a node whose data was rolled back. The first reply reveals that, and the second
// grants a lock that another client holds.
func TestAGrantAfterADetectedRollbackIsIgnored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, &redlock.Options{NodeTimeout: 200 * time.Millisecond})
		back, down := s.Nodes[1], s.Nodes[2]
		restore := back.Snapshot()
		_ = acquire(t, lk, "y", nil).Release(t.Context())
		down.Down(true)
		l := acquire(t, s.Open(t, nil), "x", nil)
		down.Down(false)
		back.Delay(20 * time.Millisecond)
		held := acquire(t, lk, "y", nil)
		time.Sleep(time.Second) // lets every node answer; the client then pipelines its calls to the slow node
		_ = held.Release(t.Context())
		time.Sleep(time.Second)
		restore()
		go func() { _, _ = lk.TryAcquire(t.Context(), "y", &redlock.AcquireOptions{MaxAttempts: 1}) }()
		time.Sleep(5 * time.Millisecond)
		if _, err := lk.TryAcquire(t.Context(), "x", &redlock.AcquireOptions{MaxAttempts: 1}); err == nil && l.Context().Err() == nil {
			t.Error("two holders")
		}
		time.Sleep(time.Second)
	})
}

// A node grants the lease, and then its clock jumps ahead so that the lease expires there. Another call notices the
// jump before the second node has granted, so the two grants must not count as a quorum.
func TestAClockThatJumpsDuringARound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		_ = acquire(t, lk, "y", nil).Release(t.Context())
		s.Nodes[2].Down(true)
		s.Nodes[1].Delay(30 * time.Millisecond)
		time.AfterFunc(5*time.Millisecond, func() {
			s.Nodes[0].ShiftClock(time.Minute)
			_, _ = lk.Inspect(t.Context(), "y")
		})
		l, err := lk.TryAcquire(t.Context(), "x", &redlock.AcquireOptions{MaxAttempts: 1})
		if !errors.Is(err, redlock.ErrQuarantined) {
			t.Errorf("TryAcquire returned %v, %v, want ErrQuarantined", l, err)
		}
	})
}

// A node's clock jumps ahead, so that a lease expires there and the node wakes a waiter. The wake is the
// first message that the waiter gets from the node after the jump.
func TestWokenByANodeWhoseClockJumped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		jumping, other := s.Nodes[0], s.Nodes[2]
		other.Down(true)
		holder := acquire(t, lk, "x", &redlock.AcquireOptions{TTL: 4 * time.Second, NoRenew: true})
		jumping.Delete("redlock:{x}:trace") // or the trace alone would stop the waiter
		other.Down(false)
		// Another client's leftover key has expired by the time of the jump.
		other.Set("redlock:{x}", "0123456789abcdef0123456789abcdef:9", 3100*time.Millisecond)
		got := make(chan *redlock.Lease, 2)
		wait := func(ctx context.Context) {
			lk := s.Open(t, nil)
			go func() {
				if l, err := lk.Acquire(ctx, "x", nil); err == nil {
					got <- l
				}
			}()
		}
		wait(t.Context())
		time.Sleep(500 * time.Millisecond)
		ctx, cancel := context.WithCancel(t.Context())
		wait(ctx)
		time.Sleep(2700 * time.Millisecond)
		jumping.ShiftClock(time.Second) // so little that the waiter still counts as alive
		cancel()                        // makes the nodes wake the next waiter
		time.Sleep(10 * time.Millisecond)
		if len(got) > 0 && holder.Context().Err() == nil {
			t.Error("two holders")
		}
	})
}
