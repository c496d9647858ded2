package integration

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/clockshim"
	"example.com/redlock/internal/testutil/testaid"
)

// contenders take and give back one name by turns, and notice when two of them
// hold it.
type contenders struct {
	holders atomic.Int32
	twice   atomic.Int32
	grants  atomic.Int32
	wg      sync.WaitGroup
}

func (c *contenders) run(ctx context.Context, lk *redlock.Locker) {
	c.wg.Go(func() {
		for ctx.Err() == nil {
			l, err := lk.Acquire(ctx, "hot", &redlock.AcquireOptions{TTL: 3 * time.Second})
			if err != nil {
				continue
			}
			if c.holders.Add(1) > 1 {
				c.twice.Add(1)
			}
			c.grants.Add(1)
			select {
			case <-l.Context().Done():
			case <-time.After(100 * time.Millisecond): // what the lock is held for
			}
			c.holders.Add(-1)
			_ = l.Release(context.Background())
		}
	})
}

// TestOneWrongClockIsNamedAndHarmless: whatever the clock of one node of five does, there are
// never two holders, and no lease is lost; and the node is named, with what its clock did:
// for a jump within one renewal, for a wrong rate once it is off by the threshold.
// Faults: F42, F44, F45, F46, F47.
func TestOneWrongClockIsNamedAndHarmless(t *testing.T) {
	testaid.Nightly(t, "a client needs quick answers to notice a wrong clock in time")
	t.Parallel()
	const ttl = 3 * time.Second
	for name, tt := range map[string]struct {
		change   func(*clockshim.Clock)
		back     time.Duration // what it jumps by once the node has been named
		reason   backend.ClockReason
		renewals int // within which it is; 0 for no bound
	}{
		"jumps ahead":        {jump(time.Minute), 0, backend.ClockAhead, 1},
		"leap second":        {jump(-time.Second), 0, backend.ClockBehind, 1},
		"leap second undone": {jump(time.Second), -time.Second, backend.ClockAhead, 1},
		"freezes":            {(*clockshim.Clock).Freeze, 0, backend.ClockFrozen, 2}, // the first may come too soon to tell
		// How soon a rate shows depends on the round trips. internal/redis/client has the exact bound.
		"runs 8 % fast": {func(c *clockshim.Clock) { c.Rate(1.08) }, 0, backend.ClockAhead, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rs := start(t, 4)
			clocked := rs.AddWithClock(0)
			var c contenders
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			for range 3 {
				c.run(ctx, rs.open(nil))
			}
			lk, events := rs.observed(&redlock.Options{})
			l := mustAcquire(t, lk, "long", &redlock.AcquireOptions{TTL: ttl})
			await.True(t, patience, "the contenders are under way", func() bool { return c.grants.Load() > 3 })
			events.await(t, redlock.EventExtended, "long", events.count(redlock.EventExtended, "long"))

			tt.change(clocked.Clock)
			before := events.count(redlock.EventExtended, "long") // after the change, which a busy machine may delay
			events.await(t, redlock.EventClockMoved, "", 0)
			rs.jumpClock(clocked, tt.back)
			if n := events.countUntil(redlock.EventClockMoved, redlock.EventExtended, "long") - before; tt.renewals > 0 && n > tt.renewals {
				t.Errorf("named after %d renewals, want %d", n, tt.renewals)
			}
			var moved *redlock.ClockError
			if e := events.of(redlock.EventClockMoved)[0]; !errors.As(e.Err, &moved) || moved.Reason != tt.reason {
				t.Errorf("named: %+v, want %s", e, tt.reason)
			}
			granted := c.grants.Load()
			await.True(t, patience, "the contenders go on", func() bool { return c.grants.Load() > granted+6 })
			if got := events.nodes(redlock.EventClockMoved); slices.ContainsFunc(got, func(n string) bool { return n != rs.Servers[4].Addr()+"/0" }) {
				t.Errorf("named: %v", got)
			}
			stop()
			c.wg.Wait()
			if n := c.twice.Load(); n > 0 {
				t.Errorf("%d times two holders", n)
			}
			if l.Context().Err() != nil {
				t.Errorf("lost: %v", context.Cause(l.Context()))
			}
			release(t, l)
		})
	}
}

func jump(by time.Duration) func(*clockshim.Clock) {
	return func(c *clockshim.Clock) { c.Jump(by) }
}

// countUntil is how many events of a kind there were, of a name, before the first of kind end.
func (l *eventLog) countUntil(end, kind redlock.EventKind, name string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := 0
	for _, e := range l.events {
		if e.Kind == end {
			break
		}
		if e.Kind == kind && e.Name == name {
			n++
		}
	}
	return n
}

// TestAClockThatJumpsAndReturns between two looks of the holder: nobody sees it move, but
// what was held there is gone. The lease is on all nodes, so that a rival still finds a
// quorum in his way, and the holder hears of it at his next renewal. One that was on a quorum
// and no more is lost, and he hears that.
// Faults: F43.
func TestAClockThatJumpsAndReturns(t *testing.T) {
	testaid.Nightly(t, "the clock must be back before the client next looks at it")
	t.Parallel()
	rs := start(t, 4)
	clocked := rs.AddWithClock(0)
	events := &eventLog{}
	lk, rival := rs.open(&redlock.Options{Observer: events.observe}), rs.open(nil)
	warmUp(t, rival)
	l := mustAcquire(t, lk, "x", &redlock.AcquireOptions{TTL: longTTL, NoRenew: true})
	rs.awaitLease("x", rs.All()...)
	bare := mustAcquire(t, lk, "bare", &redlock.AcquireOptions{TTL: longTTL, NoRenew: true})
	rs.awaitLease("bare", rs.All()...)
	rs.forget("bare", 2, 3) // as if they had been down

	rs.jumpClock(clocked, time.Minute)
	await.True(t, patience, "the leases have ended on the node", func() bool { return rs.held(4, "x")+rs.held(4, "bare") == "" })
	rs.jumpClock(clocked, -time.Minute)

	for who, lk := range map[string]*redlock.Locker{"a rival": rival, "a newcomer": rs.open(nil)} {
		if stolen, err := lk.TryAcquire(t.Context(), "x", nil); err == nil {
			t.Errorf("two holders: %s has it, too", who)
			release(t, stolen)
		}
		closeLocker(t, lk) // what the node has granted is undone
	}
	if err := l.Extend(t.Context()); err != nil {
		t.Errorf("extend: %v", err)
	}
	events.await(t, redlock.EventVanished, "x", 0)
	if got := events.nodes(redlock.EventVanished); len(got) != 1 || got[0] != rs.Servers[4].Addr()+"/0" {
		t.Errorf("nodes that are said to have lost the lease: %v", got)
	}
	if got := events.nodes(redlock.EventClockMoved); len(got) > 0 {
		t.Errorf("a clock was seen to move: %v", got)
	}
	rs.awaitLease("x", 4)
	release(t, l)
	wantErrors(t, bare.Extend(t.Context()), []error{redlock.ErrLost})
}

// TestNewcomersKnowOfAJump: a lease is on three nodes of five, and the clock of one
// of them jumps ahead, so that it ends there. Those who begin only now, one after the
// other and at once, know of the clock what the node has recorded of it, and without a record
// would take the name.
// Faults: F42.
func TestNewcomersKnowOfAJump(t *testing.T) {
	t.Parallel()
	rs := start(t, 4)
	clocked := rs.AddWithClock(0)
	lk := rs.open(&redlock.Options{NodeTimeout: shortTimeout})
	warmUp(t, lk)
	await.True(t, patience, "each node has a record of its clock", func() bool {
		none := func(i int) bool { return rs.Text(i, "GET", "redlock:clock") == "" }
		if !slices.ContainsFunc(rs.All(), none) {
			return true
		}
		warmUp(t, rs.open(nil)) // an answer that took long tells nothing of a clock: the next may
		return false
	})
	rs.Freeze(2, 3)
	l := mustAcquire(t, lk, "x", &redlock.AcquireOptions{TTL: 30 * time.Second, NoRenew: true})
	elapse(2 * shortTimeout) // what the frozen nodes find is then too late
	rs.Thaw(2, 3)
	rs.jumpClock(clocked, time.Minute)
	newcomer := func() {
		rival := rs.open(nil)
		stolen, err := rival.TryAcquire(context.Background(), "x", &redlock.AcquireOptions{MaxAttempts: 2})
		if err == nil {
			t.Error("two holders")
			release(t, stolen)
		}
		if err := rival.Close(context.Background()); err != nil {
			t.Error(err)
		}
	}
	newcomer()
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(newcomer)
	}
	wg.Wait()
	if l.Context().Err() != nil {
		t.Fatalf("the lease ended meanwhile: %v", context.Cause(l.Context()))
	}
}

// TestClocksSteadilyApart: clocks that are minutes wrong, but run well, cost no vote,
// whichever minority of the nodes is down.
func TestClocksSteadilyApart(t *testing.T) {
	testaid.Nightly(t, "its leases last only two seconds, so that the records of the clocks expire")
	t.Parallel()
	for down := range 3 {
		t.Run(fmt.Sprint(down), func(t *testing.T) {
			t.Parallel()
			rs := start(t, 1)
			rs.AddWithClock(-3 * time.Minute)
			rs.AddWithClock(10 * time.Minute)
			events := &eventLog{}
			o := &redlock.Options{Observer: events.observe, MaxTTL: 2 * time.Second, TTL: 2 * time.Second}
			lk := rs.open(o)
			warmUp(t, lk)
			rs.Freeze(down)
			for began := time.Now(); time.Since(began) < 3*time.Second; elapse(100 * time.Millisecond) { // longer than a record lasts
				release(t, mustAcquire(t, lk, "x", nil))
				brief := rs.open(o)
				release(t, mustAcquire(t, brief, "x", nil))
				closeLocker(t, brief)
			}
			rs.Thaw(down)
			rs.Freeze((down + 1) % 3) // now the vote of the node that was down is needed
			warmUp(t, rs.open(o))
			warmUp(t, lk)
			rs.Thaw((down + 1) % 3)
			closeLocker(t, lk) // which delivers the last events
			for _, kind := range []redlock.EventKind{redlock.EventClockMoved, redlock.EventNodeQuarantined} {
				if got := events.nodes(kind); len(got) > 0 {
					t.Errorf("got the event %s for the nodes %v, want it for none", kind, got)
				}
			}
		})
	}
}

// Only wall clocks may dispute a date, whereas a duration also has the protection of the holder's uptime.
func TestOnlyAHoldUntilADateHasNoUptime(t *testing.T) {
	t.Parallel()
	rs := start(t, 1)
	lk := rs.open(nil)
	end := time.Now().Add(time.Hour)
	for name, end := range map[string]time.Time{"duration": end, "date": end.Round(0)} {
		err := lk.Do(t.Context(), name, nil, func(ctx context.Context, l *redlock.Lease) error { return l.KeepUntil(ctx, end) })
		if err != nil {
			t.Fatal(err)
		}
		traces, err := rs.Do(0, "ZRANGE", key(name)+":traces", "0", "-1").AsStrSlice()
		if err != nil || len(traces) != 1 {
			t.Fatalf("the traces are %q, %v; want one", traces, err)
		}
		if uptime := strings.Fields(traces[0])[5]; (uptime == "0") != (name == "date") {
			t.Errorf("the trace of a %s has the uptime %s", name, uptime)
		}
	}
}
