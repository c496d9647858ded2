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
	"example.com/redlock/testkit/await"
	"example.com/redlock/testkit/faultproxy"
)

// The faults of the catalogue that a server or the way to it can have without
// losing its memory. Each is done to a minority, which must cost nothing but
// that vote, and to a majority, which must fail in time and leave nothing.

// fault does something to the given nodes and returns how to end it.
type fault func(ns *nodes, which ...int) (heal func())

// Faults: F22, F24, F25, F28, F29, F30, F36.
func TestFaultsOfNodes(t *testing.T) {
	t.Parallel()
	for name, f := range map[string]fault{
		"busy script": busyScript,
		"sleeping":    sleeping,
		"stopped":     stopped,
		"black hole": func(ns *nodes, which ...int) func() {
			return blackHole(ns, faultproxy.Swallow, which...)
		},
		"replies lost": func(ns *nodes, which ...int) func() {
			ns.mode(faultproxy.ToClient, faultproxy.Swallow, which...)
			return func() { ns.mode(faultproxy.ToClient, faultproxy.Pass, which...) }
		},
		"disk stall": diskStall,
		"half open": func(ns *nodes, which ...int) func() {
			return blackHole(ns, faultproxy.Hold, which...)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ns := startProxied(t, 5, "--enable-debug-command", "yes", "--appendonly", "yes", "--appendfsync", "no", "--busy-reply-threshold", "500")
			// The busy scripts take the processors from the healthy nodes, which then need 100 ms.
			lk := ns.open(&redlock.Options{NodeTimeout: 300 * time.Millisecond, ConnectWait: time.Second})
			warm(t, lk)
			await.True(t, patience, "all nodes know us", func() bool { return len(fitNodes(lk)) == 5 })

			heal := f(ns, 3, 4)
			within(t, time.Second, "a cycle without a minority", func() {
				l := take(t, lk, "minority", &redlock.AcquireOptions{TTL: longTTL})
				if err := l.Extend(t.Context()); err != nil {
					t.Errorf("extend: %v", err)
				}
				release(t, l)
			})
			undo := f(ns, 2)
			within(t, 2*time.Second, "an attempt without a majority", func() {
				_, err := lk.TryAcquire(t.Context(), "majority", &redlock.AcquireOptions{TTL: longTTL})
				is(t, err, []error{redlock.ErrNoQuorum}, redlock.ErrHeld, context.DeadlineExceeded)
			})
			ns.empty(undone, 0, 1)
			undo()
			heal()
			within(t, 10*time.Second, "a cycle afterwards", func() {
				release(t, take(t, lk, "majority", &redlock.AcquireOptions{TTL: longTTL}))
			})
			ns.empty(undone+5*time.Second, ns.all()...)
		})
	}
}

func fitNodes(lk *redlock.Locker) (fit []string) {
	for _, n := range lk.Nodes(context.Background()) {
		if n.Err == nil {
			fit = append(fit, n.Node)
		}
	}
	return fit
}

func blackHole(ns *nodes, m faultproxy.Mode, which ...int) func() {
	ns.mode(faultproxy.ToServer, m, which...)
	ns.mode(faultproxy.ToClient, m, which...)
	return func() {
		ns.mode(faultproxy.ToServer, faultproxy.Pass, which...)
		ns.mode(faultproxy.ToClient, faultproxy.Pass, which...)
	}
}

func stopped(ns *nodes, which ...int) func() {
	ns.freeze(which...)
	return func() { ns.thaw(which...) }
}

// busyScript keeps servers in somebody's endless script: silent at first, and
// after a while answering BUSY to everybody.
func busyScript(ns *nodes, which ...int) func() {
	return background(ns, `EVAL "while true do end" 0`, []string{"SCRIPT", "KILL"}, which...)
}

// sleeping is a server in a long operation: it neither reads nor answers, then
// carries out what has gathered.
func sleeping(ns *nodes, which ...int) func() {
	return background(ns, "DEBUG SLEEP 4", nil, which...)
}

// diskStall is a disk that takes two seconds for each write that a server has to
// have made before it answers.
func diskStall(ns *nodes, which ...int) func() {
	set := func(us string) {
		for _, i := range which {
			ns.text(i, "DEBUG", "AOF-FLUSH-SLEEP", us)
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
	t.Parallel()
	ns := start(t, 5)
	// Shorter than they stand still: some votes are given after we gave up on them.
	lk := ns.open(&redlock.Options{NodeTimeout: 25 * time.Millisecond, ConnectWait: 2 * time.Second})
	warm(t, lk)
	for _, throttled := range [][]int{{3, 4}, {2, 3, 4}} {
		stop := throttle(ns, throttled...)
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
			pass(2 * time.Millisecond) // long enough for a second holder to come in
			inside.Add(-1)
			_ = l.Release(context.Background()) // may not be confirmed in time
		})
		stop()
		ns.empty(undone+5*time.Second, ns.all()...)
	}
}

// throttle stops and continues servers in turns until it is told to end.
func throttle(ns *nodes, which ...int) (stop func()) {
	end, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		for {
			ns.freeze(which...)
			pass(45 * time.Millisecond)
			ns.thaw(which...)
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
func background(ns *nodes, start string, stop []string, which ...int) func() {
	var replies []*bufio.Reader
	for _, i := range which {
		conn, r := ns.dial(i, "SELECT 0")
		// The server reads this before what a client sends later.
		if _, err := fmt.Fprintln(conn, start); err != nil {
			ns.t.Fatal(err)
		}
		replies = append(replies, r)
	}
	return func() {
		for _, i := range which {
			if stop == nil {
				continue
			}
			other := connect(ns.t, ns.servers[i].Addr())
			await.True(ns.t, patience, "the script is killed", func() bool {
				return other.Do(context.Background(), other.B().Arbitrary(stop...).Build()).Error() == nil
			})
			other.Close()
		}
		for _, r := range replies {
			line(ns.t, r)
		}
	}
}

// A server that is reading its data answers LOADING. It is refused like a
// server that is down, and back once it is done.
// Faults: F21.
func TestALoadingServerHasNoVote(t *testing.T) {
	t.Parallel()
	ns := start(t, 3, "--key-load-delay", "2000", "--loading-process-events-interval-bytes", "1024")
	o := shortOptions() // they are in quarantine then
	o.ConnectWait = 500 * time.Millisecond
	lk := ns.open(o)
	warm(t, lk)
	for i := range 3 {
		ns.text(i, "EVAL", "for i = 1, 1000 do redis.call('SET', 'filler' .. i, string.rep('x', 100)) end return 'ok'", "0")
		ns.text(i, "SAVE")
	}
	ns.kill(0, 1)
	for _, i := range []int{0, 1} {
		go func() { _ = ns.servers[i].Restart(context.Background()) }()
	}
	seen := false
	await.True(t, patience, "LOADING is among the votes, then a lease is taken", func() bool {
		l, err := lk.TryAcquire(context.Background(), "x", nil)
		if err == nil {
			release(t, l)
			return true
		}
		is(t, err, []error{redlock.ErrNoQuorum}, redlock.ErrHeld)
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
	ns := startProxied(t, 3)
	lk := ns.open(nil)
	warm(t, lk)
	for _, d := range []faultproxy.Direction{faultproxy.ToServer, faultproxy.ToClient} {
		for _, after := range []int64{0, 1, 7, 40, 200} {
			for i := range 2 {
				ns.proxies[i].CutAfter(d, after)
			}
			l := take(t, lk, fmt.Sprintf("direction %v after %d", d, after), &redlock.AcquireOptions{TTL: longTTL})
			_ = l.Release(context.Background()) // may meet the cut itself
			for i := range 2 {
				ns.proxies[i].CutAfter(d, -1)
			}
		}
	}
	ns.empty(undone, ns.all()...)
}

// An acquire that the network held back is followed by its release on the same
// connection, and leaves nothing. Package quorum tests the other order.
func TestAHeldBackAcquireIsUndone(t *testing.T) {
	t.Parallel()
	ns := startProxied(t, 3)
	lk := ns.open(&redlock.Options{NodeTimeout: 50 * time.Millisecond, ConnectWait: 300 * time.Millisecond})
	warm(t, lk)
	ns.mode(faultproxy.ToServer, faultproxy.Hold, 0, 1)
	_, err := lk.TryAcquire(t.Context(), "x", &redlock.AcquireOptions{TTL: longTTL})
	is(t, err, []error{redlock.ErrNoQuorum})
	if !redlock.MayBeHeld(err) {
		t.Error("an acquire is under way somewhere, and MayBeHeld says no")
	}
	ns.mode(faultproxy.ToServer, faultproxy.Pass, 0, 1)
	within(t, 2*time.Second, "the next lease", func() { back(t, lk) })
	ns.empty(undone, ns.all()...)
}

// Names that are free leave nothing but a bounded number of counters,
// and a name that comes again has a larger token.
// Faults: F76, B107.
func TestFreeNamesLeaveNothingAtScale(t *testing.T) {
	t.Parallel()
	ns := start(t, 1)
	lk := ns.open(nil)
	ns.outrunClocks()
	first := take(t, lk, "name 0", nil)
	release(t, first)
	for i := range scaled(200, 6000) {
		release(t, take(t, lk, fmt.Sprintf("name %d", i), nil))
	}
	again := take(t, lk, "name 0", nil)
	release(t, again)
	if again.Token() <= first.Token() {
		t.Errorf("token %d after %d", again.Token(), first.Token())
	}
	ns.empty(undone, 0)
	keys, err := ns.do(0, "DBSIZE").AsInt64()
	if err != nil || keys != 5 {
		t.Errorf("%d keys, want the guard, the process, its evictions, the counters and the record of the clock (%v)", keys, err)
	}
	shards, err := ns.do(0, "ZRANGE", counters, "0", "-1").AsIntSlice()
	if err != nil || len(shards) == 0 || slices.Min(shards) < 0 || slices.Max(shards) >= 4096 {
		t.Errorf("the counters are %v, want some of 4096 (%v)", shards, err)
	}
}

// TestAnotherServerBehindTheAddress: a load balancer behind one address, or a name
// that moved, sends calls to another server than the one that was greeted. It does not
// have the guard, whatever it stores.
// Faults: F37, F78.
func TestAnotherServerBehindTheAddress(t *testing.T) {
	t.Parallel()
	ns := startProxied(t, 3)
	stranger := start(t, 1)
	var seen log
	lk := ns.open(&redlock.Options{Observer: seen.observe})
	l := take(t, lk, "x", &redlock.AcquireOptions{TTL: longTTL})
	ns.reached("x", 0, 1, 2)
	// The stranger has this lock's guard, copied from the node whose place it
	// takes, and none of its leases.
	guard := ns.text(0, "GET", "redlock:node")
	stranger.text(0, "SET", "redlock:node", guard)
	ns.proxies[0].Retarget(stranger.servers[0].Addr())
	ns.proxies[0].Cut()
	await.True(t, patience, "the other server is noticed", func() bool {
		release(t, take(t, lk, "y", nil))
		return seen.count(redlock.EventNodeQuarantined, "") > 0
	})
	if l.Context().Err() != nil {
		t.Errorf("the lease ended: %v", context.Cause(l.Context()))
	}
	release(t, l)
}
