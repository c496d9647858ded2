package quorum

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
)

// TestOnWaitCountsReaders as the node does that knows most of them: each reader has the
// votes of a quorum only.
func TestOnWaitCountsReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		cutOff := unreachable()
		readers := []backend.Lease{s.take(s.open(nil), shared("x")), s.take(s.open(only(0, cutOff.wrap)), shared("x"))}
		time.Sleep(100 * time.Millisecond) // each has all nodes that it can reach
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		r, told := ofTenSeconds, 0
		r.OnWait = func(w backend.Wait) {
			if told++; w.Readers != 2 {
				t.Errorf("%d readers: %v", w.Readers, w.Err)
			}
		}
		if _, err := s.open(nil).Acquire(ctx, r); told == 0 || !errors.Is(err, backend.ErrHeld) {
			t.Errorf("told %d times, and then: %v", told, err)
		}
		for _, l := range readers {
			_ = l.Release(t.Context())
		}
	})
}

// TestOnWaitTellsThePosition and who is in the way.
func TestOnWaitTellsThePosition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		b := s.open(nil)
		held := s.take(b, backend.Request{Name: "x", TTL: 10 * time.Second, Owner: "me"})
		q := &waiters{s: s}
		for i := range 3 {
			q.wait(i, b, 2*time.Second)
		}
		var positions []int
		r := ofTenSeconds
		r.OnWait = func(w backend.Wait) {
			if len(positions) > 0 && positions[len(positions)-1] == w.Position {
				return
			}
			positions = append(positions, w.Position)
			if w.Position == 3 && (w.Owner != "me" || w.Remaining == 0 || !errors.Is(w.Err, backend.ErrHeld)) {
				t.Errorf("%+v", w)
			}
		}
		time.AfterFunc(2*time.Second, func() { _ = held.Release(context.Background()) })
		_ = s.take(b, r).Release(t.Context())
		if !slices.Equal(positions, []int{3, 2, 1, 0}) {
			t.Errorf("positions %v", positions)
		}
		q.want(3)
	})
}

// TestOnWaitNamesNodesInQuarantine, also while somebody holds the name.
func TestOnWaitNamesNodesInQuarantine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		held := s.take(s.open(nil), ofTenSeconds)
		var last atomic.Pointer[backend.Wait]
		r := ofTenSeconds
		r.OnWait = func(w backend.Wait) { last.Store(&w) }
		b := s.open(nil)
		var waits sync.WaitGroup
		waits.Go(func() { _ = s.take(b, r).Release(context.Background()) })
		want := func(after time.Duration, nodes ...string) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()
			if w := last.Load(); !slices.Equal(w.Quarantined, nodes) || !errors.Is(w.Err, backend.ErrHeld) {
				t.Errorf("in quarantine: %q, want %q; %v", w.Quarantined, nodes, w.Err)
			}
		}
		want(5 * time.Second)
		s.ms[1].Restart(false)
		want(5*time.Second, "n1")
		want(time.Minute)
		_ = held.Release(t.Context())
		waits.Wait()
	})
}

// TestInspectBesideAFrozenNode takes no longer than a node may be silent.
func TestInspectBesideAFrozenNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		b := s.open(nil)
		held := s.take(b, ofTenSeconds)
		q := &waiters{s: s}
		q.wait(0, b, 0)
		s.ms[1].Freeze()
		began := time.Now()
		st, err := b.Inspect(t.Context(), "x")
		if took := time.Since(began); took > client.DefaultTimeout || err != nil || !st.Held || st.Waiting != 1 || len(st.Line) != 1 {
			t.Errorf("after %v: %+v, %v", took, st, err)
		}
		s.ms[1].Thaw()
		_ = held.Release(t.Context())
		q.want(1)
	})
}

// TestAnOnWaitThatDoesNotReturn, but panics, as a server recovers from, or ends its goroutine,
// as t.FailNow does, leaves no place behind. It would win the name, and renew that for ever.
func TestAnOnWaitThatDoesNotReturn(t *testing.T) {
	for what, leave := range map[string]func(){"panics": func() { panic("callback") }, "exits": runtime.Goexit} {
		t.Run(what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStreet(t, 3)
				held := s.take(s.open(nil), ofTenSeconds)
				b := s.open(nil)
				r := ofTenSeconds
				r.OnWait = func(w backend.Wait) {
					if w.Position >= 0 {
						leave()
					}
				}
				gone := make(chan struct{})
				go func() {
					defer close(gone)
					defer func() { _ = recover() }()
					_, _ = b.Acquire(t.Context(), r)
				}()
				<-gone
				_ = held.Release(t.Context())
				released := time.Now()
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				l, err := s.open(nil).Acquire(ctx, ofTenSeconds)
				if err != nil {
					t.Fatal(err)
				}
				if took := time.Since(released); took > 100*time.Millisecond {
					t.Errorf("the next has the name after %v", took)
				}
				_ = l.Release(t.Context())
			})
		})
	}
}
