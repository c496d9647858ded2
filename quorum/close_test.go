package quorum

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
)

func TestCloseEndsAQueuedInspect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ms := three(t, nil)
		_ = mustTake(t, b, "x", "").Release(t.Context())
		synctest.Wait()
		for _, m := range ms {
			m.Freeze()
		}
		first := make(chan struct{})
		go func() { b.Inspect(context.Background(), "a"); close(first) }() // in flight
		synctest.Wait()
		done := make(chan struct{})
		go func() { b.Inspect(context.Background(), "b"); close(done) }() // queued
		synctest.Wait()
		ctx, cancel := context.WithCancel(context.Background())
		cancel() // or Close would wait for it
		t.Log("close:", b.Close(ctx))
		select {
		case <-done:
		case <-time.After(8 * time.Second):
			t.Error("Inspect with no deadline hangs 8 s after Close")
		}
		for _, m := range ms {
			m.Thaw()
		}
	})
}

func TestCloseOutOfTimeEndsAQueuedRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ms := three(t, nil)
		l := mustTake(t, b, "x", "")
		for _, m := range ms {
			m.Freeze()
		}
		go b.Acquire(context.Background(), backend.Request{Name: "other", TTL: 10 * time.Second}) // in flight
		synctest.Wait()
		done := make(chan error, 1)
		go func() { done <- l.Release(context.Background()) }() // queued
		synctest.Wait()
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		t.Log("close:", b.Close(ctx))
		select {
		case err := <-done:
			t.Log(err)
		case <-time.After(8 * time.Second):
			t.Error("Release hangs 8 s after Close")
		}
		for _, m := range ms {
			m.Thaw()
		}
	})
}

// A node freezes in quarantine. Close claims the time that has passed, and does not
// greet a node that does not answer.
func TestCloseDoesNotWaitForANodeInQuarantine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ms := three(t, nil)
		ms[0].Restart(false)
		_ = mustTake(t, b, "x", "").Release(t.Context())
		time.Sleep(500 * time.Millisecond)
		ms[0].Freeze()
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		begun := time.Now()
		_ = b.Close(ctx)
		if took := time.Since(begun); took > 0 {
			t.Errorf("Close took %v, and its ctx had ended", took)
		}
		ms[0].Thaw()
	})
}

// TestClosedWhileTheyWait, at any moment: each wait ends, with an error that says why,
// and leaves nothing.
// Faults: B98.
func TestClosedWhileTheyWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		s.delay(time.Millisecond)
		held := s.take(s.open(nil), ofTenSeconds)
		rnd := rand.New(rand.NewPCG(5, 6))
		for range rounds(1000) {
			b := s.open(nil)
			var wg sync.WaitGroup
			for range 3 {
				wg.Go(func() {
					if l, err := b.Acquire(context.Background(), ofTenSeconds); l != nil || !errors.Is(err, backend.ErrClosed) {
						t.Errorf("lease %v, error %v", l, err)
					}
				})
			}
			time.Sleep(time.Duration(rnd.IntN(8000)) * time.Microsecond)
			if err := b.Close(t.Context()); err != nil {
				t.Error(err)
			}
			wg.Wait()
		}
		time.Sleep(time.Second)
		for _, m := range s.ms {
			if keys := inLine(m.Keys()); len(keys) > 0 {
				t.Errorf("left behind: %q", keys)
			}
		}
		_ = held.Release(t.Context())
	})
}
