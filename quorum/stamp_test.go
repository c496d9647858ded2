package quorum

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/memnode"
)

// job is a client that lives for one try. Its wall clock is off by so much.
func (s *street) job(c Config, off time.Duration, wrap func(int, *memnode.Client) Node) (won bool) {
	b := s.with(&c, wrap)
	b.wall = func() time.Time { return time.Now().Add(off) }
	defer b.Close(context.Background())
	l, err := b.Acquire(s.t.Context(), backend.Request{Name: "x", TTL: 10 * time.Second, Wait: 100 * time.Millisecond})
	if err == nil {
		_ = l.Release(s.t.Context())
	}
	return err == nil
}

// left is for how long a new client is told that node 0 does not vote.
func (s *street) left() time.Duration { return s.open(nil).Nodes(s.t.Context())[0].Left }

// Faults: F93.
func TestAQuarantinePassesWhileNobodyWatches(t *testing.T) {
	for _, n := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			s := newStreet(t, n)
			s.ms[0].Restart(true)
			s.job(Config{}, 0, nil)
			time.Sleep(30 * time.Second)
			// That is 45.3 s less 30 s, and 1 % and 250 ms on top.
			if left := s.left(); left < 15700*time.Millisecond || left > 15900*time.Millisecond {
				t.Errorf("%d nodes: %v are left after 30 s", n, left)
			}
			s.job(Config{}, 0, nil)
			if votes(t, s.open(nil), 0) {
				t.Errorf("%d nodes: the node votes after 30 s", n)
			}
			time.Sleep(17 * time.Second)
			if !s.job(Config{}, 0, nil) || !votes(t, s.open(nil), 0) {
				t.Errorf("%d nodes: the node does not vote after 47 s", n)
			}
			if stamp, _, ok := s.ms[0].Get("redlock:stamp"); ok {
				t.Errorf("the stamp %q is left behind", stamp)
			}
		})
	}
}

func TestNoWaitIsAnnouncedThatHasPassed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 1)
		s.delay(10 * time.Millisecond)
		s.ms[0].Restart(true)
		s.job(Config{}, 0, nil)
		time.Sleep(time.Hour)
		r := ofTenSeconds
		r.OnWait = func(w backend.Wait) {
			if w.Remaining > 0 {
				t.Errorf("%v to go: %v", w.Remaining, w.Err)
			}
		}
		s.take(s.open(nil), r)
	})
}

// The greeting that records the clock has seen the quarantine, and its answer comes after the lift.
func TestAJobDoesNotMissItsOwnLift(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 1)
		s.ms[0].Restart(true)
		s.job(Config{}, 0, nil)
		time.Sleep(time.Hour)
		records := func(r memnode.Request) bool { return r.Body.(protocol.Hello).Record != "" }
		b, began := s.open(func(_ int, c *memnode.Client) Node {
			return c.On(memnode.Hello, when(records, delayReply(20*time.Millisecond))).On(memnode.Watch, delayRequest(time.Millisecond))
		}), time.Now()
		s.take(b, ofTenSeconds)
		if took := time.Since(began); took > 300*time.Millisecond {
			t.Errorf("the lock took %v", took)
		}
	})
}

// Faults: F94.
func TestClocksDoNotEndAQuarantineEarly(t *testing.T) {
	for name, tt := range map[string]struct {
		nodes, leap int
		client      time.Duration
	}{
		"the only node":            {1, 1, 0},
		"the client":               {1, 0, time.Hour},
		"all nodes":                {3, 3, 0},
		"the client and the node":  {3, 1, time.Hour},
		"all but one of the nodes": {3, 2, time.Hour},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newStreet(t, tt.nodes)
			s.ms[0].Restart(true)
			s.job(Config{}, 0, nil)
			for _, m := range s.ms[:tt.leap] {
				m.ShiftClock(time.Hour)
			}
			s.job(Config{}, tt.client, nil)
			if left := s.left(); left < 44*time.Second {
				t.Errorf("%s leapt: %v are left", name, left)
			}
		})
	}
}

func TestAStampOfOtherProcessesIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		s.ms[0].Restart(true)
		s.ms[2].Down(true)
		s.job(Config{}, 0, nil)
		s.ms[2].Down(false)
		s.ms[1].Down(true)
		time.Sleep(time.Minute)
		s.job(Config{}, 0, nil) // it reads only one of the stamped nodes
		if left := s.left(); left < 44*time.Second {
			t.Errorf("%v are left by the clock of one node", left)
		}
		time.Sleep(time.Minute)
		if !s.job(Config{}, 0, nil) && !votes(t, s.open(nil), 0) {
			t.Error("the node does not vote a minute after the second stamp")
		}
	})
}

func TestCounterOnlyGainsNoCreditFromClocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		s.ms[0].Restart(true)
		s.job(Config{}, 0, nil)
		time.Sleep(time.Hour)
		s.job(Config{CounterOnly: true}, 0, nil)
		if left := s.with(&Config{CounterOnly: true}, nil).Nodes(t.Context())[0].Left; left < 44*time.Second {
			t.Errorf("%v are left", left)
		}
	})
}

// The job wins on the other nodes at once, and one of five never answers.
func TestAShortLivedClientStampsAndLifts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 5)
		s.delay(20 * time.Millisecond)
		s.ms[0].Restart(true)
		s.ms[4].Freeze()
		for range 2 {
			s.job(Config{}, 0, nil)
			time.Sleep(time.Minute)
		}
		if !votes(t, s.open(nil), 0) {
			t.Error("the node does not vote after two jobs")
		}
	})
}
