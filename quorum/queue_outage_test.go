package quorum

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/memnode"
)

// TestAWaiterOnAMinorityWithdraws, and keeps nobody from the name.
// Faults: F62.
func TestAWaiterOnAMinorityWithdraws(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 5)
		ts := newTaps()
		b := s.open(func(i int, c *memnode.Client) Node {
			if i < 3 {
				return ts.wrap(i, c)
			}
			return c
		})
		other := s.open(nil)
		held := s.take(other, ofTenSeconds)
		time.Sleep(100 * time.Millisecond) // it has all nodes
		q := &waiters{s: s}
		go func() { _, _ = b.Acquire(t.Context(), ofTenSeconds) }()
		time.Sleep(100 * time.Millisecond)
		ts.cutOff.Store(true)
		for _, m := range s.ms[:3] {
			m.CutListeners()
		}
		q.wait(1, other, 0)
		released := time.Now()
		_ = held.Release(t.Context())
		q.want(1)
		if took := q.at[0].Sub(released); took > time.Second {
			t.Errorf("served after %v", took)
		}
		time.Sleep(3 * time.Second)
		if waits, _ := left(b); waits {
			t.Error("still in the queue")
		}
		s.wantNothing(10 * time.Second)
	})
}

// TestAWaiterOnAMinorityWhileOthersAreDownAtScale, so that those behind it need every node
// that is left, costs what a stopped process does, however many callers wait in its process.
// Faults: F62.
func TestAWaiterOnAMinorityWhileOthersAreDownAtScale(t *testing.T) {
	for phase := time.Duration(0); phase < beat; phase += scaled(beat/5, beat/20) {
		synctest.Test(t, func(t *testing.T) {
			s := newStreet(t, 5)
			s.delay(time.Millisecond)
			ts := newTaps()
			minority := s.open(func(i int, c *memnode.Client) Node {
				if i == 0 {
					return c
				}
				return ts.wrap(i, c)
			})
			others := s.open(nil)
			held := s.take(others, ofTenSeconds)
			time.Sleep(100 * time.Millisecond) // it has all nodes
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			for range 10 {
				go func() { _, _ = minority.Acquire(ctx, ofTenSeconds) }()
			}
			time.Sleep(200 * time.Millisecond)
			q := &waiters{s: s}
			for i := range 3 {
				q.wait(i, others, 0)
			}
			time.Sleep(phase)
			ts.cutOff.Store(true)
			ts.dropWakes.Store(true)
			s.ms[3].Freeze()
			s.ms[4].Freeze()
			released := time.Now()
			_ = held.Release(t.Context())
			q.wg.Wait()
			bound := queueTTL + beat
			if waited := q.longest(released, 0); waited > bound {
				t.Errorf("waited for %v, bound %v", waited, bound)
			}
			s.ms[3].Thaw()
			s.ms[4].Thaw()
		})
	}
}

// Callers come back to the queue after an outage. The next outage is a new one for all of them.
func TestAnOutageThatAQueueOutlasted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		ts := newTaps()
		b, rival := s.open(ts.wrap), s.open(nil)
		held := s.take(rival, ofTenSeconds)
		start := time.Now()
		at := func(d time.Duration) { time.Sleep(d - time.Since(start)) }
		q := &waiters{s: s}
		q.wait(0, b, 0)
		at(1500 * time.Millisecond)
		ts.cutOff.Store(true)
		// The first withdraws at 4 s, and tries until 6 s. Those that come meanwhile wait
		// for two seconds, so that it finds somebody in the queue then.
		at(3900 * time.Millisecond)
		q.wait(0, b, 0)
		at(5000 * time.Millisecond)
		q.wait(0, b, 0)
		at(6500 * time.Millisecond)
		ts.cutOff.Store(false)
		at(time.Minute)
		ts.cutOff.Store(true)
		at(time.Minute + 5*time.Second)
		ts.cutOff.Store(false)
		at(time.Minute + 10*time.Second)
		_ = held.Release(t.Context())
		q.want(3)
	})
}

// A node whose clock moved during a wait gets no frame.
func TestANodeLosesItsVoteWhileCallersWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		b := s.open(nil)
		held := s.take(s.open(nil), ofTenSeconds)
		q := &waiters{s: s}
		q.wait(0, b, 20*time.Second)
		s.ms[0].ShiftClock(2 * time.Second)
		time.Sleep(client.HelloInterval + betweenBeats) // a greeting shows it
		_ = held.Release(t.Context())
		time.Sleep(100 * time.Millisecond)
		if _, _, has := s.ms[0].Get("redlock:{x}"); has || q.served() != 1 {
			t.Errorf("served %d, and the node whose clock moved has the name: %v", q.served(), has)
		}
		q.want(1)
	})
}

// The data of a node goes back during a wait. The next frame shows it.
// Faults: F15.
func TestANodeGoesBackWhileCallersWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		b := s.open(nil)
		held := s.take(s.open(nil), ofTenSeconds)
		putBack := s.ms[0].Snapshot()
		time.Sleep(time.Millisecond) // the next number is higher
		q := &waiters{s: s}
		q.wait(0, b, 20*time.Second)
		putBack()
		_ = held.Release(t.Context())
		time.Sleep(100 * time.Millisecond)
		if q.served() != 1 || votes(t, b, 0) || !votes(t, b, 1) {
			t.Errorf("served %d, the node votes: %v", q.served(), votes(t, b, 0))
		}
		q.want(1)
	})
}

// The queue answers, and every frame fails. That is an outage, too.
func TestFramesFailWhileCallersWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		began := time.Now()
		b := s.open(func(_ int, n *memnode.Client) Node {
			return watched(n, func(op protocol.Op) error {
				if op.Kind == protocol.Acquire && time.Since(began) >= betweenBeats {
					return errReset
				}
				return nil
			})
		})
		s.holdFor(s.open(nil), betweenBeats)
		r := ofTenSeconds
		r.Wait = time.Minute
		_, err := b.Acquire(t.Context(), r)
		if took := time.Since(began); !errors.Is(err, backend.ErrNoQuorum) || took > betweenBeats+b.cfg.ConnectWait+2*beat {
			t.Errorf("after %v: %v", took, err)
		}
		s.wantNothing(time.Second)
	})
}

// TestFlushedUnderWaitersAtScale: all nodes lose their data while many wait. Nobody
// spins, and everybody is served once the nodes vote again.
// Faults: B98.
func TestFlushedUnderWaitersAtScale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		s.delay(time.Millisecond)
		b, ts := s.tapped()
		held := s.take(b, ofTenSeconds)
		callers := scaled(25, 100)
		var wg sync.WaitGroup
		served := 0
		for range callers {
			wg.Go(func() {
				l := s.take(b, ofTenSeconds)
				served++ // one at a time: it is held
				_ = l.Release(t.Context())
			})
		}
		time.Sleep(2 * time.Second)
		for _, m := range s.ms {
			m.Wipe()
		}
		flushed := time.Now()
		_ = held.Release(t.Context())
		wg.Wait()
		took := time.Since(flushed)
		// 45.3 s of quarantine, and as long again as is left of the last pause.
		if served != callers || took > time.Minute {
			t.Errorf("%d of %d were served within %v", served, callers, took)
		}
		if asked := ts.count(protocol.Enter) + ts.count(protocol.Acquire); asked > 3*callers*100 {
			t.Errorf("asked %d times", asked)
		}
		s.wantNothing(10 * time.Second)
	})
}
