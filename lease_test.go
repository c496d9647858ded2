package redlock_test

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/locktest"
)

func acquire(t *testing.T, lk *redlock.Locker, name string, o *redlock.AcquireOptions) *redlock.Lease {
	t.Helper()
	l, err := lk.Acquire(t.Context(), name, o)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func isEnded(t *testing.T, l *redlock.Lease, cause error) {
	t.Helper()
	if l.Context().Err() == nil {
		t.Fatalf("context lives, want it ended with %v", cause)
	}
	if got := context.Cause(l.Context()); !errors.Is(got, cause) {
		t.Fatalf("context ended with %v, want %v", got, cause)
	}
}

// stored counts the nodes that store the lease of name.
func stored(s *locktest.Service, name string) int {
	count := 0
	for _, n := range s.Nodes {
		if _, _, ok := n.Get("redlock:{" + name + "}"); ok {
			count++
		}
	}
	return count
}

func TestALeaseLivesAsLongAsItIsRenewedAtScale(t *testing.T) {
	for n := 1; n <= 5; n++ {
		synctest.Test(t, func(t *testing.T) {
			lk, s := locktest.New(t, n, nil)
			l := acquire(t, lk, "x", nil)
			time.Sleep(scaled(5*time.Minute, time.Hour))
			if err := l.Context().Err(); err != nil {
				t.Fatalf("%d nodes: %v", n, context.Cause(l.Context()))
			}
			if left := time.Until(l.Deadline()); left < 6*time.Second || left > 10*time.Second {
				t.Errorf("%d nodes: %v left, want about two thirds of the TTL or more", n, left)
			}
			if err := l.Release(t.Context()); err != nil {
				t.Error(err)
			}
			isEnded(t, l, redlock.ErrReleased)
			synctest.Wait()
			if got := stored(s, "x"); got != 0 {
				t.Errorf("%d nodes: %d still store the lease after Release", n, got)
			}
		})
	}
}

// Faults: B18.
func TestALeaseWonAfterWaitingIsFresh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		rival := s.Open(t, nil)
		held := acquire(t, rival, "x", &redlock.AcquireOptions{TTL: 20 * time.Second})
		time.AfterFunc(12*time.Second, func() { _ = held.Release(context.Background()) })
		// What is handed over lasts two seconds, and is being extended then.
		l := acquire(t, lk, "x", &redlock.AcquireOptions{TTL: 10 * time.Second, MinValidity: 9 * time.Second})
		if left := time.Until(l.Deadline()); left < 9*time.Second {
			t.Errorf("won after a wait longer than the TTL: %v left of 10 s", left)
		}
		time.Sleep(30 * time.Second)
		if l.Context().Err() != nil {
			t.Errorf("the first renewal failed: %v", context.Cause(l.Context()))
		}
	})
}

// Faults: B24.
func TestValidityEndsWithoutAnyAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 5, nil)
		plain := acquire(t, lk, "plain", &redlock.AcquireOptions{NoRenew: true})
		renewed := acquire(t, lk, "renewed", nil)
		start := time.Now()
		for _, n := range s.Nodes {
			n.Freeze()
		}
		for _, l := range []*redlock.Lease{plain, renewed} {
			<-l.Context().Done()
			// 10 s less 1 %, 2 ms and 250 ms.
			if took := time.Since(start); took > 9648*time.Millisecond || took < 9600*time.Millisecond {
				t.Errorf("%s ended after %v, want 9.648 s", l.Name(), took)
			}
			isEnded(t, l, redlock.ErrLost)
			if !l.Deadline().Before(time.Now().Add(time.Microsecond)) {
				t.Errorf("%s ended before its deadline %v", l.Name(), l.Deadline())
			}
		}
		for _, n := range s.Nodes {
			n.Thaw()
		}
	})
}

// Faults: B40.
func TestRenewalsAreTriedUntilTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = 100 * time.Millisecond
		var lastFailure atomic.Int64
		lk, s := locktest.New(t, 5, &redlock.Options{NodeTimeout: timeout, Observer: func(e redlock.Event) {
			if e.Kind == redlock.EventExtendFailed {
				lastFailure.Store(time.Now().UnixNano())
			}
		}})
		l := acquire(t, lk, "x", &redlock.AcquireOptions{TTL: 2 * time.Second})
		synctest.Wait()
		for _, n := range s.Nodes[:3] {
			n.Freeze()
			defer n.Thaw()
		}
		deadline := l.Deadline()
		<-l.Context().Done()
		if late := time.Since(deadline); late != 0 {
			t.Errorf("the lease ended %v after its deadline", late)
		}
		isEnded(t, l, redlock.ErrLost)
		synctest.Wait()
		// A retry starts after at most an eighth of the time that is left, and fails by its timeout.
		if left := deadline.Sub(time.Unix(0, lastFailure.Load())); left > left/8+timeout {
			t.Errorf("the last renewal failed %v before the deadline", left)
		}
	})
}

// Faults: B39.
func TestOneFailedRenewalEndsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failed atomic.Int64
		lk, s := locktest.New(t, 3, &redlock.Options{Observer: func(e redlock.Event) {
			if e.Kind == redlock.EventExtendFailed {
				failed.Add(1)
			}
		}})
		o := &redlock.AcquireOptions{TTL: 3 * time.Second}
		l := acquire(t, lk, "x", o)
		for range 20 { // outages half as long as the TTL, at every phase of the renewal
			time.Sleep(3100 * time.Millisecond)
			for _, n := range s.Nodes {
				n.Freeze()
			}
			time.Sleep(1500 * time.Millisecond)
			for _, n := range s.Nodes {
				n.Thaw()
			}
		}
		if l.Context().Err() != nil {
			t.Fatalf("lost: %v", context.Cause(l.Context()))
		}
		if failed.Load() == 0 {
			t.Error("no renewal failed: the outages missed them all")
		}
		s.Lose(t, "x") // a real loss
		again := acquire(t, lk, "x", o)
		time.Sleep(time.Minute)
		if again.Context().Err() != nil {
			t.Errorf("the next lease of the name is not renewed: %v", context.Cause(again.Context()))
		}
	})
}

func TestAHealthyLeaseHasNoTimeLimit(t *testing.T) {
	testaid.Long(t, "it simulates more than a day")
	forEachRunner(t, func(t *testing.T, run runner) {
		lk, _ := locktest.New(t, 1, &redlock.Options{TTL: time.Hour, MaxTTL: time.Hour})
		err := run(t.Context(), lk, func(ctx context.Context, _ *redlock.Lease) error {
			time.Sleep(25 * time.Hour)
			return context.Cause(ctx)
		})
		if err != nil {
			t.Errorf("after 25 hours: %v", err)
		}
	})
}

// Faults: F58, B41.
func TestMaxHoldEndsALeaseThatWasForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		rival := s.Open(t, nil)
		l := acquire(t, lk, "x", &redlock.AcquireOptions{MaxHold: 15 * time.Second})
		start := time.Now()
		<-l.Context().Done()
		if took := time.Since(start); took != 15*time.Second {
			t.Errorf("context ended after %v, want 15 s", took)
		}
		isEnded(t, l, redlock.ErrMaxHold)
		if got := stored(s, "x"); got == 0 {
			t.Error("the lease was released under a holder that may still run")
		}
		if err := l.Extend(t.Context()); !errors.Is(err, redlock.ErrMaxHold) {
			t.Errorf("Extend after MaxHold: got %v, want ErrMaxHold", err)
		}
		acquire(t, rival, "x", nil)
		if took := time.Since(start); took > 25*time.Second+time.Second {
			t.Errorf("free after %v, want MaxHold and a TTL at most", took)
		}
	})
}

// A handle acts on its own acquisition, whatever became of the name since.
// Faults: F57, B44.
func TestExtendAndReleaseActOnOneAcquisition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		first := acquire(t, lk, "x", nil)
		if err := first.Release(t.Context()); err != nil {
			t.Fatal(err)
		}
		second := acquire(t, lk, "x", &redlock.AcquireOptions{NoRenew: true})
		for range 10 {
			if err := first.Extend(t.Context()); !errors.Is(err, redlock.ErrReleased) {
				t.Errorf("Extend after Release: got %v, want ErrReleased", err)
			}
			if err := first.Release(t.Context()); err != nil {
				t.Errorf("repeated Release: %v, want the first result", err)
			}
		}
		time.Sleep(time.Second) // the third node may be asked after the others
		synctest.Wait()
		if got := stored(s, "x"); got != 3 {
			t.Errorf("%d nodes store the second lease, want 3", got)
		}
		if second.Context().Err() != nil {
			t.Error("the second lease ended")
		}
	})
}

// Faults: B45.
func TestExtendNeverTakesAgain(t *testing.T) {
	for _, stolen := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			lk, s := locktest.New(t, 3, nil)
			l := acquire(t, lk, "x", &redlock.AcquireOptions{NoRenew: true})
			for _, n := range s.Nodes {
				n.Delete("redlock:{x}")
				if stolen {
					n.Set("redlock:{x}", "0123456789abcdef0123456789abcdef:9", time.Minute)
				}
			}
			if err := l.Extend(t.Context()); !errors.Is(err, redlock.ErrLost) {
				t.Fatalf("Extend of a lease that is gone: got %v, want ErrLost", err)
			}
			isEnded(t, l, redlock.ErrLost)
			if err := l.Extend(t.Context()); !errors.Is(err, redlock.ErrLost) {
				t.Errorf("second Extend: got %v, want ErrLost", err)
			}
			if err := l.Release(t.Context()); !errors.Is(err, redlock.ErrLost) {
				t.Errorf("Release: got %v, want ErrLost", err)
			}
			synctest.Wait()
			want := 0
			if stolen {
				want = 3
			}
			if got := stored(s, "x"); got != want {
				t.Errorf("stolen %v: %d nodes store a lease, want %d", stolen, got, want)
			}
		})
	}
}

// The context that Extend is called with may have ended because another lease was lost.
func TestTheLossOfAnotherLeaseIsNotThisOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, s := locktest.New(t, 3, nil)
		lk := s.Open(t, nil)
		other, l := acquire(t, lk, "other", &redlock.AcquireOptions{NoRenew: true}), acquire(t, lk, "x", nil)
		<-other.Context().Done()
		if err := l.Extend(other.Context()); !errors.Is(err, context.Canceled) {
			t.Errorf("extended under a context that has ended: got %v, want context.Canceled", err)
		}
		if err := l.Context().Err(); err != nil {
			t.Errorf("ended: %v", context.Cause(l.Context()))
		}
		free(t, l)
		if n := stored(s, "x"); n > 0 {
			t.Errorf("%d nodes have it after the release", n)
		}
	})
}

// TestWhoeverHearsOfALossFindsTheContextEnded, however late the backend tells of it: a
// process that wakes up asks at the moment in which the timers fire.
// Faults: F51.
func TestWhoeverHearsOfALossFindsTheContextEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for name, ask := range map[string]func(*redlock.Lease) error{
			"Extend": func(l *redlock.Lease) error { return l.Extend(t.Context()) },
			"Handle": func(l *redlock.Lease) error { _, err := l.Handle(); return err },
		} {
			_, s := locktest.New(t, 3, nil)
			l := acquire(t, openSpy(t, s, &spy{late: true}), "x", &redlock.AcquireOptions{NoRenew: true})
			time.Sleep(time.Minute)
			if err := ask(l); !errors.Is(err, redlock.ErrLost) {
				t.Errorf("%s returned %v, want ErrLost", name, err)
			}
			isEnded(t, l, redlock.ErrLost)
		}
	})
}

// Faults: B46.
func TestOneHandleForTheWholeLife(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 3, nil)
		l := acquire(t, lk, "x", &redlock.AcquireOptions{NoRenew: true})
		token := l.Token()
		for range 20 {
			before := l.Deadline()
			time.Sleep(9 * time.Second)
			if err := l.Extend(t.Context()); err != nil {
				t.Fatal(err)
			}
			if moved := l.Deadline().Sub(before); moved < 8*time.Second {
				t.Errorf("the deadline moved by %v only", moved)
			}
		}
		if l.Token() != token {
			t.Errorf("token changed from %d to %d", token, l.Token())
		}
	})
}

// TestEachLeaseHasItsOwnRenewal takes leases within one renewal period of each other, in sequence and
// side by side: each has its own renewal.
// Faults: B52.
func TestEachLeaseHasItsOwnRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 3, nil)
		for range 5 {
			l := acquire(t, lk, "x", nil)
			other := acquire(t, lk, "y", nil)
			time.Sleep(time.Second)
			if err := other.Release(t.Context()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(30 * time.Second)
			if l.Context().Err() != nil {
				t.Fatalf("not renewed after its neighbour was released: %v", context.Cause(l.Context()))
			}
			if err := l.Release(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// Faults: B53.
func TestReleaseOfALostLeaseIsPrompt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		bodyErr := errors.New("the body's own error")
		start := time.Now()
		var ended time.Time
		err := lk.Do(t.Context(), "x", nil, func(ctx context.Context, l *redlock.Lease) error {
			for _, n := range s.Nodes {
				n.Freeze()
			}
			<-ctx.Done()
			if !errors.Is(context.Cause(ctx), redlock.ErrLost) {
				t.Errorf("body's context ended with %v", context.Cause(ctx))
			}
			time.Sleep(5 * time.Second) // a body that takes its time
			ended = time.Now()
			return bodyErr
		})
		if took := time.Since(ended); took > time.Millisecond {
			t.Errorf("Do returned %v after its body (after %v)", took, time.Since(start))
		}
		if !errors.Is(err, bodyErr) || !errors.Is(err, redlock.ErrLost) {
			t.Errorf("Do returned %v, want the body's error and ErrLost", err)
		}
		for _, n := range s.Nodes {
			n.Thaw()
		}
	})
}

// Faults: B54.
func TestALossInTheBackgroundIsNoPanic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		err := lk.Do(t.Context(), "x", nil, func(ctx context.Context, l *redlock.Lease) error {
			for _, n := range s.Nodes {
				n.Delete("redlock:{x}")
			}
			<-ctx.Done()
			return nil
		})
		if !errors.Is(err, redlock.ErrLost) {
			t.Errorf("Do returned %v, want ErrLost", err)
		}
	})
}

func TestDoReleasesWhenItsBodyPanics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		func() {
			defer func() {
				if recover() == nil {
					t.Error("the panic was swallowed")
				}
			}()
			_ = lk.Do(t.Context(), "x", nil, func(context.Context, *redlock.Lease) error { panic("body") })
		}()
		synctest.Wait()
		if got := stored(s, "x"); got != 0 {
			t.Errorf("%d nodes still store the lease", got)
		}
	})
}

func TestDoOfALeaseThatIsHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		l := acquire(t, lk, "x", nil)
		closed := make(chan error, 1)
		err := l.Do(t.Context(), func(ctx context.Context, _ *redlock.Lease) error {
			go func() { closed <- lk.Close(t.Context()) }()
			<-ctx.Done()
			time.Sleep(25 * time.Second)
			if stored(s, "x") != 3 {
				t.Error("Close released the lease under its body")
			}
			return io.EOF
		})
		if err != io.EOF {
			t.Errorf("Do: %v", err)
		}
		if err := <-closed; err != nil || stored(s, "x") != 0 {
			t.Errorf("Close: %v; %d nodes have the lease", err, stored(s, "x"))
		}
	})
}

func TestDoOfALeaseThatHasEndedRunsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		l := acquire(t, lk, "x", &redlock.AcquireOptions{MaxHold: time.Second})
		<-l.Context().Done()
		err := l.Do(t.Context(), func(context.Context, *redlock.Lease) error {
			t.Error("the body ran")
			return nil
		})
		synctest.Wait()
		if !errors.Is(err, redlock.ErrMaxHold) || stored(s, "x") != 0 {
			t.Errorf("Do: %v; %d nodes have the lease", err, stored(s, "x"))
		}
	})
}

// Faults: B55.
func TestALockerHasNoStateOfALease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		slow := acquire(t, lk, "x", &redlock.AcquireOptions{NoRenew: true})
		time.Sleep(11 * time.Second)
		second := acquire(t, lk, "x", nil) // through the same object
		if err := slow.Release(t.Context()); !errors.Is(err, redlock.ErrLost) {
			t.Errorf("Release of a lease that ran out: got %v, want ErrLost", err)
		}
		synctest.Wait()
		if got := stored(s, "x"); got != 3 || second.Context().Err() != nil {
			t.Errorf("%d nodes store the second lease, its context: %v", got, second.Context().Err())
		}
	})
}

// Faults: B56.
func TestTwoLeasesOfOneNameAreTwoLeases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		first := acquire(t, lk, "x", nil)
		if _, err := lk.TryAcquire(t.Context(), "x", nil); !errors.Is(err, redlock.ErrHeld) {
			t.Fatalf("the same Locker took a name twice: got %v, want ErrHeld", err)
		}
		if err := first.Release(t.Context()); err != nil {
			t.Fatal(err)
		}
		second := acquire(t, lk, "x", nil)
		if err := second.Release(t.Context()); err != nil {
			t.Errorf("second release: %v", err)
		}
		synctest.Wait()
		if got := stored(s, "x"); got != 0 {
			t.Errorf("%d nodes still store a lease", got)
		}
	})
}

func TestHandleMovesALease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 5, nil)
		other := s.Open(t, nil)
		l := acquire(t, lk, "name with\x00any\xffbytes", nil)
		handle, err := l.Handle()
		if err != nil {
			t.Fatal(err)
		}
		isEnded(t, l, redlock.ErrReleased)
		if err := l.Release(t.Context()); err != nil {
			t.Errorf("Release after Handle: %v", err)
		}
		resumed, err := other.Resume(t.Context(), handle, nil)
		if err != nil {
			t.Fatal(err)
		}
		if resumed.Token() <= l.Token() || resumed.Name() != l.Name() {
			t.Errorf("resumed %q with token %d after %d", resumed.Name(), resumed.Token(), l.Token())
		}
		for range 2 {
			if _, err := lk.Resume(t.Context(), handle, nil); !errors.Is(err, redlock.ErrLost) {
				t.Errorf("second Resume: %v, want ErrLost", err)
			}
		}
		time.Sleep(time.Minute)
		if resumed.Context().Err() != nil {
			t.Errorf("resumed lease: %v", context.Cause(resumed.Context()))
		}
		if err := resumed.Release(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestBreak(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 5, nil)
		operator := s.Open(t, nil)
		l := acquire(t, lk, "x", nil)
		start := time.Now()
		if err := operator.Break(t.Context(), "x", nil); err != nil {
			t.Fatal(err)
		}
		if _, err := operator.TryAcquire(t.Context(), "x", nil); !errors.Is(err, redlock.ErrHeld) {
			t.Errorf("a broken lease keeps its name until its deadline: got %v, want ErrHeld", err)
		}
		<-l.Context().Done()
		isEnded(t, l, redlock.ErrLost)
		if took := time.Since(start); took > 4*time.Second {
			t.Errorf("the holder was told after %v, want by its next renewal", took)
		}
		acquire(t, operator, "x", nil)
		if took := time.Since(start); took < 9*time.Second || took > 11*time.Second {
			t.Errorf("free after %v, want its deadline", took)
		}
	})
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 5, nil)
		operator := s.Open(t, nil)
		l := acquire(t, lk, "x", nil)
		if err := operator.Break(t.Context(), "x", &redlock.BreakOptions{Now: true}); err != nil {
			t.Fatal(err)
		}
		next, err := operator.TryAcquire(t.Context(), "x", nil)
		if err != nil || next.Token() <= l.Token() {
			t.Errorf("broken now: %v", err)
		}
		<-l.Context().Done()
	})
}

// Users of redsync and redislock may defer the release before they check the error.
func TestReleaseAfterAFailedAcquireIsAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 1, nil)
		acquire(t, lk, "busy", nil)
		lease, _ := lk.TryAcquire(t.Context(), "busy", nil)
		set, _ := lk.AcquireAll(t.Context(), []string{"busy"}, &redlock.AcquireOptions{Wait: redlock.NoWait})
		for _, err := range []error{lease.Release(t.Context()), set.Release(t.Context())} {
			if !errors.Is(err, redlock.ErrBadOption) || redlock.MayBeHeld(err) {
				t.Errorf("got error %v, want ErrBadOption", err)
			}
		}
	})
}
