package quorum

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
)

// faultOfClock is what err says of a node's clock, empty if nothing.
func faultOfClock(err error) backend.ClockReason {
	var c *backend.ClockError
	if !errors.As(err, &c) {
		return ""
	}
	return c.Reason
}

// A node that does not vote for its clock says so in a word: to who has watched the clock,
// what it did, and to all, once the node is in quarantine, that it was the clock.
func TestReasonsOfClocks(t *testing.T) {
	for jump, reason := range map[time.Duration]backend.ClockReason{time.Minute: backend.ClockAhead, -time.Minute: backend.ClockBehind} {
		synctest.Test(t, func(t *testing.T) {
			events := &eventLog{}
			b, ms := three(t, &Config{Observer: events.observe})
			_ = mustTake(t, b, "x", "").Release(t.Context())
			ms[2].Down(true)
			_, _ = b.Inspect(t.Context(), "x") // it is known to be down
			events.take()
			ms[1].ShiftClock(jump)
			r := backend.Request{Name: "x", TTL: time.Second, MaxAttempts: 1}
			for _, want := range []backend.ClockReason{reason, backend.ClockMoved} {
				_, err := b.Acquire(t.Context(), r)
				var q *backend.QuorumError
				if !errors.As(err, &q) || !errors.Is(err, backend.ErrQuarantined) {
					t.Fatalf("%v: %v", jump, err)
				}
				if v := q.Votes[1]; faultOfClock(v.Err) != want || !errors.Is(v.Err, backend.ErrQuarantined) {
					t.Errorf("%v: vote %v, want one that is %s", jump, v, want)
				}
				synctest.Wait() // until the node has been put in quarantine
			}
			if s := b.Nodes(t.Context())[1]; faultOfClock(s.Err) != backend.ClockMoved {
				t.Errorf("%v: %+v", jump, s)
			}
			told := 0
			for _, e := range events.take() {
				if e.Kind == backend.EventClockMoved && e.Node == "b" && faultOfClock(e.Err) == reason {
					told++
				}
			}
			if told != 1 {
				t.Errorf("%v: said %d times to be %s", jump, told, reason)
			}
			_ = b.Close(t.Context())
		})
	}
}

// A movement too small for what the nodes have recorded of their clocks, but not for who has
// watched this one: the node votes for others, and not for us, which Nodes says.
func TestAClockThatOnlyWeHaveSeenMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ms := three(t, nil)
		_ = mustTake(t, b, "x", "").Release(t.Context())
		time.Sleep(9 * time.Second) // 1 % more is allowed to one clock, and 2 % to two
		ms[1].ShiftClock(390 * time.Millisecond)
		_ = mustTake(t, b, "x", "").Release(t.Context())
		if s := b.Nodes(t.Context())[1]; s.Standing != standingQuarantined || s.Left <= 0 || faultOfClock(s.Err) != backend.ClockAhead {
			t.Errorf("%+v", s)
		}
		late, err := New([]Node{ms[0].Client(), ms[1].Client(), ms[2].Client()}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if !votes(t, late, 1) {
			t.Error("the node votes for nobody")
		}
		_ = late.Close(t.Context())
		_ = b.Close(t.Context())
	})
}

// The clock returns before the survey has ended. The lease has ended on its node all the same.
func TestALeapThatIsTakenBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		b := s.open(nil)
		s.ms[2].Down(true)
		var lost atomic.Bool
		s.take(b, backend.Request{Name: "x", TTL: 10 * time.Second, Lost: func(error) { lost.Store(true) }})
		synctest.Wait()
		s.ms[2].Down(false)
		time.Sleep(time.Second)
		s.take(b, backend.Request{Name: "y", TTL: 10 * time.Second})
		synctest.Wait()
		s.ms[0].Delay(2 * time.Millisecond)
		s.ms[0].ShiftClock(time.Minute)
		time.AfterFunc(3*time.Millisecond, func() { s.ms[0].ShiftClock(-time.Minute) })
		s.take(b, backend.Request{Name: "z", TTL: 10 * time.Second})
		if time.Sleep(time.Second); !lost.Load() {
			t.Error("the lease lives on one node of three")
		}
	})
}

// After a small step of the clocks a frame is granted less than a third of its TTL.
func TestAShortGrantIsRenewedInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		b := s.open(nil)
		s.take(b, backend.Request{Name: "y", TTL: 10 * time.Second})
		synctest.Wait()
		for _, n := range s.ms {
			n.ShiftClock(200 * time.Millisecond)
		}
		l := s.take(b, backend.Request{Name: "x", TTL: 300 * time.Millisecond, MinValidity: 50 * time.Millisecond})
		time.Sleep(time.Second)
		if err := l.Release(t.Context()); err != nil {
			t.Error(err)
		}
	})
}
