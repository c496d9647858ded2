package integration

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testutil/testaid"
)

// Names of any bytes and lengths up to the limit are different locks.
// Faults: F75.
func TestAnyNameCanBeLocked(t *testing.T) {
	t.Parallel()
	rs := start(t, 3)
	a, b := rs.open(nil), rs.open(nil)
	var leases []*redlock.Lease
	for _, name := range []string{
		"a", "{a}", "a}b", "{a}b{c", "a\x00b", "\xff\xfe", "\xfe\xff", "~shared", "~readers", "~broken", "redlock",
		" ", "a b", "{", "}", "{a}b", "a\r\nSET x y", "\x00\xff\xfe", "~broken x", "*", "ключ", "node", "tokens",
		strings.Repeat("n", 511), strings.Repeat("n", 512), strings.Repeat("\x00", 512), strings.Repeat("\xff", 512),
	} {
		l := mustAcquire(t, a, name, &redlock.AcquireOptions{TTL: longTTL, Owner: "o w ~ {ñ}"})
		_, err := b.TryAcquire(t.Context(), name, nil)
		wantErrors(t, err, []error{redlock.ErrHeld})
		if s, err := b.Inspect(t.Context(), name); err != nil || !s.Held || s.Owner != "o w ~ {ñ}" || s.Token != l.Token() {
			t.Errorf("Inspect(%q) returned %+v, %v; want it held, with the lease's owner and token %d", name, s, err, l.Token())
		}
		handle, err := l.Handle()
		if err != nil {
			t.Fatal(err)
		}
		moved, err := b.Resume(t.Context(), handle, nil)
		if err != nil {
			t.Fatalf("Resume of %q returned %v, want a lease", name, err)
		}
		if moved.Name() != name {
			t.Errorf("%q became %q", name, moved.Name())
		}
		if err := moved.Extend(t.Context()); err != nil {
			t.Error(err)
		}
		leases = append(leases, moved)
	}
	for _, l := range leases {
		release(t, l)
	}
	rs.awaitNoLeases(rs.All()...)
}

// TestPlainKeys excludes, and is excluded by, clients that know nothing of us.
// Faults: F74.
func TestPlainKeys(t *testing.T) {
	t.Parallel()
	rs := start(t, 3)
	lk := rs.open(&redlock.Options{PlainKeys: true, ConnectWait: endless})
	l := mustAcquire(t, lk, "job", nil)
	for _, i := range rs.All() {
		await.True(t, patience, "the lease is on every node", func() bool { return rs.Text(i, "GET", "job") != "" })
		if got := rs.Text(i, "SET", "job", "other", "NX", "PX", "1000"); got != "" {
			t.Errorf("SET NX beside our lease: %q", got)
		}
	}
	release(t, l)
	for _, i := range rs.All() {
		await.True(t, patience, "the key is gone", func() bool { return rs.Text(i, "SET", "job", "other", "NX", "PX", "30000") == "OK" })
	}
	_, err := lk.TryAcquire(t.Context(), "job", nil)
	wantErrors(t, err, []error{redlock.ErrHeld})
	for _, i := range rs.All() {
		if err := rs.Do(i, "PEXPIRE", "job", "300").Error(); err != nil {
			t.Fatal(err)
		}
	}
	release(t, mustAcquire(t, lk, "job", nil)) // when the other's TTL is over

	for _, i := range rs.All() {
		rs.Text(i, "SET", "settings", "of the application")
		if err := rs.Do(i, "HSET", "hash", "f", "v").Error(); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"settings", "hash"} {
		err := refusal(t, lk, name)
		wantErrors(t, err, []error{redlock.ErrForeignKey}, redlock.ErrNoQuorum)
		wantErrors(t, lk.Break(t.Context(), name, &redlock.BreakOptions{Now: true}), []error{redlock.ErrForeignKey})
	}
	for _, i := range rs.All() {
		if rs.Text(i, "GET", "settings") != "of the application" || rs.Text(i, "HGET", "hash", "f") != "v" {
			t.Errorf("node %d: a key that is not ours was touched", i+1)
		}
	}
}

// TestLeasesAreKeptWithoutMemory: what is held can be kept and given back on servers that can
// store nothing more.
// Faults: F18.
func TestLeasesAreKeptWithoutMemory(t *testing.T) {
	t.Parallel()
	rs := start(t, 3)
	lk := rs.open(&redlock.Options{ConnectWait: 300 * time.Millisecond})
	l := mustAcquire(t, lk, "x", &redlock.AcquireOptions{TTL: longTTL})
	limit := func(bytes string) {
		for _, i := range rs.All() {
			rs.Text(i, "CONFIG", "SET", "maxmemory", bytes)
		}
	}
	limit("1")
	for range 3 {
		if err := l.Extend(t.Context()); err != nil {
			t.Errorf("extend: %v", err)
		}
	}
	_, err := lk.TryAcquire(t.Context(), "y", nil)
	wantErrors(t, err, []error{redlock.ErrNoQuorum}, redlock.ErrHeld)
	if !strings.Contains(fmt.Sprint(err), "OOM") {
		t.Errorf("%v does not say why", err)
	}
	release(t, l)
	rs.awaitNoLeases(rs.All()...)
	limit("0")
	awaitRecovery(t, lk)
}

// TestAFlappingConnection: one node of three whose connection is cut all the
// time costs nobody a lease, nor an error, nor a key that stays.
func TestAFlappingConnection(t *testing.T) {
	testaid.Nightly(t, "each release must get through within two seconds")
	t.Parallel()
	const callers, cuts = 4, 6
	rs := startProxied(t, 3)
	events := &eventLog{}
	// The other nodes may be slow on a busy machine, and have to be waited for.
	lk := rs.open(&redlock.Options{Observer: events.observe, NodeTimeout: longTTL / 4})
	warmUp(t, lk)
	ctx, stop := context.WithCancel(t.Context())
	var working sync.WaitGroup
	defer working.Wait()
	defer stop()
	for i := range callers {
		working.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				// Each name is new: one that was just given back may not yet be free on
				// every node, and a lease needs both that are not cut.
				l := mustAcquire(t, lk, fmt.Sprint(i, "/", n), &redlock.AcquireOptions{TTL: longTTL})
				if n%3 == 0 {
					if err := l.Extend(t.Context()); err != nil {
						t.Errorf("extend: %v", err)
					}
				}
				release(t, l)
				elapse(5 * time.Millisecond) // other tests need the processor, too
			}
		})
	}
	p := rs.Proxies[0]
	ways := []func(){
		p.Cut,
		func() { p.CutAfter(faultproxy.ToClient, 0) },
		func() { p.CutAfter(faultproxy.ToServer, 100) },
	}
	for i := range cuts {
		cutUntilRedial(t, p, ways[i%len(ways)])
		if i%2 == 0 {
			continue // the next cut meets the hello
		}
		// A release is repeated for two seconds, and has to get through in that time.
		used := p.Stats().Commands
		await.True(t, patience, "the node is in use", func() bool { return p.Stats().Commands > used+commandsInUse })
	}
	stop()
	working.Wait()
	rs.awaitNoLeases(rs.All()...)
	closeLocker(t, lk) // which delivers the last events
	if n := events.count(redlock.EventLost, ""); n > 0 {
		t.Errorf("%d leases were lost", n)
	}
}

// commandsInUse is how many commands show that a client works with a node.
const commandsInUse = 50

// cutUntilRedial calls cut, and waits for the client's next connection. A cut may hit a connection
// that is not made again, such as that of the check of rights. So it is repeated if the node stays in use.
func cutUntilRedial(t *testing.T, p *faultproxy.Proxy, cut func()) {
	t.Helper()
	before := p.Stats()
	cut()
	await.True(t, patience, "the client comes again", func() bool {
		now := p.Stats()
		if now.Accepted > before.Accepted {
			return true
		}
		if now.Commands > before.Commands+commandsInUse {
			before = now
			cut()
		}
		return false
	})
}

// TestDoubledRequestsAreHarmless: the caller hears the second answer to each command. A doubled SET NX
// is refused, which costs a round, and the caller does not take itself for a rival. Nothing
// changes for readers and extensions.
// Faults: F32.
func TestDoubledRequestsAreHarmless(t *testing.T) {
	t.Parallel()
	rs := startProxied(t, 3)
	lk := rs.open(nil)
	warmUp(t, lk)
	double := func(commands int) { each(rs, func(p *faultproxy.Proxy) { p.Duplicate(commands) }) }
	for round := range 20 {
		o := &redlock.AcquireOptions{TTL: longTTL}
		if double(1 + round); round%2 == 1 {
			o.Mode, o.MaxAttempts = redlock.Shared, 1
		}
		l, err := lk.TryAcquire(t.Context(), fmt.Sprint("x", round), o)
		if err != nil {
			t.Fatal(err)
		}
		double(1 << 20)
		if err := l.Extend(t.Context()); err != nil {
			t.Error(err)
		}
		double(0)
		release(t, l)
	}
	rs.awaitNoLeases(rs.All()...)
}
