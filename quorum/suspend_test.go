package quorum

import (
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/monotime"
	"example.com/redlock/memnode"
)

// TestF50ASuspendedMachineLosesItsLeases: the process and its timers stand still
// for an hour, the nodes do not. Afterwards no call says that the lease is held,
// and its end is told within a second.
func TestF50ASuspendedMachineLosesItsLeases(t *testing.T) {
	for _, slept := range []time.Duration{5 * time.Second, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			var asleep atomic.Int64
			b, err := New([]Node{memnode.New("a"), memnode.New("b"), memnode.New("c")},
				&Config{Logger: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}
			b.Init(t.Context(), backend.InitOptions{})
			b.clock = monotime.NewAsleep(func() time.Duration { return time.Duration(asleep.Load()) })
			lost := make(chan error, 2)
			request := backend.Request{
				Name: "x", TTL: 10 * time.Second, NoRenew: true, Lost: func(err error) { lost <- err },
			}
			l, err := b.Acquire(t.Context(), request)
			if err != nil {
				t.Fatal(err)
			}
			asleep.Add(int64(slept))
			wantLost := slept > 10*time.Second
			if err := l.Extend(t.Context()); errors.Is(err, backend.ErrLost) != wantLost {
				t.Errorf("asleep for %v: Extend says %v", slept, err)
			}
			// Another one is not asked anything.
			request.Name = "y"
			other, err := b.Acquire(t.Context(), request)
			if err != nil {
				t.Fatal(err)
			}
			asleep.Add(int64(time.Hour))
			time.Sleep(watchEvery + time.Millisecond)
			if left := time.Until(other.Deadline()); left > 0 {
				t.Errorf("a second after waking, %v are left", left)
			}
			if len(lost) != 2 {
				t.Fatalf("the ends of %d of 2 leases were told", len(lost))
			}
			for range 2 {
				if err := <-lost; !strings.Contains(err.Error(), "lease lost: not renewed in time (the process was stopped for ") {
					t.Errorf("the end of a lease was told as %v", err)
				}
			}
			if err := b.Close(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
}

// The process is stopped between reading the time and setting the timer. The end of a lease is
// told in time all the same.
func TestStoppedBeforeTheTimerIsSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 1)
		b := s.open(nil)
		lost := make(chan time.Time, 1)
		l := s.take(b, backend.Request{Name: "x", TTL: time.Second, NoRenew: true, Lost: func(error) { lost <- time.Now() }})
		until := l.Deadline()
		time.Sleep(100 * time.Millisecond) // nothing else is due any more
		b.catchUp(b.lock())
		b.timer.Stop()
		time.Sleep(500 * time.Millisecond)
		b.unlock()
		if late := (<-lost).Sub(until); late > 0 {
			t.Errorf("told %v after the end", late)
		}
	})
}
