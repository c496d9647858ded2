package quorum

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testutil/testaid"
)

// clockReason returns the clock problem that err reports, or "" if there is none.
func clockReason(err error) backend.ClockReason {
	var c *backend.ClockError
	if !errors.As(err, &c) {
		return ""
	}
	return c.Reason
}

// A client that has watched a node's clock is told how it moved. Once the node is in quarantine, all clients
// are told that its clock was the cause.
func TestClockErrorsGiveTheReason(t *testing.T) {
	for jump, reason := range map[time.Duration]backend.ClockReason{time.Minute: backend.ClockAhead, -time.Minute: backend.ClockBehind} {
		synctest.Test(t, func(t *testing.T) {
			events := &eventLog{}
			b, ms := newThreeNodeBackend(t, &Config{Observer: events.observe})
			_ = mustAcquire(t, b, "x", "").Release(t.Context())
			ms[2].Down(true)
			_, _ = b.Inspect(t.Context(), "x") // lets the client notice that the node is down
			events.take()
			ms[1].ShiftClock(jump)
			r := contract.Request{Name: "x", TTL: time.Second, MaxAttempts: 1}
			for _, want := range []backend.ClockReason{reason, backend.ClockMoved} {
				_, err := b.Acquire(t.Context(), r)
				var q *backend.QuorumError
				if !errors.As(err, &q) || !errors.Is(err, lockerr.ErrQuarantined) {
					t.Fatalf("jump of %v: got %v, want a QuorumError with ErrQuarantined", jump, err)
				}
				if v := q.Votes[1]; clockReason(v.Err) != want || !errors.Is(v.Err, lockerr.ErrQuarantined) {
					t.Errorf("%v: vote %v, want one that is %s", jump, v, want)
				}
				synctest.Wait() // until the node has been put in quarantine
			}
			if s := b.Nodes(t.Context())[1]; clockReason(s.Err) != backend.ClockMoved {
				t.Errorf("jump of %v: got the state %+v, want the reason ClockMoved", jump, s)
			}
			told := 0
			for _, e := range events.take() {
				if e.Kind == backend.EventClockMoved && e.Node == "b" && clockReason(e.Err) == reason {
					told++
				}
			}
			if told != 1 {
				t.Errorf("jump of %v: got %d events with the reason %s, want 1", jump, told, reason)
			}
			_ = b.Close(t.Context())
		})
	}
}

// The movement is too small for the clock records to reveal, but a client that watches the clock sees it. The
// node votes for other clients but not for this one, and Nodes reports that.
func TestAClockThatOnlyWeHaveSeenMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ms := newThreeNodeBackend(t, nil)
		_ = mustAcquire(t, b, "x", "").Release(t.Context())
		time.Sleep(9 * time.Second) // the tolerance grows by 1% of this time for one clock, and by 2% between two clocks
		ms[1].ShiftClock(390 * time.Millisecond)
		_ = mustAcquire(t, b, "x", "").Release(t.Context())
		if s := b.Nodes(t.Context())[1]; s.Standing != standingQuarantined || s.Left <= 0 || clockReason(s.Err) != backend.ClockAhead {
			t.Errorf("got the state %+v, want a quarantine with time left and the reason ClockAhead", s)
		}
		late, err := New([]Node{ms[0].Client(), ms[1].Client(), ms[2].Client()}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if !votes(t, late, 1) {
			t.Error("the node does not vote for a new client either")
		}
		_ = late.Close(t.Context())
		_ = b.Close(t.Context())
	})
}

// The clock is set back before the clock check has ended, but the lease has already expired on that node.
func TestAClockJumpThatIsReversedStillCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b := c.open(nil)
		c.nodes[2].Down(true)
		var lost atomic.Bool
		c.acquire(b, contract.Request{Name: "x", TTL: 10 * time.Second, Lost: func(error) { lost.Store(true) }})
		synctest.Wait()
		c.nodes[2].Down(false)
		time.Sleep(time.Second)
		c.acquire(b, contract.Request{Name: "y", TTL: 10 * time.Second})
		synctest.Wait()
		c.nodes[0].Delay(2 * time.Millisecond)
		c.nodes[0].ShiftClock(time.Minute)
		time.AfterFunc(3*time.Millisecond, func() { c.nodes[0].ShiftClock(-time.Minute) })
		c.acquire(b, contract.Request{Name: "z", TTL: 10 * time.Second})
		if time.Sleep(time.Second); !lost.Load() {
			t.Error("the lease is still held, although only one of three nodes has it")
		}
	})
}

// After the nodes' clocks jump slightly ahead, a new lease is granted for less than a third of its TTL.
func TestAShortGrantIsRenewedInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b := c.open(nil)
		c.acquire(b, contract.Request{Name: "y", TTL: 10 * time.Second})
		synctest.Wait()
		for _, n := range c.nodes {
			n.ShiftClock(200 * time.Millisecond)
		}
		l := c.acquire(b, contract.Request{Name: "x", TTL: 300 * time.Millisecond, MinValidity: 50 * time.Millisecond})
		time.Sleep(time.Second)
		if err := l.Release(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// Our own clock stops for a moment. The first round reaches a majority of the nodes, whose clocks seem to have
// jumped, and is lost before the others are asked. The client still finds out at once that all seem to have
// jumped alike.
func TestOwnStoppedClockIsDetectedAfterTheFirstRound(t *testing.T) {
	for _, n := range []int{3, 5} {
		synctest.Test(t, func(t *testing.T) {
			b, ms := newBackendOf(t, n, &Config{Logger: slog.New(slog.DiscardHandler)})
			_ = mustAcquire(t, b, "x", "").Release(t.Context())
			time.Sleep(time.Second)
			for _, m := range ms {
				m.ShiftClock(time.Second)
			}
			begun := time.Now()
			_ = mustAcquire(t, b, "y", "").Release(t.Context())
			if took := time.Since(begun); took > time.Second {
				t.Errorf("%d nodes: acquiring a free lock took %v, want at most 1s", n, took)
			}
			_ = b.Close(t.Context())
		})
	}
}

// newBackendOf returns a backend and its n initialised in-memory nodes.
func newBackendOf(t *testing.T, n int, c *Config) (*Backend, []*memnode.Node) {
	t.Helper()
	var nodes []Node
	var ms []*memnode.Node
	for i := range n {
		m := memnode.New(fmt.Sprint(i))
		ms, nodes = append(ms, m), append(nodes, m.Client())
	}
	b, err := New(nodes, c)
	if err != nil {
		t.Fatal(err)
	}
	b.Init(t.Context(), backend.InitOptions{Force: true})
	return b, ms
}

// Our own clock stops while a minority of the nodes is down or hangs. The other nodes are enough to detect
// that.
func TestOwnStoppedClockIsDetectedWithAMinorityDown(t *testing.T) {
	for _, frozen := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			log := &eventLog{}
			b, ms := newBackendOf(t, 5, &Config{Logger: slog.New(slog.DiscardHandler), Observer: log.observe})
			_ = mustAcquire(t, b, "x", "").Release(t.Context())
			l := mustAcquire(t, b, "held", "")
			for i, m := range ms {
				switch {
				case i >= 2:
					m.ShiftClock(5 * time.Second)
				case frozen:
					m.Freeze()
				default:
					m.Down(true)
				}
			}
			begun := time.Now()
			y := mustAcquire(t, b, "y", "")
			if took := time.Since(begun); took > time.Second {
				t.Errorf("frozen %v: acquiring a free lock took %v, want at most 1s", frozen, took)
			}
			time.Sleep(20 * time.Second)
			if err := l.Extend(t.Context()); err != nil {
				t.Errorf("frozen %v: Extend returned %v, want the lease to survive", frozen, err)
			}
			for _, e := range log.take() {
				if e.Kind == backend.EventClockMoved {
					t.Errorf("frozen %v: unexpected EventClockMoved for node %s: %v", frozen, e.Node, e.Err)
				}
			}
			_ = l.Release(t.Context())
			_ = y.Release(t.Context())
			for _, m := range ms {
				m.Thaw()
			}
			_ = b.Close(t.Context())
		})
	}
}

// Only one node's clock jumps. A lease stops counting on that node, whatever the state of the others. Even if
// they all hang, the jump is not blamed on our own clock.
func TestALeaseDropsANodeThatJumped(t *testing.T) {
	for _, hang := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			log := &eventLog{}
			b, ms := newBackendOf(t, 3, &Config{Logger: slog.New(slog.DiscardHandler), Observer: log.observe})
			_ = mustAcquire(t, b, "x", "").Release(t.Context())
			l := mustAcquire(t, b, "held", "")
			if hang {
				ms[1].Freeze()
				ms[2].Freeze()
			}
			ms[0].ShiftClock(time.Second)
			_ = l.Extend(t.Context())
			time.Sleep(time.Second)
			named := 0
			for _, e := range log.take() {
				if e.Kind == backend.EventClockMoved {
					named++
				}
			}
			if named != 1 {
				t.Errorf("others hang %v: got EventClockMoved %d times, want once", hang, named)
			}
			ms[1].Thaw()
			ms[2].Thaw()
			ms[1].Delete("redlock:{held}")
			time.Sleep(15 * time.Second) // past a renewal, and within the TTL
			if time.Until(l.Deadline()) > 0 {
				t.Errorf("others hang %v: the lease still relies on the node whose clock jumped", hang)
			}
			_ = l.Release(t.Context())
			_ = b.Close(t.Context())
		})
	}
}

// Clients that found a quarantine together poll it at the same times. None may restart it because of a clock
// record that another has just stored. Such a bug shows in one run of three.
func TestSynchronizedClientsDoNotRestartAQuarantineAtScale(t *testing.T) {
	testaid.Long(t, "twenty clients poll several quarantines")
	const clients = 20
	for range scaled(3, 30) {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 2)
			c.delay(5 * time.Millisecond)
			processes := make([]*Backend, clients)
			for i := range processes {
				processes[i] = c.open(nil)
				_ = c.acquire(processes[i], request10s).Release(t.Context())
			}
			c.nodes[0].ShiftClock(-time.Second)
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
			defer cancel()
			var turns sync.WaitGroup
			for _, b := range processes {
				turns.Go(func() {
					l, err := b.Acquire(ctx, request10s)
					if err != nil {
						t.Error(err)
						return
					}
					_ = l.Release(t.Context())
				})
			}
			turns.Wait()
		})
	}
}

// The client's wall clock is off by a minute or by years, and is set while a lease is held. That affects
// neither the expiry on the nodes nor the lease's validity, and tokens still increase.
// Faults: F49, B27.
func TestNoWallClockDecidesHowLongALeaseLasts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		servers := []*memnode.Node{memnode.New("a"), memnode.New("b"), memnode.New("c")}
		b, err := New([]Node{servers[0], servers[1], servers[2]}, &Config{Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		b.Init(t.Context(), backend.InitOptions{Force: true})
		off := time.Duration(0)
		b.wall = func() time.Time { return time.Now().Add(off) }
		var last uint64
		for _, off = range []time.Duration{0, time.Minute, -time.Minute, 30 * 365 * 24 * time.Hour, -time.Hour} {
			l, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second, NoRenew: true})
			if err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			for _, s := range servers {
				if _, ttl, _ := s.Get("redlock:{x}"); ttl != 10*time.Second {
					t.Errorf("clock off by %v: the key's TTL is %v, want 10s", off, ttl)
				}
			}
			before := l.Deadline()
			off -= 2 * time.Hour
			if after := l.Deadline(); after != before {
				t.Errorf("clock set while held: the deadline moved by %v", after.Sub(before))
			}
			if uint64(l.Token()) <= last {
				t.Errorf("clock off by %v: got token %d, want more than %d", off, l.Token(), last)
			}
			last = uint64(l.Token())
			if err := l.Release(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if err := b.Close(t.Context()); err != nil {
			t.Error(err)
		}
	})
}
