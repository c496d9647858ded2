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
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// The holder releases between the frame and its undo, so no node names it.
func TestARefusalByAHolderThatIsGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b := c.open(nil)
		c.acquire(b, contract.Request{Name: "y", TTL: 10 * time.Second})
		c.holdFor(c.open(nil), time.Millisecond)
		synctest.Wait()
		c.delay(2 * time.Millisecond)
		if _, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: time.Second, MaxAttempts: 1}); !errors.Is(err, lockerr.ErrHeld) {
			t.Errorf("got %v, want ErrHeld", err)
		}
	})
}

func TestThePlaceOfADeadProcessCostsNoAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b, dead := c.open(nil), c.open(nil)
		c.acquire(b, contract.Request{Name: "x", TTL: time.Second / 2, NoRenew: true})
		go func() { _, _ = dead.Acquire(t.Context(), contract.Request{Name: "x", TTL: time.Second}) }()
		synctest.Wait()
		kill(dead)
		time.Sleep(time.Second)
		c.acquire(b, contract.Request{Name: "x", TTL: time.Second, MaxAttempts: 1})
	})
}

// One node refuses, and on two others the acquire request stores its key and then fails. Each undo wakes the caller.
func TestFailingFramesOfAWaiterDoNotSpin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ts := newMemCluster(t, 5), newTaps()
		b := c.openWith(&Config{ConnectWait: time.Second}, only(0, ts.wrap))
		c.holdFor(c.open(nil), 200*time.Millisecond)
		c.delay(time.Millisecond)
		time.AfterFunc(100*time.Millisecond, func() {
			c.nodes[0].Set("redlock:{x}", "other", time.Minute)
			c.nodes[3].Set("redlock:counters", "x", 0)
			c.nodes[4].Set("redlock:counters", "x", 0)
		})
		_, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second, Wait: 3 * time.Second})
		if rounds := ts.count(protocol.Acquire); rounds > 100 || !errors.Is(err, lockerr.ErrHeld) {
			t.Errorf("after %d rounds: got %v, want ErrHeld after at most 100", rounds, err)
		}
	})
}

func TestALeaseDoesNotWaitForQueuedOnWaitCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		c.holdFor(c.open(nil), time.Second)
		began := time.Now()
		c.acquire(c.open(nil), contract.Request{
			Name: "x", TTL: 10 * time.Second, MaxAttempts: 100, OnWait: func(backend.Wait) { time.Sleep(time.Second / 2) },
		})
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("took %v, want the hold, a back-off and one OnWait at most", took)
		}
	})
}

// Neither failing hellos nor other calls postpone the timeout of a call.
func TestTimeoutsDoNotSlide(t *testing.T) {
	const timeout = time.Second / 2
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b := c.openWith(&Config{NodeTimeout: timeout}, nil)
		c.nodes[2].Down(true)
		var wg sync.WaitGroup
		for range 300 {
			wg.Go(func() {
				began := time.Now()
				if _, err := b.Inspect(t.Context(), "x"); err != nil || time.Since(began) > timeout {
					t.Errorf("Inspect took %v and returned %v, want success within %v", time.Since(began), err, timeout)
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
		b := newMemCluster(t, 1).open(func(_ int, n *memnode.Client) Node {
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
		_, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second})
		if time.Sleep(time.Minute); undos.Load() != 1 || !errors.Is(err, lockerr.ErrNotPermitted) {
			t.Errorf("got %d undos and %v, want 1 and ErrNotPermitted", undos.Load(), err)
		}
	})
}

// Whenever three clients try at the same instant, each gets only the vote of its nearest node. Time in a
// bubble is exact, so only their back-offs can separate them.
// Faults: B71.
func TestBackoffResolvesAThreeWaySplit(t *testing.T) {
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
		clients[0].Init(t.Context(), backend.InitOptions{Force: true})
		began := time.Now()
		var served sync.WaitGroup
		for _, b := range clients {
			served.Go(func() {
				l, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second, Wait: time.Minute})
				if err != nil {
					t.Error(err)
					return
				}
				_ = l.Release(t.Context())
			})
		}
		served.Wait()
		if took := time.Since(began); took > 10*time.Second {
			t.Errorf("the last of three was served after %v, want at most 10s", took)
		}
		for _, b := range clients {
			_ = b.Close(t.Context())
		}
	})
}

func TestAWaitShorterThanARoundTripIsNoOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		c.delay(10 * time.Millisecond)
		short := contract.Request{Name: "x", TTL: 10 * time.Second, Wait: time.Millisecond}
		c.acquire(c.open(nil), short)
		b := c.open(nil)
		for _, company := range []string{"alone", "behind a waiter of its process"} {
			for short.Wait = time.Millisecond; short.Wait < 60*time.Millisecond; short.Wait += 3 * time.Millisecond {
				if _, err := b.Acquire(t.Context(), short); !errors.Is(err, lockerr.ErrHeld) {
					t.Errorf("%s, wait %v: got %v, want ErrHeld", company, short.Wait, err)
				}
			}
			go func() { _, _ = b.Acquire(t.Context(), request10s) }()
			time.Sleep(time.Second)
		}
	})
}

// Each of two callers wins the node that is nearer to it, and both wait for the third node, which is frozen.
func TestOneOfSeveralCallersWithShortWaitsWins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		c.nodes[2].Freeze()
		defer c.nodes[2].Thaw()
		results := make(chan error)
		for far := range 2 {
			b := c.open(only(far, func(_ int, n *memnode.Client) Node { return slowed(n, 5*time.Millisecond, 0) }))
			go func() {
				_, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second, Wait: time.Millisecond})
				results <- err
			}()
		}
		if first, second := <-results, <-results; (first == nil) == (second == nil) {
			t.Errorf("got %v and %v, want exactly one caller to succeed", first, second)
		}
	})
}

// No client holds the lock in these cases, so a job must not be skipped as if it ran elsewhere.
func TestOneStrayKeyHidesNoOutage(t *testing.T) {
	for name, fault := range map[string]func(*memCluster){
		"late grants": func(c *memCluster) { c.delay(30 * time.Millisecond) },
		"a key without a TTL, and a node down": func(c *memCluster) {
			c.nodes[0].Set(keyOfX, "stray", 0)
			c.nodes[1].Down(true)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 3)
			c.nodes[0].Set(keyOfX, "stray", time.Hour)
			fault(c)
			begun := time.Now()
			_, err := c.open(nil).Acquire(t.Context(), contract.Request{
				Name: "x", TTL: 10 * time.Second, MinValidity: 9640 * time.Millisecond, Wait: time.Minute,
			})
			if took := time.Since(begun); !errors.Is(err, lockerr.ErrNoQuorum) || took > 11*time.Second {
				t.Errorf("%s: after %v: got %v, want ErrNoQuorum within 11s", name, took, err)
			}
		})
	}
}

func TestTheTimeoutFollowsAFarNodeThatIsNeeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		c.nodes[1].Delay(400 * time.Millisecond)
		c.nodes[2].Down(true)
		c.acquire(c.open(nil), request10s)
	})
}
