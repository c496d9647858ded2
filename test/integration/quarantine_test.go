package integration

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fault"
	"example.com/redlock/test/internal/setup"
)

// shortOptions make quarantines as short as they can be: shortQ.
func shortOptions() *redlock.Options {
	return &redlock.Options{MaxTTL: 2 * time.Second, TTL: 2 * time.Second}
}

// shortQ is the longest lease, 1 % for clocks, and half of it for attempts.
const shortQ = 3020 * time.Millisecond

// longOptions make quarantines that outlast any test: longQ. A test that looks at one needs that,
// because a busy machine may stand still for most of shortQ.
func longOptions() *redlock.Options {
	return &redlock.Options{MaxTTL: 10 * time.Minute}
}

const longQ = 906 * time.Second

// inQuarantine waits until node i is in another quarantine than the one named by
// before, and returns the name of the new one.
func (rs *redisServers) inQuarantine(i int, before string) (guard string) {
	rs.T.Helper()
	await.True(rs.T, patience, fmt.Sprintf("node %d is in quarantine", i+1), func() bool {
		guard = rs.Text(i, "GET", "redlock:node")
		return strings.HasPrefix(guard, "quarantine:") && guard != before
	})
	return guard
}

// TestAQuarantineIsMeasured: of three nodes one is dead and one restarts, so
// that its vote decides. It votes again after the longest lease is over that it may have
// granted, and not before, whatever its clock says. A hello that finds the clock moved begins
// another quarantine, so only patience bounds the wait. Package quorum has the exact time.
// Faults: F06, F08.
func TestAQuarantineIsMeasured(t *testing.T) {
	testaid.Nightly(t, "it waits out a quarantine, with leases of two seconds")
	t.Parallel()
	const year = 365 * 24 * time.Hour
	for name, restart := range map[string]func(rs *redisServers, node *setup.Node) time.Time{
		"clock an hour ahead": func(rs *redisServers, node *setup.Node) time.Time {
			return restartAndThen(rs, func() { rs.jumpClock(node, time.Hour) })
		},
		"clock an hour behind": func(rs *redisServers, node *setup.Node) time.Time {
			return restartAndThen(rs, func() { rs.jumpClock(node, -time.Hour) })
		},
		"booted a year ahead": func(rs *redisServers, node *setup.Node) time.Time {
			rs.jumpClock(node, year)
			return restartAndThen(rs, func() { rs.jumpClock(node, -year) })
		},
		"three restarts": func(rs *redisServers, _ *setup.Node) (last time.Time) {
			guard := ""
			for range 3 {
				last = restartAndThen(rs, func() { guard = rs.inQuarantine(0, guard) })
				elapse(shortQ / 3)
			}
			return last
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rs := start(t, 2)
			node := rs.AddWithClock(0)
			slices.Reverse(rs.Servers) // the first one restarts
			lk := rs.open(shortOptions())
			warmUp(t, lk)
			rs.Kill(2)
			killed := restart(rs, node)
			l := mustAcquire(t, lk, "x", nil)
			if after := time.Since(killed); after < shortQ {
				t.Errorf("the node votes %v after it was killed, want %v at least", after, shortQ)
			}
			// One other node votes, and two are needed to tell the tokens.
			if !l.TokenByClock() {
				t.Error("it is not said that the order of tokens rests on a clock")
			}
			release(t, l)
		})
	}
}

// restartAndThen restarts the first node empty, and does something while it is in
// quarantine. It returns when the node was killed.
func restartAndThen(rs *redisServers, then func()) time.Time {
	killed := time.Now()
	rs.Inject(fault.RestartEmpty, 0)
	look := rs.open(shortOptions())
	await.True(rs.T, patience, "a client has met the node", func() bool {
		_, _ = look.TryAcquire(context.Background(), "look", &redlock.AcquireOptions{MaxAttempts: 1})
		return strings.HasPrefix(rs.Text(0, "GET", "redlock:node"), "quarantine:")
	})
	then()
	return killed
}

// TestServiceReturnsAfterAllNodesRestart, as after a power cut: service is back after one
// quarantine, and tokens go on from the clock.
// Faults: F67.
func TestServiceReturnsAfterAllNodesRestart(t *testing.T) {
	testaid.Nightly(t, "it waits out a quarantine, with leases of two seconds")
	t.Parallel()
	rs := start(t, 5)
	lk, events := rs.observed(shortOptions())
	before := mustAcquire(t, lk, "x", nil)
	began := time.Now()
	rs.Inject(fault.RestartEmpty, rs.All()...)
	_ = before.Release(t.Context()) // the nodes may or may not have it again
	l := mustAcquire(t, lk, "x", nil)
	if took := time.Since(began); took < shortQ {
		t.Errorf("service is back after %v, want %v at least", took, shortQ)
	}
	if l.Token() <= before.Token() || !l.TokenByClock() || before.TokenByClock() {
		t.Errorf("token %v (by clock: %v) after %v (%v)", l.Token(), l.TokenByClock(), before.Token(), before.TokenByClock())
	}
	release(t, l)
	for _, i := range rs.All() {
		awaitVote(t, rs, i)
	}
	await.True(t, patience, "all nodes are said to vote", func() bool { return len(events.of(redlock.EventNodeLifted)) == 5 })
	for _, e := range events.of(redlock.EventNodeLifted) {
		if e.Err == nil {
			t.Errorf("%s: it is not said that its tokens rest on its clock", e.Node)
		}
	}
}

// TestAWaitForAQuarantineSaysSo: a caller who waits, does not wait for holders, or
// waits too briefly, learns at once which node is out, why, and for how long.
func TestAWaitForAQuarantineSaysSo(t *testing.T) {
	t.Parallel()
	rs := start(t, 3)
	events, text := &eventLog{}, &testaid.Buffer{}
	o := longOptions()
	o.Observer, o.Logger = events.observe, slog.New(slog.NewTextHandler(text, nil))
	lk := rs.open(o)
	warmUp(t, lk)
	rs.Kill(2)
	rs.Inject(fault.RestartEmpty, 0)
	told := func(what, text string) {
		t.Helper()
		for _, want := range []string{rs.Servers[0].Addr(), "quarantine", "lost its data", " in "} {
			if !strings.Contains(text, want) {
				t.Errorf("%s does not say %q: %s", what, want, text)
			}
		}
	}

	_, err := lk.Acquire(t.Context(), "x", &redlock.AcquireOptions{Wait: answerTime})
	wantErrors(t, err, []error{redlock.ErrQuarantined}, redlock.ErrHeld, context.DeadlineExceeded)
	told("the error", fmt.Sprint(err))
	if v := votes(t, err)[0]; v.Outcome != "quarantined" || v.Remaining <= 0 || v.Remaining > longQ || !errors.Is(v.Err, redlock.ErrQuarantined) {
		t.Errorf("the vote: %+v", v)
	}
	logged(t, text, "lost its data")
	told("the log", strings.ReplaceAll(text.String(), "does not vote", "quarantine"))
	events.exactly(t, 1, redlock.EventNodeQuarantined, "")
	if e := events.of(redlock.EventNodeQuarantined)[0]; e.Took <= 0 || e.Took > longQ+time.Millisecond {
		t.Errorf("the event: %+v", e)
	}

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var first redlock.Wait
	_, err = lk.TryAcquire(ctx, "x", &redlock.AcquireOptions{OnWait: func(w redlock.Wait) {
		if first.Err == nil {
			first = w
		}
		cancel()
	}})
	wantErrors(t, err, []error{context.Canceled})
	told("what it waits for", fmt.Sprint(first.Err))
	if first.Remaining <= 0 || first.Remaining > longQ {
		t.Errorf("it was told to wait %v", first.Remaining)
	}
}

// TestTryAcquireWaitsForAQuarantine: it does not wait for holders, but a quarantine is no holder.
func TestTryAcquireWaitsForAQuarantine(t *testing.T) {
	t.Parallel()
	rs := start(t, 3)
	o := &redlock.Options{MaxTTL: firmTTL}
	lk := rs.open(o)
	warmUp(t, lk)
	rs.Kill(2)
	began := time.Now()
	rs.Inject(fault.RestartEmpty, 0)
	l, err := lk.TryAcquire(t.Context(), "x", nil)
	if err != nil {
		t.Fatal(err)
	}
	if took := time.Since(began); took < firmTTL*3/2 {
		t.Errorf("the node voted after %v", took)
	}
	_, err = rs.open(o).TryAcquire(t.Context(), "x", nil)
	wantErrors(t, err, []error{redlock.ErrHeld})
	release(t, l)
}

// TestARestartWithDataSaysWhy: a node that kept its data is no new one.
func TestARestartWithDataSaysWhy(t *testing.T) {
	t.Parallel()
	rs := start(t, 1, "--appendonly", "yes")
	lk := rs.open(longOptions())
	warmUp(t, lk)
	rs.Restart(0)
	_, err := lk.Acquire(t.Context(), "x", &redlock.AcquireOptions{Wait: answerTime})
	wantErrors(t, err, []error{redlock.ErrQuarantined})
	for _, want := range []string{rs.Servers[0].Addr(), "restarted, or its data was replaced", "locks are paused for"} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v does not say %q", err, want)
		}
	}
}

// TestCounterOnly: where too few nodes can tell the tokens, one that lost its counters
// stays out, and says so, until an operator lets it in.
func TestCounterOnly(t *testing.T) {
	testaid.Nightly(t, "it waits out a quarantine, with leases of two seconds")
	t.Parallel()
	rs := start(t, 3)
	var text testaid.Buffer
	o := shortOptions()
	o.CounterOnly, o.Logger = true, slog.New(slog.NewTextHandler(&text, nil))
	lk := rs.open(o)
	before := mustAcquire(t, lk, "x", nil)
	release(t, before)
	rs.Kill(2)
	rs.Inject(fault.RestartEmpty, 0)
	await.True(t, patience, "the error says that the tokens are not known, for CounterOnly", func() bool {
		_, err := lk.Acquire(t.Context(), "x", &redlock.AcquireOptions{Wait: time.Second})
		t.Log(err)
		wantErrors(t, err, []error{redlock.ErrQuarantined}, redlock.ErrHeld)
		said := fmt.Sprint(err)
		return strings.Contains(said, "latest tokens") && strings.Contains(said, "CounterOnly")
	})
	logged(t, &text, "too few", "CounterOnly")
	o.FailFast = true // Init would wait for the dead node
	operator := openBlank(t, rs.URLs(), o)
	if states, err := initNodes(t, operator, nil); err == nil || states[0].Standing != "quarantined" {
		t.Errorf("init without force: %+v, %v", states[0], err)
	}
	if states, _ := initNodes(t, operator, &redlock.InitOptions{Force: true}); states[0].Standing != "ok" || !states[0].ByClock {
		t.Errorf("init with force: %+v", states[0])
	}
	l := mustAcquire(t, lk, "x", nil)
	if l.Token() <= before.Token() || !l.TokenByClock() {
		t.Errorf("token %v (by clock: %v) after %v", l.Token(), l.TokenByClock(), before.Token())
	}
	release(t, l)
}

// TestCountersComeFromTheOthers: a node that restarts when all its leases are over
// has still forgotten its counters. Where enough others vote, it goes on from theirs, and
// no clock decides.
// Faults: F05.
func TestCountersComeFromTheOthers(t *testing.T) {
	testaid.Nightly(t, "it waits out a quarantine, with leases of two seconds")
	t.Parallel()
	rs := start(t, 3)
	o := shortOptions()
	o.CounterOnly = true
	lk := rs.open(o)
	rs.outrunClocks()
	rs.Freeze(2)
	l := mustAcquire(t, lk, "x", nil)
	release(t, l)
	rs.Thaw(2)
	rs.Inject(fault.RestartEmpty, 0) // its lease is over: only the number is forgotten
	warmUp(t, lk)
	awaitVote(t, rs, 0)
	rs.Kill(1)
	again := mustAcquire(t, lk, "x", nil)
	if again.Token() <= l.Token() || again.TokenByClock() {
		t.Errorf("token %v (by clock: %v) after %v", again.Token(), again.TokenByClock(), l.Token())
	}
	release(t, again)
}

// TestALeaseOutlivesRestartsInTurn: a lease that is kept up outlives the restart of
// every node, one after the other.
// Faults: B29.
func TestALeaseOutlivesRestartsInTurn(t *testing.T) {
	testaid.Nightly(t, "it waits out a quarantine, with leases of two seconds")
	t.Parallel()
	rs := start(t, 3)
	lk, events := rs.observed(shortOptions())
	l := mustAcquire(t, lk, "x", nil)
	rs.awaitLease("x", rs.All()...)
	rs.Inject(fault.RestartEmpty, 0)
	await.True(t, patience, "it has joined the first node", func() bool { return rs.held(0, "x") != "" })
	rs.Inject(fault.RestartEmpty, 1)
	extended := events.count(redlock.EventExtended, "x")
	events.await(t, redlock.EventExtended, "x", extended+2)
	if err := l.Extend(t.Context()); err != nil {
		t.Errorf("extend: %v", err)
	}
	_, err := rs.open(shortOptions()).TryAcquire(t.Context(), "x", nil)
	wantErrors(t, err, []error{redlock.ErrHeld})
	// Not that the lease has vanished: by the time that the node votes again, it would
	// have ended there anyway.
	events.exactly(t, 2, redlock.EventNodeQuarantined, "")
	release(t, l)
}
