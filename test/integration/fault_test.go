package integration

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fixture"
)

// The faults of the catalogue that a server or the way to it can have without
// losing its memory. Each is done to a minority, which must cost nothing but
// that vote, and to a majority, which must fail in time and leave nothing.

// outage does something to the given nodes and returns how to end it.
type outage func(rs *redisServers, which ...int) (heal func())

// Faults: F22, F24, F25, F28, F29, F30, F36.
func TestFaultsOfNodes(t *testing.T) {
	t.Parallel()
	for name, f := range map[string]outage{
		"stopped": stopped,
		"black hole": func(rs *redisServers, which ...int) func() {
			return blackHole(rs, faultproxy.Swallow, which...)
		},
		"replies lost": func(rs *redisServers, which ...int) func() {
			rs.SetMode(faultproxy.ToClient, faultproxy.Swallow, which...)
			return func() { rs.SetMode(faultproxy.ToClient, faultproxy.Pass, which...) }
		},
		"half open": func(rs *redisServers, which ...int) func() {
			return blackHole(rs, faultproxy.Hold, which...)
		},
	} {
		t.Run(name, func(t *testing.T) {
			longUnless(t, name, "stopped", "black hole", "replies lost")
			t.Parallel()
			f.strike(t, nodeTimeout)
		})
	}
}

func TestFaultsOfNodesThatAnswerLate(t *testing.T) {
	testaid.Nightly(t, "its node timeout must be shorter than the faults")
	t.Parallel()
	for name, f := range map[string]outage{"busy script": busyScript, "sleeping": sleeping, "disk stall": diskStall} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			// The busy scripts take the processors from the healthy nodes, which then need 100 ms.
			f.strike(t, 300*time.Millisecond)
		})
	}
}

// strike hits a minority, and then a majority, of the nodes of a client with the given node timeout.
func (f outage) strike(t *testing.T, timeout time.Duration) {
	rs := startProxied(t, 5, "--enable-debug-command", "yes", "--appendonly", "yes", "--appendfsync", "no", "--busy-reply-threshold", "500")
	lk := rs.open(&redlock.Options{NodeTimeout: timeout, ConnectWait: time.Second})
	warmUp(t, lk)
	await.True(t, patience, "all nodes know us", func() bool { return len(fitNodes(lk)) == 5 })

	heal := f(rs, 3, 4)
	l := mustAcquire(t, lk, "minority", &redlock.AcquireOptions{TTL: longTTL})
	if err := l.Extend(t.Context()); err != nil {
		t.Errorf("extend: %v", err)
	}
	release(t, l)
	undo := f(rs, 2)
	_, err := lk.TryAcquire(t.Context(), "majority", &redlock.AcquireOptions{TTL: longTTL})
	wantErrors(t, err, []error{redlock.ErrNoQuorum}, redlock.ErrHeld, context.DeadlineExceeded)
	rs.awaitNoLeases(0, 1)
	undo()
	heal()
	release(t, mustAcquire(t, lk, "majority", &redlock.AcquireOptions{TTL: longTTL}))
	rs.awaitNoLeases(rs.All()...)
}

func fitNodes(lk *redlock.Locker) (fit []string) {
	for _, n := range lk.Nodes(context.Background()) {
		if n.Err == nil {
			fit = append(fit, n.Node)
		}
	}
	return fit
}

func blackHole(rs *redisServers, m faultproxy.Mode, which ...int) func() {
	rs.SetMode(faultproxy.ToServer, m, which...)
	rs.SetMode(faultproxy.ToClient, m, which...)
	return func() {
		rs.SetMode(faultproxy.ToServer, faultproxy.Pass, which...)
		rs.SetMode(faultproxy.ToClient, faultproxy.Pass, which...)
	}
}

func stopped(rs *redisServers, which ...int) func() {
	rs.Freeze(which...)
	return func() { rs.Thaw(which...) }
}

// busyScript keeps servers in somebody's endless script: silent at first, and
// after a while answering BUSY to everybody.
func busyScript(rs *redisServers, which ...int) func() {
	return background(rs, `EVAL "while true do end" 0`, []string{"SCRIPT", "KILL"}, which...)
}

// sleeping is a server in a long operation: it neither reads nor answers, then
// carries out what has gathered.
func sleeping(rs *redisServers, which ...int) func() {
	return background(rs, "DEBUG SLEEP 4", nil, which...)
}

// diskStall is a disk that takes two seconds for each write that a server has to
// have made before it answers.
func diskStall(rs *redisServers, which ...int) func() {
	set := func(us string) {
		for _, i := range which {
			rs.Text(i, "DEBUG", "AOF-FLUSH-SLEEP", us)
		}
	}
	set("2000000")
	return func() { set("0") }
}

// TestThrottledServers get a tenth of their processor, in turns of 5 ms: a
// minority of them costs nothing, and with a majority there is never a second
// holder and nothing stays behind.
// Faults: F27.
func TestThrottledServers(t *testing.T) {
	testaid.Nightly(t, "its node timeout is a few milliseconds")
	t.Parallel()
	rs := start(t, 5)
	// Shorter than they stand still: some votes are given after we gave up on them.
	lk := rs.open(&redlock.Options{NodeTimeout: 25 * time.Millisecond, ConnectWait: 2 * time.Second})
	warmUp(t, lk)
	for _, throttled := range [][]int{{3, 4}, {2, 3, 4}} {
		stop := throttle(rs, throttled...)
		var inside atomic.Int64
		inParallel(4, 24, func(int) {
			l, err := lk.Acquire(context.Background(), "x", &redlock.AcquireOptions{TTL: longTTL, Wait: 3 * time.Second})
			if err != nil {
				if len(throttled) < 3 && !errors.Is(err, redlock.ErrHeld) {
					t.Errorf("a throttled minority: %v", err)
				}
				return
			}
			if inside.Add(1) > 1 {
				t.Error("two holders")
			}
			elapse(2 * time.Millisecond) // long enough for a second holder to come in
			inside.Add(-1)
			_ = l.Release(context.Background()) // may not be confirmed in time
		})
		stop()
		rs.awaitNoLeases(rs.All()...)
	}
}

// throttle stops and continues servers in turns until it is told to end.
func throttle(rs *redisServers, which ...int) (stop func()) {
	end, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		for {
			rs.Freeze(which...)
			elapse(45 * time.Millisecond)
			rs.Thaw(which...)
			select {
			case <-end:
				return
			case <-time.After(5 * time.Millisecond):
			}
		}
	}()
	return func() {
		close(end)
		<-ended
	}
}

// background starts a long command on servers past the proxies. It returns how
// to end it.
func background(rs *redisServers, start string, stop []string, which ...int) func() {
	var replies []*bufio.Reader
	for _, i := range which {
		conn, r := rs.dial(i, "SELECT 0")
		// The server reads this before what a client sends later.
		if _, err := fmt.Fprintln(conn, start); err != nil {
			rs.T.Fatal(err)
		}
		replies = append(replies, r)
	}
	return func() {
		for _, i := range which {
			if stop == nil {
				continue
			}
			other := fixture.Connect(rs.T, rs.Servers[i].Addr())
			await.True(rs.T, patience, "the script is killed", func() bool {
				return other.Do(context.Background(), other.B().Arbitrary(stop...).Build()).Error() == nil
			})
			other.Close()
		}
		for _, r := range replies {
			readLine(rs.T, r)
		}
	}
}

// A server that is reading its data answers LOADING. It is refused like a
// server that is down, and back once it is done.
// Faults: F21.
func TestALoadingServerHasNoVote(t *testing.T) {
	testaid.Nightly(t, "it waits out a quarantine, with leases of two seconds")
	t.Parallel()
	rs := start(t, 3, "--key-load-delay", "2000", "--loading-process-events-interval-bytes", "1024")
	o := shortOptions() // they are in quarantine then
	o.ConnectWait = 500 * time.Millisecond
	lk := rs.open(o)
	warmUp(t, lk)
	for i := range 3 {
		rs.Text(i, "EVAL", "for i = 1, 1000 do redis.call('SET', 'filler' .. i, string.rep('x', 100)) end return 'ok'", "0")
		rs.Text(i, "SAVE")
	}
	rs.Kill(0, 1)
	for _, i := range []int{0, 1} {
		go func() { _ = rs.Servers[i].Restart(context.Background()) }()
	}
	seen := false
	await.True(t, patience, "LOADING is among the votes, then a lease is taken", func() bool {
		l, err := lk.TryAcquire(context.Background(), "x", nil)
		if err == nil {
			release(t, l)
			return true
		}
		wantErrors(t, err, []error{redlock.ErrNoQuorum}, redlock.ErrHeld)
		for _, v := range votes(t, err) {
			seen = seen || (v.Err != nil && strings.Contains(v.Err.Error(), "LOADING"))
		}
		return false
	})
	if !seen {
		t.Error("no vote said LOADING")
	}
}

// The connection is reset in the middle of a request, or of a reply.
// Whatever ran is undone, and the next attempt of the same caller wins.
// Faults: F31, F34.
func TestAResetAmidAPipelineLeavesNothing(t *testing.T) {
	t.Parallel()
	rs := startProxied(t, 3)
	lk := rs.open(nil)
	warmUp(t, lk)
	for _, d := range []faultproxy.Direction{faultproxy.ToServer, faultproxy.ToClient} {
		for _, after := range []int64{0, 1, 7, 40, 200} {
			for i := range 2 {
				rs.Proxies[i].CutAfter(d, after)
			}
			l := mustAcquire(t, lk, fmt.Sprintf("direction %v after %d", d, after), &redlock.AcquireOptions{TTL: longTTL})
			_ = l.Release(context.Background()) // may meet the cut itself
			for i := range 2 {
				rs.Proxies[i].CutAfter(d, -1)
			}
		}
	}
	rs.awaitNoLeases(rs.All()...)
}

// An acquire that the network held back is followed by its release on the same
// connection, and leaves nothing. Package quorum tests the other order.
func TestAHeldBackAcquireIsUndone(t *testing.T) {
	t.Parallel()
	rs := startProxied(t, 3)
	lk := rs.open(&redlock.Options{NodeTimeout: shortTimeout, ConnectWait: 300 * time.Millisecond})
	awaitRecovery(t, lk)
	rs.SetMode(faultproxy.ToServer, faultproxy.Hold, 0, 1)
	_, err := lk.TryAcquire(t.Context(), "x", &redlock.AcquireOptions{TTL: longTTL})
	wantErrors(t, err, []error{redlock.ErrNoQuorum})
	if !redlock.MayBeHeld(err) {
		t.Error("an acquire is under way somewhere, and MayBeHeld says no")
	}
	rs.SetMode(faultproxy.ToServer, faultproxy.Pass, 0, 1)
	awaitRecovery(t, lk)
	rs.awaitNoLeases(rs.All()...)
}

// Names that are free leave nothing but a bounded number of counters,
// and a name that comes again has a larger token.
// Faults: F76, B107.
func TestFreeNamesLeaveNothingAtScale(t *testing.T) {
	t.Parallel()
	rs := start(t, 1)
	lk := rs.open(longLeases)
	rs.outrunClocks()
	first := mustAcquire(t, lk, "name 0", nil)
	release(t, first)
	for i := range scaled(200, 6000) {
		release(t, mustAcquire(t, lk, fmt.Sprintf("name %d", i), nil))
	}
	again := mustAcquire(t, lk, "name 0", nil)
	release(t, again)
	if again.Token() <= first.Token() {
		t.Errorf("token %d after %d", again.Token(), first.Token())
	}
	rs.awaitNoLeases(0)
	keys, err := rs.Do(0, "KEYS", "*").AsStrSlice()
	// The record of the clock is stored only after a quick answer.
	if keys = slices.DeleteFunc(keys, func(k string) bool { return k == "redlock:clock" }); err != nil || len(keys) != 4 {
		t.Errorf("got the keys %q, want the guard, the process, its evictions and the counters (%v)", keys, err)
	}
	shards, err := rs.Do(0, "ZRANGE", counters, "0", "-1").AsIntSlice()
	if err != nil || len(shards) == 0 || slices.Min(shards) < 0 || slices.Max(shards) >= 4096 {
		t.Errorf("the counters are %v, want some of 4096 (%v)", shards, err)
	}
}

// TestAnotherServerBehindTheAddress: a load balancer behind one address, or a name
// that moved, sends calls to another server than the one that was checked. It does not
// have the guard, whatever it stores.
// Faults: F37, F78.
func TestAnotherServerBehindTheAddress(t *testing.T) {
	t.Parallel()
	rs := startProxied(t, 3)
	stranger := start(t, 1)
	var seen eventLog
	lk := rs.open(&redlock.Options{Observer: seen.observe})
	l := mustAcquire(t, lk, "x", &redlock.AcquireOptions{TTL: longTTL})
	rs.awaitLease("x", 0, 1, 2)
	// The stranger has this lock's guard, copied from the node whose place it
	// takes, and none of its leases.
	guard := rs.Text(0, "GET", "redlock:node")
	stranger.Text(0, "SET", "redlock:node", guard)
	rs.Proxies[0].Retarget(stranger.Servers[0].Addr())
	rs.Proxies[0].Cut()
	await.True(t, patience, "the other server is noticed", func() bool {
		release(t, mustAcquire(t, lk, "y", nil))
		return seen.count(redlock.EventNodeQuarantined, "") > 0
	})
	if l.Context().Err() != nil {
		t.Errorf("the lease ended: %v", context.Cause(l.Context()))
	}
	release(t, l)
}
