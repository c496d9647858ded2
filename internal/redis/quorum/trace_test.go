package quorum

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/nodetext"
)

const tracedTTL = 10 * time.Second

// tracedCluster is one node, on which nothing but a trace can reveal that its clock has jumped.
type tracedCluster struct {
	*memCluster
	cfg Config
}

// openOff returns a client whose wall clock is wrong by off.
func (c tracedCluster) openOff(off time.Duration) *Backend {
	b := c.openWith(new(c.cfg), nil)
	b.wall = func() time.Time { return time.Now().Add(off) }
	return b
}

// unreleased has the ways in which b can block the lock "x" for tracedTTL without ever releasing it.
var unreleased = map[string]func(c tracedCluster, b *Backend){
	"writer": func(c tracedCluster, b *Backend) {
		c.acquire(b, contract.Request{Name: "x", TTL: tracedTTL, Owner: "cron"})
		kill(b)
	},
	"renewed writer": func(c tracedCluster, b *Backend) {
		l := c.acquire(b, contract.Request{Name: "x", TTL: tracedTTL, Owner: "cron"})
		time.Sleep(3 * tracedTTL)
		if err := l.Extend(c.t.Context()); err != nil {
			c.t.Fatal(err)
		}
		kill(b)
	},
	"readers": func(c tracedCluster, b *Backend) {
		c.acquire(b, contract.Request{Name: "x", TTL: tracedTTL / 5, Mode: backend.Shared, NoRenew: true})
		c.acquire(b, contract.Request{Name: "x", TTL: tracedTTL, Mode: backend.Shared, Owner: "cron"})
		kill(b)
	},
	"resumed handle": func(c tracedCluster, b *Backend) {
		first, err := c.acquire(b, contract.Request{Name: "x", TTL: time.Second}).Handle()
		if err != nil {
			c.t.Fatal(err)
		}
		resumed, err := b.Resume(c.t.Context(), first, contract.Request{TTL: tracedTTL, Owner: "cron"})
		if err == nil {
			_, err = resumed.Handle()
		}
		if err != nil {
			c.t.Fatal(err)
		}
	},
	"minimum hold": func(c tracedCluster, b *Backend) { keepFor(c.t, b, "x", tracedTTL) },
}

// forEachUnreleased runs test in both modes, for each way in unreleased.
func forEachUnreleased(t *testing.T, test func(t *testing.T, c tracedCluster, leave func(*Backend))) {
	for name, leave := range unreleased {
		t.Run(name, func(t *testing.T) {
			inBothModes(t, func(t *testing.T, nodes *memCluster, cfg Config) {
				c := tracedCluster{nodes, cfg}
				test(t, c, func(b *Backend) { leave(c, b) })
			})
		})
	}
}

// wantDisputed checks that a try of b is refused, and that the error says why.
func (c tracedCluster) wantDisputed(b *Backend) {
	c.t.Helper()
	if err := tryOnce(c.t, b, "x"); !errors.Is(err, lockerr.ErrHeld) || !strings.Contains(err.Error(), nodetext.Disputed) {
		c.t.Fatalf("got %v, want ErrHeld for a disputed lease", err)
	}
}

// wantFreeAfter checks that a new client is refused until d has passed, and then gets the lock.
func (c tracedCluster) wantFreeAfter(d, off time.Duration) {
	c.t.Helper()
	time.Sleep(d - 100*time.Millisecond)
	c.wantDisputed(c.openOff(off))
	time.Sleep(110 * time.Millisecond)
	if err := tryOnce(c.t, c.openOff(off), "x"); err != nil {
		c.t.Fatal(err)
	}
}

// Faults: F143.
func TestAJumpOfTheOnlyClockEndsNothing(t *testing.T) {
	forEachUnreleased(t, func(t *testing.T, c tracedCluster, leave func(*Backend)) {
		leave(c.openOff(0))
		for range 2 { // the second jump ends what was put back after the first
			time.Sleep(3 * time.Second)
			c.nodes[0].ShiftClock(time.Hour)
			c.wantDisputed(c.openOff(0))
		}
		c.wantFreeAfter(tracedTTL-6*time.Second, 0)
		c.wantNoKeys(0)
	})
}

// No client can tell this from a key that was deleted by hand.
func TestAJumpThatIsUndoneEndsNothing(t *testing.T) {
	forEachUnreleased(t, func(t *testing.T, c tracedCluster, leave func(*Backend)) {
		leave(c.openOff(0))
		c.nodes[0].ShiftClock(time.Hour)
		c.nodes[0].ShiftClock(-time.Hour)
		c.wantDisputed(c.openOff(0))
		c.wantFreeAfter(tracedTTL, 0)
	})
}

func TestASlowClockMayBeCorrectedByAnyAmount(t *testing.T) {
	const month = 30 * 24 * time.Hour
	forEachUnreleased(t, func(t *testing.T, c tracedCluster, leave func(*Backend)) {
		c.nodes[0].ShiftClock(-month)
		leave(c.openOff(0))
		c.nodes[0].ShiftClock(month)
		c.wantFreeAfter(tracedTTL, 0)
	})
}

func TestAReaderWaitsForADisputedWriter(t *testing.T) {
	inBothModes(t, func(t *testing.T, nodes *memCluster, cfg Config) {
		c := tracedCluster{nodes, cfg}
		unreleased["writer"](c, c.openOff(0))
		c.nodes[0].ShiftClock(time.Hour)
		began := time.Now()
		var last backend.Wait
		l := c.acquire(c.openOff(0), contract.Request{Name: "x", TTL: time.Second, Mode: backend.Shared, OnWait: func(w backend.Wait) { last = w }})
		if waited := time.Since(began); waited < tracedTTL || waited > tracedTTL+time.Second || !last.Disputed || last.Owner != "cron" {
			t.Errorf("waited %v for %+v, want %v and at most a heartbeat for a disputed lease", waited, last, tracedTTL)
		}
		_ = l.Release(t.Context())
		c.wantNoKeys(time.Second)
	})
}

func TestNoExtraWaitAfterAnOrdinaryCrash(t *testing.T) {
	forEachUnreleased(t, func(t *testing.T, c tracedCluster, leave func(*Backend)) {
		leave(c.openOff(100 * time.Millisecond)) // healthy clocks differ a little
		time.Sleep(tracedTTL + 2*time.Millisecond)
		if err := tryOnce(t, c.openOff(-100*time.Millisecond), "x"); err != nil {
			t.Error(err)
		}
		c.wantNoKeys(0)
	})
}

func TestAWrongClientCostsAtMostOneTTL(t *testing.T) {
	forEachUnreleased(t, func(t *testing.T, c tracedCluster, leave func(*Backend)) {
		for _, off := range []time.Duration{time.Hour, -time.Hour, 0} { // while leases are released, it costs nothing
			if err := tryOnce(t, c.openOff(off), "x"); err != nil {
				t.Fatal(err)
			}
		}
		leave(c.openOff(time.Hour))
		time.Sleep(tracedTTL + time.Second)
		c.wantDisputed(c.openOff(0))
		c.wantFreeAfter(tracedTTL, 0)
	})
}

func TestStatusShowsADispute(t *testing.T) {
	forEachUnreleased(t, func(t *testing.T, c tracedCluster, leave func(*Backend)) {
		leave(c.openOff(0))
		time.Sleep(4 * time.Second)
		c.nodes[0].ShiftClock(time.Hour)
		operator := c.openOff(0)
		for range 2 { // before and after a taker has put it back
			st, err := operator.Inspect(t.Context(), "x")
			byCron := st.Owner == "cron" || slices.Equal(st.ReaderOwners, []string{"cron"})
			if err != nil || !st.Held || !st.Disputed || st.Broken || !byCron || (st.Remaining-6*time.Second).Abs() > 10*time.Millisecond {
				t.Errorf("Inspect returned %+v, %v; want a disputed holder with 6s left", st, err)
			}
			if listed := mustList(t, operator, "", "x"); !listed[0].Disputed {
				t.Errorf("List returned %+v, want it disputed", listed)
			}
			c.wantDisputed(c.openOff(0))
		}
	})
}

func TestBreakingAtOnceEndsADispute(t *testing.T) {
	for _, putBack := range []bool{false, true} {
		forEachUnreleased(t, func(t *testing.T, c tracedCluster, leave func(*Backend)) {
			leave(c.openOff(0))
			c.nodes[0].ShiftClock(time.Hour)
			b := c.openOff(0)
			if putBack {
				c.wantDisputed(b)
			}
			if err := errors.Join(b.Break(t.Context(), "x", true), tryOnce(t, b, "x")); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestADisputedLeaseCanBeReleasedButNotResumed(t *testing.T) {
	inBothModes(t, func(t *testing.T, nodes *memCluster, cfg Config) {
		c := tracedCluster{nodes, cfg}
		handle := c.acquireHandle(tracedTTL)
		c.nodes[0].ShiftClock(time.Hour)
		b := c.openOff(0)
		c.wantDisputed(b)
		if _, err := b.Resume(t.Context(), handle, contract.Request{TTL: tracedTTL}); !errors.Is(err, lockerr.ErrLost) {
			t.Errorf("Resume returned %v, want ErrLost", err)
		}
		c.wantDisputed(b)
		if err := errors.Join(b.ReleaseHandle(t.Context(), handle), tryOnce(t, b, "x")); err != nil {
			t.Error(err)
		}
	})
}

// The holder learns of the loss at its next renewal, and stops. Its release then frees the lock before the TTL has passed.
func TestTheReleaseOfALostLeaseEndsADispute(t *testing.T) {
	inBothModes(t, func(t *testing.T, nodes *memCluster, cfg Config) {
		c := tracedCluster{nodes, cfg}
		lost := make(chan error, 1)
		l := c.acquire(c.openOff(0), contract.Request{Name: "x", TTL: tracedTTL, Lost: func(err error) { lost <- err }})
		c.nodes[0].ShiftClock(time.Hour)
		b := c.openOff(0)
		c.wantDisputed(b)
		if err := <-lost; !errors.Is(err, lockerr.ErrLost) {
			t.Fatal(err)
		}
		_ = l.Release(t.Context())
		c.wantNoKeys(time.Second)
	})
}

func TestNoTraceOutlivesAnAttempt(t *testing.T) {
	inBothModes(t, func(t *testing.T, nodes *memCluster, cfg Config) {
		c := tracedCluster{nodes, cfg}
		b := c.openOff(0)
		for _, mode := range []backend.Mode{backend.Exclusive, backend.Shared} {
			l := c.acquire(b, contract.Request{Name: "x", TTL: time.Second, Mode: mode})
			if err := tryOnce(t, b, "x"); !errors.Is(err, lockerr.ErrHeld) {
				t.Errorf("got %v, want ErrHeld", err)
			}
			_ = l.Release(t.Context())
			c.wantNoKeys(0)
		}
	})
}

// The writer's frame stores a trace although the reader refuses it, and its undo never arrives.
func TestARefusedWriterLeavesNoLeaseToDispute(t *testing.T) {
	inBothModes(t, func(t *testing.T, nodes *memCluster, cfg Config) {
		c := tracedCluster{nodes, cfg}
		b := c.openOff(0)
		reader := c.acquire(b, contract.Request{Name: "x", TTL: tracedTTL, Mode: backend.Shared})
		frame := protocol.Op{Kind: protocol.Acquire, Name: "x", ID: strings.Repeat("a", 32), TTL: 10_000, Expires: time.Now().UnixMilli() + 10_000}
		call := &protocol.Call{Keys: b.keys, Clocks: host{b}.Clocks(), Ops: []protocol.Op{frame}}
		if reply, err := c.nodes[0].Client().Call(t.Context(), call); err != nil || reply.Answers[0].Code != protocol.Refused {
			t.Fatalf("got %+v, %v; want a refusal", reply, err)
		}
		if err := errors.Join(reader.Release(t.Context()), tryOnce(t, b, "x")); err != nil {
			t.Error(err)
		}
	})
}

func TestTracesOfCrashedHoldersExpire(t *testing.T) {
	forEachUnreleased(t, func(t *testing.T, c tracedCluster, leave func(*Backend)) {
		leave(c.openOff(0))
		c.nodes[0].ShiftClock(tracedTTL + protocol.TraceSpare*time.Millisecond + time.Second)
		c.wantNoKeys(0)
	})
}

// A node that was unavailable has let the lease expire, and a client with a slow clock has put it back there.
func TestAHolderJoinsANodeThatDisputesItsLease(t *testing.T) {
	for _, mode := range []backend.Mode{backend.Exclusive, backend.Shared} {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 3)
			b := c.open(nil)
			c.acquire(b, contract.Request{Name: "x", TTL: tracedTTL, Mode: mode})
			synctest.Wait()
			c.nodes[0].Down(true)
			time.Sleep(tracedTTL + time.Second)
			c.nodes[0].Down(false)
			ask := func(op protocol.Op, want protocol.Code) {
				t.Helper()
				call := &protocol.Call{Keys: b.keys, MaxTTL: tracedTTL.Milliseconds(), Ops: []protocol.Op{op}} // its clock shows 1970
				if reply, err := c.nodes[0].Client().Call(t.Context(), call); err != nil || reply.Answers[0].Code != want {
					t.Fatalf("%v returned %+v, %v; want %v", op.Kind, reply, err, want)
				}
			}
			ask(protocol.Op{Kind: protocol.Break, Name: "x", ID: "another"}, protocol.Disputed)
			time.Sleep(tracedTTL * 2 / 3)
			ask(protocol.Op{Kind: protocol.Inspect, Name: "x"}, protocol.Held)
		})
	}
}
