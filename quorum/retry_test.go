package quorum

import (
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/memnode"
)

// The holder releases between the frame and its undo, so no node names it.
func TestARefusalByAHolderThatIsGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		b := s.open(nil)
		s.take(b, backend.Request{Name: "y", TTL: 10 * time.Second})
		s.holdFor(s.open(nil), time.Millisecond)
		synctest.Wait()
		s.delay(2 * time.Millisecond)
		if _, err := b.Acquire(t.Context(), backend.Request{Name: "x", TTL: time.Second, MaxAttempts: 1}); !errors.Is(err, backend.ErrHeld) {
			t.Errorf("%v, want ErrHeld", err)
		}
	})
}

func TestThePlaceOfADeadProcessCostsNoAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		b, dead := s.open(nil), s.open(nil)
		s.take(b, backend.Request{Name: "x", TTL: time.Second / 2, NoRenew: true})
		go func() { _, _ = dead.Acquire(t.Context(), backend.Request{Name: "x", TTL: time.Second}) }()
		synctest.Wait()
		kill(dead)
		time.Sleep(time.Second)
		s.take(b, backend.Request{Name: "x", TTL: time.Second, MaxAttempts: 1})
	})
}

// One node refuses, and on two the frame stores its key and then fails. Each undo wakes the caller.
func TestFailingFramesOfAWaiterDoNotSpin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, ts := newStreet(t, 5), newTaps()
		b := s.with(&Config{ConnectWait: time.Second}, only(0, ts.wrap))
		s.holdFor(s.open(nil), 200*time.Millisecond)
		s.delay(time.Millisecond)
		time.AfterFunc(100*time.Millisecond, func() {
			s.ms[0].Set("redlock:{x}", "other", time.Minute)
			s.ms[3].Set("redlock:counters", "x", 0)
			s.ms[4].Set("redlock:counters", "x", 0)
		})
		_, err := b.Acquire(t.Context(), backend.Request{Name: "x", TTL: 10 * time.Second, Wait: 3 * time.Second})
		if rounds := ts.count(protocol.Acquire); rounds > 100 || !errors.Is(err, backend.ErrHeld) {
			t.Errorf("after %d rounds: %v", rounds, err)
		}
	})
}

func TestALeaseDoesNotWaitForOldNews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		s.holdFor(s.open(nil), time.Second)
		began := time.Now()
		s.take(s.open(nil), backend.Request{
			Name: "x", TTL: 10 * time.Second, MaxAttempts: 100, OnWait: func(backend.Wait) { time.Sleep(time.Second / 2) },
		})
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("took %v, want the hold, a pause and one OnWait at most", took)
		}
	})
}

// Greetings that fail, and other calls, do not put off the timeout of a call.
func TestTimeoutsDoNotSlide(t *testing.T) {
	const timeout = time.Second / 2
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		b := s.with(&Config{NodeTimeout: timeout}, nil)
		s.ms[2].Down(true)
		var wg sync.WaitGroup
		for range 300 {
			wg.Go(func() {
				began := time.Now()
				if _, err := b.Inspect(t.Context(), "x"); err != nil || time.Since(began) > timeout {
					t.Errorf("after %v: %v", time.Since(began), err)
				}
			})
			time.Sleep(6100 * time.Microsecond)
		}
		wg.Wait()
	})
}

func TestAForbiddenUndoIsNotRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var undos atomic.Int64
		b := newStreet(t, 1).open(func(_ int, n *memnode.Client) Node {
			return n.On(memnode.Send, func(r memnode.Request) {
				if carries(r, protocol.Release) {
					undos.Add(1)
				}
				r.Ask(func(reply any, err error) {
					reply.(*protocol.Reply).Answers[0] = protocol.Answer{Code: protocol.Failed, Denied: true, Err: "NOPERM"}
					r.Answer(reply, err)
				})
			})
		})
		_, err := b.Acquire(t.Context(), backend.Request{Name: "x", TTL: 10 * time.Second})
		if time.Sleep(time.Minute); undos.Load() != 1 || !errors.Is(err, backend.ErrNotPermitted) {
			t.Errorf("%d undos after %v", undos.Load(), err)
		}
	})
}

// TestEachIsNearestToAnotherNode: of three clients each gets the vote of its
// own node first, and none a second one, whenever they try at the same instant.
// Time in a bubble is exact: nothing but their pauses can part them.
// Faults: B71.
func TestEachIsNearestToAnotherNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ms := []*memnode.Node{memnode.New("a"), memnode.New("b"), memnode.New("c")}
		var clients []*Backend
		for near := range ms {
			var way []Node
			for i, m := range ms {
				d := 10 * time.Millisecond
				if i == near {
					d = time.Millisecond
				}
				way = append(way, slowed(m.Client(), d, 0))
			}
			b, err := New(way, &Config{NodeTimeout: 100 * time.Millisecond, Logger: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}
			clients = append(clients, b)
		}
		clients[0].Init(t.Context(), backend.InitOptions{})
		began := time.Now()
		var served sync.WaitGroup
		for _, b := range clients {
			served.Go(func() {
				l, err := b.Acquire(t.Context(), backend.Request{Name: "x", TTL: 10 * time.Second, Wait: time.Minute})
				if err != nil {
					t.Error(err)
					return
				}
				_ = l.Release(t.Context())
			})
		}
		served.Wait()
		if took := time.Since(began); took > 10*time.Second {
			t.Errorf("the last of three was served after %v", took)
		}
		for _, b := range clients {
			_ = b.Close(t.Context())
		}
	})
}

func TestAWaitShorterThanARoundTripIsNoOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		s.delay(10 * time.Millisecond)
		short := backend.Request{Name: "x", TTL: 10 * time.Second, Wait: time.Millisecond}
		s.take(s.open(nil), short)
		b := s.open(nil)
		for _, company := range []string{"alone", "behind a waiter of its process"} {
			for short.Wait = time.Millisecond; short.Wait < 60*time.Millisecond; short.Wait += 3 * time.Millisecond {
				if _, err := b.Acquire(t.Context(), short); !errors.Is(err, backend.ErrHeld) {
					t.Errorf("%s, wait %v: %v", company, short.Wait, err)
				}
			}
			go func() { _, _ = b.Acquire(t.Context(), ofTenSeconds) }()
			time.Sleep(time.Second)
		}
	})
}

// Each rival is nearer to one node, and all wait for a frozen one.
func TestOneOfRivalsWithShortWaitsWins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		s.ms[2].Freeze()
		defer s.ms[2].Thaw()
		results := make(chan error)
		for far := range 2 {
			b := s.open(only(far, func(_ int, c *memnode.Client) Node { return slowed(c, 5*time.Millisecond, 0) }))
			go func() {
				_, err := b.Acquire(t.Context(), backend.Request{Name: "x", TTL: 10 * time.Second, Wait: time.Millisecond})
				results <- err
			}()
		}
		if first, second := <-results, <-results; (first == nil) == (second == nil) {
			t.Errorf("%v; and %v", first, second)
		}
	})
}

// Nobody has the name in these cases, so a job must not be skipped as if it ran elsewhere.
func TestOneStrayKeyHidesNoOutage(t *testing.T) {
	for name, fault := range map[string]func(*street){
		"late grants": func(s *street) { s.delay(30 * time.Millisecond) },
		"a key without an end, and a node down": func(s *street) {
			s.ms[0].Set(keyOfX, "stray", 0)
			s.ms[1].Down(true)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newStreet(t, 3)
			s.ms[0].Set(keyOfX, "stray", time.Hour)
			fault(s)
			begun := time.Now()
			_, err := s.open(nil).Acquire(t.Context(), backend.Request{
				Name: "x", TTL: 10 * time.Second, MinValidity: 9640 * time.Millisecond, Wait: time.Minute,
			})
			if took := time.Since(begun); !errors.Is(err, backend.ErrNoQuorum) || took > 11*time.Second {
				t.Errorf("%s: after %v: %v", name, took, err)
			}
		})
	}
}

func TestTheTimeoutFollowsAFarNodeThatIsNeeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		s.ms[1].Delay(400 * time.Millisecond)
		s.ms[2].Down(true)
		s.take(s.open(nil), ofTenSeconds)
	})
}
