package quorum

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/protocol"
)

func shared(name string) backend.Request {
	return backend.Request{Name: name, TTL: 10 * time.Second, Mode: backend.Shared}
}

// TestB101ReadersTogetherWritersAlone, in the order in which they came.
func TestB101ReadersTogetherWritersAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		b, c := s.open(nil), s.open(nil)
		first, second := s.take(b, shared("x")), s.take(c, shared("x"))
		got := make(chan string, 10)
		leases := make(chan backend.Lease, 10)
		want := func(text string) {
			t.Helper()
			time.Sleep(100 * time.Millisecond)
			have := ""
			for len(got) > 0 {
				have += <-got
			}
			if have != text {
				t.Errorf("served %q, want %q", have, text)
			}
		}
		come := func(who string, b *Backend, r backend.Request) {
			go func() {
				l := s.take(b, r)
				got <- who
				leases <- l
			}()
			time.Sleep(100 * time.Millisecond)
		}
		come("w", b, ofTenSeconds)
		come("r", c, shared("x"))
		come("r", b, shared("x"))
		want("")
		if _, err := c.Acquire(t.Context(), backend.Request{Name: "x", TTL: time.Second, Mode: backend.Shared, NoWait: true}); !errors.Is(err, backend.ErrHeld) {
			t.Errorf("a reader that does not wait passes a writer that does: %v", err)
		}
		_ = first.Release(t.Context())
		want("")
		_ = second.Release(t.Context())
		want("w")
		_ = (<-leases).Release(t.Context())
		want("rr")
		time.Sleep(30 * time.Second) // they are renewed
		for range 2 {
			if err := (<-leases).Release(t.Context()); err != nil {
				t.Error(err)
			}
		}
		s.wantNothing(time.Second)
	})
}

// TestASharedLeaseIsResumedAsOne, and shares with those that come later.
func TestASharedLeaseIsResumedAsOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		b := s.open(nil)
		held := s.take(b, shared("x"))
		time.Sleep(200 * time.Millisecond) // it has all nodes
		handle, err := held.Handle()
		if err != nil {
			t.Fatal(err)
		}
		s.ms[0].Freeze() // which has to be joined later
		l, err := b.Resume(t.Context(), handle, backend.Request{TTL: 10 * time.Second})
		if err != nil {
			t.Fatal(err)
		}
		s.ms[0].Thaw()
		time.Sleep(30 * time.Second)
		for _, m := range s.ms {
			if value, _, _ := m.Get("redlock:{x}"); value != protocol.SharedHolder {
				t.Errorf("stored: %q", value)
			}
		}
		other := shared("x")
		other.NoWait = true
		_ = s.take(b, other).Release(t.Context())
		if err := l.Release(t.Context()); err != nil {
			t.Error(err)
		}
		s.wantNothing(time.Second)
	})
}
