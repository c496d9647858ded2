package quorum_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/redis/quorum"
	"example.com/redlock/locktest"
)

// Two leases each vanish from one node, which is logged. The answers for a third lease follow theirs in the
// same calls.
func TestABlockedLoggerDoesNotEndOtherLeases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		free := make(chan struct{})
		lk, s := locktest.New(t, 3, &redlock.Options{Logger: quorum.StuckLog(free), NodeTimeout: time.Second})
		first := acquire(t, lk, "first", nil)
		gone, alsoGone, l := acquire(t, lk, "gone", nil), acquire(t, lk, "also gone", nil), acquire(t, lk, "x", nil)
		time.Sleep(time.Second)
		s.Nodes[0].Delete("redlock:{gone}")
		s.Nodes[1].Delete("redlock:{also gone}")
		for _, n := range s.Nodes {
			n.Freeze()
		}
		for _, l := range []*redlock.Lease{first, gone, alsoGone, l} { // all but the first share a call
			go func() { _ = l.Extend(t.Context()) }()
			synctest.Wait()
		}
		for _, n := range s.Nodes {
			n.Thaw()
		}
		time.Sleep(time.Minute)
		if err := l.Context().Err(); err != nil {
			t.Errorf("lost: %v", context.Cause(l.Context()))
		}
		close(free)
	})
}

// OnWait panics while the caller waits in the queue, and the caller recovers: the attempt must not continue
// and win.
func TestAnOnWaitThatPanicsLeavesNoLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		other, s := locktest.New(t, 3, nil)
		held := acquire(t, other, "x", nil)
		func() {
			defer func() { _ = recover() }()
			_, _ = s.Open(t, nil).Acquire(t.Context(), "x", &redlock.AcquireOptions{OnWait: func(redlock.Wait) { panic("callback") }})
		}()
		if err := held.Release(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if _, err := other.TryAcquire(t.Context(), "x", nil); err != nil {
			t.Errorf("TryAcquire a minute after the panic returned %v, want a lease", err)
		}
	})
}

// An Observer panics when it is told of the lease, and the caller recovers. The caller never got the lease, so
// the lock must be released.
func TestAnObserverThatPanicsLeavesNoLease(t *testing.T) {
	for how, take := range map[string]func(t *testing.T, lk, other *redlock.Locker){
		"acquired": func(t *testing.T, lk, _ *redlock.Locker) { acquire(t, lk, "x", nil) },
		"waited for": func(t *testing.T, lk, other *redlock.Locker) {
			held := acquire(t, other, "x", nil)
			time.AfterFunc(time.Second, func() { _ = held.Release(context.Background()) })
			acquire(t, lk, "x", nil)
		},
		"resumed": func(t *testing.T, lk, other *redlock.Locker) {
			handle, err := acquire(t, other, "x", nil).Handle()
			if err != nil {
				t.Fatal(err)
			}
			_, _ = lk.Resume(t.Context(), handle, nil)
		},
	} {
		t.Run(how, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				other, s := locktest.New(t, 3, nil)
				lk := s.Open(t, &redlock.Options{Observer: func(e redlock.Event) {
					if e.Kind == redlock.EventAcquired {
						panic("observer")
					}
				}})
				func() {
					defer func() {
						if recover() == nil {
							t.Error("the panic was swallowed")
						}
					}()
					take(t, lk, other)
				}()
				time.Sleep(time.Minute)
				if _, err := other.TryAcquire(t.Context(), "x", nil); err != nil {
					t.Errorf("TryAcquire a minute after the panic returned %v, want a lease", err)
				}
			})
		})
	}
}
