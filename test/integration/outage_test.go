package integration

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fault"
	"example.com/redlock/test/internal/fixture"
)

// TestQuorumIsOfTheNodesConfigured: a client that starts while two of five nodes
// are down needs three all the same.
// Faults: B20.
func TestQuorumIsOfTheNodesConfigured(t *testing.T) {
	t.Parallel()
	rs := start(t, 5)
	rs.Kill(3, 4)
	a := rs.open(&redlock.Options{ConnectWait: 500 * time.Millisecond})
	warmUp(t, a)
	rs.Restart(3, 4)
	b := rs.open(nil)
	warmUp(t, b)
	var ts tenures
	var wg sync.WaitGroup
	for by, lk := range map[string]*redlock.Locker{"a": a, "b": b} {
		wg.Go(func() {
			for range 15 {
				l := mustAcquire(t, lk, "x", nil)
				ts.work(l, by, time.Millisecond)
				release(t, l)
			}
		})
	}
	wg.Wait()
	ts.check(t)
	rs.Kill(2, 3, 4)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	_, err := a.TryAcquire(ctx, "x", nil) // two of the dead were in quarantine
	wantErrors(t, err, []error{redlock.ErrNoQuorum}, redlock.ErrHeld, redlock.ErrQuarantined)
	var q *redlock.QuorumError
	if errors.As(err, &q) && q.Need != 3 {
		t.Errorf("a needs %d of five", q.Need)
	}
}

// TestAMinorityThatCannotVote is data, not a failure.
// Faults: B85.
func TestAMinorityThatCannotVote(t *testing.T) {
	t.Parallel()
	const password = "s3cret/of:node@3"
	for name, bad := range map[string]struct {
		url      func(t *testing.T, rs *redisServers) string
		standing string
		reason   error
	}{
		"refused": {func(t *testing.T, rs *redisServers) string {
			rs.Kill(2)
			return rs.Servers[2].URL()
		}, "unreachable", redlock.ErrNoQuorum},
		"TLS to a server without": {func(_ *testing.T, rs *redisServers) string {
			return strings.Replace(rs.Servers[2].URL(), "redis:", "rediss:", 1)
		}, "unreachable", redlock.ErrNoQuorum},
		"wrong password": {func(_ *testing.T, rs *redisServers) string {
			rs.Text(2, "CONFIG", "SET", "requirepass", "an0ther")
			return "redis://:s3cret%2Fof%3Anode%403@" + rs.Servers[2].Addr()
		}, "unfit", redlock.ErrNotPermitted},
		"no password": {func(_ *testing.T, rs *redisServers) string {
			rs.Text(2, "CONFIG", "SET", "requirepass", "an0ther")
			return rs.Servers[2].URL()
		}, "unfit", redlock.ErrNotPermitted},
		"silent port": {func(t *testing.T, rs *redisServers) string {
			return "redis://" + fixture.Deaf(t)
		}, "unreachable", redlock.ErrNoQuorum},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rs := start(t, 3)
			var text testaid.Buffer
			url := bad.url(t, rs)
			lk := openBesideBadNode(t, append(rs.URLs()[:2], url), redlock.Options{
				Logger: slog.New(slog.NewTextHandler(&text, &slog.HandlerOptions{Level: slog.LevelDebug})),
			})
			worksWithoutTheThird(t, lk)
			states := lk.Nodes(t.Context())
			if s := states[2]; s.Standing != bad.standing || !errors.Is(s.Err, bad.reason) {
				t.Errorf("the third node: %+v, want standing %s and %v", s, bad.standing, bad.reason)
			}
			for _, s := range states[:2] {
				if s.Standing != "ok" || s.Err != nil || s.RunID == "" || s.Version == "" {
					t.Errorf("a good node: %+v", s)
				}
			}
			rs.occupy("held", "e", time.Minute, 0, 1)
			_, err := lk.TryAcquire(t.Context(), "held", nil)
			wantErrors(t, err, []error{redlock.ErrHeld})
			closeLocker(t, lk) // which delivers the rest of the log
			logged(t, &text, "redlock: node does not")
			told := fmt.Sprintf("%v %+v %v %v %s", err, err, votes(t, err), states, text.String())
			for _, secret := range []string{password, "s3cret", "an0ther"} {
				if strings.Contains(told, secret) {
					t.Errorf("%q is told: %s", secret, told)
				}
			}
		})
	}
}

// worksWithoutTheThird takes leases, the first one at leisure and the others at
// the first try.
func worksWithoutTheThird(t *testing.T, lk *redlock.Locker) {
	t.Helper()
	l := mustAcquire(t, lk, "x", nil)
	if err := l.Extend(t.Context()); err != nil {
		t.Error(err)
	}
	release(t, l)
	for round := range 5 {
		l, err := lk.TryAcquire(t.Context(), fmt.Sprint("x", round), &redlock.AcquireOptions{MaxAttempts: 1})
		if err != nil {
			t.Errorf("the first try of round %d: %v", round, err)
			continue
		}
		release(t, l)
	}
}

// TestAWrongPasswordFailsAtOnce: credentials that no node takes end at once, with the
// reason, and are told nowhere.
// Faults: F40.
func TestAWrongPasswordFailsAtOnce(t *testing.T) {
	t.Parallel()
	rs := start(t, 3, "--requirepass", "right")
	var urls []string
	for _, s := range rs.Servers {
		urls = append(urls, "redis://user:wr0ngpass@"+s.Addr())
	}
	var text testaid.Buffer
	lk := open(t, urls, &redlock.Options{ConnectWait: endless, Logger: slog.New(slog.NewTextHandler(&text, nil))})
	err := refusal(t, lk, "x")
	wantErrors(t, err, []error{redlock.ErrUnfit, redlock.ErrNotPermitted}, redlock.ErrHeld)
	told := fmt.Sprintf("%v %+v %v %v", err, err, votes(t, err), lk.Nodes(t.Context()))
	closeLocker(t, lk) // which delivers the rest of the log
	logged(t, &text, "node does not vote")
	told += text.String()
	if strings.Contains(told, "wr0ngpass") {
		t.Errorf("the password is told: %s", told)
	}
}

// TestVotesAreVisible: two taken, two down and one granted is no outage,
// and the error says what each node answered.
// Faults: B86.
func TestVotesAreVisible(t *testing.T) {
	t.Parallel()
	rs := startProxied(t, 5)
	lk := rs.open(nil)
	warmUp(t, lk)
	rs.SetRoundTrip(20*time.Millisecond, 0, 1) // the verdict is clear before these have named the holder
	rs.occupy("x", "e", time.Minute, 0, 1)
	rs.Kill(3, 4)
	_, err := lk.TryAcquire(t.Context(), "x", &redlock.AcquireOptions{TTL: longTTL})
	wantErrors(t, err, []error{redlock.ErrHeld}, redlock.ErrNoQuorum)
	for i, v := range votes(t, err) {
		want := []string{"refused", "refused", "granted", "failed", "failed"}[i]
		if string(v.Outcome) != want || !strings.HasPrefix(v.Node, rs.Proxies[i].Addr()) {
			t.Errorf("vote %d is %+v, want %s", i+1, v, want)
		}
		if want == "refused" && (v.Owner != "rival" || v.Remaining < 20*time.Second) {
			t.Errorf("the refusal does not name the holder: %+v", v)
		}
		if want == "failed" && v.Err == nil {
			t.Errorf("the failure has no reason: %+v", v)
		}
	}
	rs.awaitNoLeases(2)
}

// TestARestartedNodeIsQuarantined: a node that comes back empty is told about,
// and locks go on, before, during and after.
func TestARestartedNodeIsQuarantined(t *testing.T) {
	testaid.Nightly(t, "it waits out a quarantine, with leases of two seconds")
	t.Parallel()
	rs := start(t, 3)
	lk, events := rs.observed(&redlock.Options{MaxTTL: 2 * time.Second, TTL: 2 * time.Second})
	l := mustAcquire(t, lk, "long", &redlock.AcquireOptions{TTL: 2 * time.Second})
	rs.Kill(0)
	warmUp(t, lk)
	events.await(t, redlock.EventNodeDown, "", 0)
	restarted := time.Now()
	rs.Restart(0)
	events.await(t, redlock.EventNodeQuarantined, "", 0)
	// An earlier "up" may come of a hello that was answered just before the kill.
	await.True(t, patience, "the node is reported as up", func() bool {
		return events.count(redlock.EventNodeUp, "") == events.count(redlock.EventNodeDown, "")
	})
	warmUp(t, lk)
	await.True(t, patience, "the restarted node has the lease again", func() bool { return rs.held(0, "long") != "" })
	events.await(t, redlock.EventNodeLifted, "", 0)
	const q = 3020 * time.Millisecond // the longest lease, 1 % for clocks, and half of it for attempts
	if took := time.Since(restarted); took < q {
		t.Errorf("the node votes after %v, want %v at least", took, q)
	}
	warmUp(t, lk)
	if err := l.Context().Err(); err != nil {
		t.Errorf("the lease ended: %v", context.Cause(l.Context()))
	}
	release(t, l)
	rs.awaitNoLeases(rs.All()...)
}

// TestARestartWithItsDataIsQuarantined: the guard on the node names the process
// that wrote it, and nobody can tell what else it lost. The lease that it still has is kept up.
// Faults: F03.
func TestARestartWithItsDataIsQuarantined(t *testing.T) {
	t.Parallel()
	rs := start(t, 3, "--appendonly", "yes", "--appendfsync", "always")
	events := &eventLog{}
	a := rs.open(nil)
	l := mustAcquire(t, a, "x", &redlock.AcquireOptions{TTL: longTTL})
	rs.awaitLease("x", 0)
	rs.Restart(0)
	if rs.held(0, "x") == "" {
		t.Error("the node has forgotten the lease")
	}
	b := rs.open(&redlock.Options{Observer: events.observe})
	warmUp(t, b)
	events.exactly(t, 1, redlock.EventNodeQuarantined, "")
	warmUp(t, a)
	release(t, l)
	rs.awaitNoLeases(rs.All()...)
}

// TestFlushedNode: FLUSHALL takes the guard too, without a reconnect.
func TestFlushedNode(t *testing.T) {
	t.Parallel()
	rs := start(t, 3)
	lk, events := rs.observed(&redlock.Options{MaxTTL: firmTTL, TTL: firmTTL})
	l := mustAcquire(t, lk, "x", nil)
	rs.awaitLease("x", 1)
	rs.Inject(fault.Flush, 1)
	events.await(t, redlock.EventNodeQuarantined, "", 0)
	await.True(t, patience, "the lease has joined the flushed node", func() bool { return rs.held(1, "x") != "" })
	warmUp(t, lk)
	release(t, l)
	rs.awaitNoLeases(rs.All()...)
}

// TestNodesOnlyLooks: asking the nodes who they are changes nothing.
func TestNodesOnlyLooks(t *testing.T) {
	t.Parallel()
	rs := start(t, 2)
	lk := openBlank(t, rs.URLs(), &redlock.Options{})
	for i, s := range lk.Nodes(t.Context()) {
		if s.Err != nil || s.Standing != "new" {
			t.Errorf("a blank node: %+v", s)
		}
		if rs.Text(i, "GET", "redlock:node") != "" {
			t.Errorf("node %d was declared by a look: %q", i+1, rs.Text(i, "GET", "redlock:node"))
		}
	}
	if states, err := initNodes(t, lk, &redlock.InitOptions{Force: true}); err != nil {
		t.Errorf("init: %v, %v", states, err)
	}
	for i := range rs.All() {
		if rs.Text(i, "GET", "redlock:node") == "" {
			t.Errorf("node %d was not declared by init", i+1)
		}
	}
}

// TestAnotherConfigurationIsRefused: clients that count differently would not exclude each other.
// Faults: F11, F69, F70, F71.
func TestAnotherConfigurationIsRefused(t *testing.T) {
	t.Parallel()
	shared := start(t, 5)
	few, more, others := []int{0, 1}, []int{0, 1, 2, 3, 4}, []int{0, 1, 3}
	for name, tt := range map[string]struct {
		first, second redlock.Options
		members       []int  // the servers of the second client; the first has three
		database      string // of the last of them
		field         string
	}{
		"quorum":        {second: redlock.Options{Quorum: 3}, field: "quorum: 3 here, 2 on the node"},
		"max TTL":       {second: redlock.Options{MaxTTL: time.Minute}, field: "max TTL in ms: 60000 here, 30000 on the node"},
		"lower max TTL": {second: redlock.Options{MaxTTL: 10 * time.Second}, field: "max TTL"},
		"plain keys":    {second: redlock.Options{PlainKeys: true}, field: "plain keys: true here, false on the node"},
		"no plain keys": {first: redlock.Options{PlainKeys: true}, field: "plain keys: false here, true on the node"},
		"cluster":       {second: redlock.Options{Cluster: "other"}, field: "initialised as cluster"},
		"fewer":         {first: redlock.Options{Quorum: 3}, second: redlock.Options{Quorum: 2}, members: few, field: "list of nodes"},
		"other nodes":   {members: others, field: "list of nodes"},
		"database":      {database: "/1", field: "list of nodes"},
		"two more":      {members: more, field: "number of nodes: 5 here, 3 on the node"},
		"two more, one cluster": {
			first: redlock.Options{Cluster: "c"}, second: redlock.Options{Cluster: "c"}, members: more, field: "number of nodes",
		},
	} {
		t.Run(name, func(t *testing.T) {
			if tt.members == nil {
				tt.members = []int{0, 1, 2}
			}
			rs := shared.sharedWith(t)
			rs.Inject(fault.Flush, rs.All()...)
			tt.first.TTL, tt.second.TTL = longTTL, min(longTTL, cmp.Or(tt.second.MaxTTL, longTTL))
			a := open(t, rs.URLs()[:3], &tt.first)
			warmUp(t, a)
			var urls []string
			for _, i := range tt.members {
				urls = append(urls, rs.URLs()[i])
			}
			urls[len(urls)-1] += tt.database
			tt.second.ConnectWait = endless
			refusedForItsField(t, open(t, urls, &tt.second), tt.field)
			warmUp(t, a)
			for _, i := range rs.All() { // with plain keys no pattern finds them
				if tt.first.PlainKeys || tt.second.PlainKeys {
					if got := rs.Text(i, "GET", "x"); got != "" {
						t.Errorf("node %d: the second client stored %q", i+1, got)
					}
				}
			}
			rs.awaitNoLeases(rs.All()...)
		})
	}
}

// refusedForItsField takes no lease, twice, because of what the first client had declared.
func refusedForItsField(t *testing.T, b *redlock.Locker, field string) {
	t.Helper()
	for range 2 {
		err := refusal(t, b, "x")
		wantErrors(t, err, []error{redlock.ErrMismatch}, redlock.ErrHeld)
		if err != nil && !strings.Contains(err.Error(), field) {
			t.Errorf("%v does not say %q", err, field)
		}
	}
	mismatches := 0
	for _, s := range b.Nodes(t.Context()) {
		if s.Standing == "mismatch" && errors.Is(s.Err, redlock.ErrMismatch) && strings.Contains(s.Err.Error(), field) {
			mismatches++
		}
	}
	if mismatches < 2 {
		t.Errorf("%d nodes say that they have another configuration: %+v", mismatches, b.Nodes(t.Context()))
	}
}

// TestOneServerGivenTwice counts once, under whatever addresses.
// Faults: F38.
func TestOneServerGivenTwice(t *testing.T) {
	t.Parallel()
	rs := start(t, 2)
	twin := fixture.Proxy(t, rs.Servers[0].Addr())
	lk := open(t, append(rs.URLs(), twin.URL()), nil)
	for range 10 {
		warmUp(t, lk) // two servers are a quorum of three nodes
	}
	twins := []string{rs.Servers[0].Addr() + "/0", twin.Addr() + "/0"}
	unfit := 0
	for _, s := range lk.Nodes(t.Context()) {
		var u *redlock.UnfitError
		if errors.As(s.Err, &u) {
			unfit++
			if u.Reason != backend.UnfitSameServer || s.Node == u.Other || !slices.Contains(twins, s.Node) || !slices.Contains(twins, u.Other) {
				t.Errorf("%+v, want that it is the same server as the other of %v", s, twins)
			}
		}
	}
	if unfit != 1 {
		t.Errorf("%d nodes are unfit, want one of the two that are one", unfit)
	}
	rs.Kill(1)
	_, err := lk.Acquire(t.Context(), "x", &redlock.AcquireOptions{Wait: time.Second})
	wantErrors(t, err, []error{redlock.ErrNoQuorum}, redlock.ErrHeld)

	both := open(t, []string{rs.Servers[0].URL(), twin.URL()}, &redlock.Options{Cluster: "both"})
	_, err = both.Acquire(t.Context(), "x", &redlock.AcquireOptions{Wait: time.Second})
	if err == nil {
		t.Error("one server was counted as two nodes")
	}
}

// TestUnfitServers are refused with the reason, a member of a cluster among
// them: the keys of a lock need not be in one slot.
// Faults: B81.
func TestUnfitServers(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		args   []string
		reason string
	}{
		"cluster": {[]string{"--cluster-enabled", "yes"}, "cluster"},
		"replica": {[]string{"--replicaof", replicaOf(fixture.Deaf(t))}, "replica"},
		"no EVAL": {[]string{"--rename-command", "EVAL", "", "--rename-command", "EVALSHA", ""}, "does not support EVAL"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rs := start(t, 1, tt.args...)
			lk := rs.open(&redlock.Options{ConnectWait: connectWaitBeforeRefusal(tt.reason)})
			err := refusal(t, lk, "x")
			wantErrors(t, err, []error{redlock.ErrUnfit}, redlock.ErrHeld)
			if err != nil && !strings.Contains(err.Error(), tt.reason) {
				t.Errorf("%v does not say %q", err, tt.reason)
			}
			good := start(t, 2)
			lk = openBesideBadNode(t, append(good.URLs(), rs.URLs()...), redlock.Options{})
			warmUp(t, lk) // one that is unfit does not hinder the others
		})
	}
}

// TestOldDataUnderTheSameProcessIsNoticed: DEBUG RELOAD brings a snapshot back, with
// the same incarnation and the same guard. The token counter gives it away.
// Faults: F15.
func TestOldDataUnderTheSameProcessIsNoticed(t *testing.T) {
	t.Parallel()
	rs := start(t, 3, "--enable-debug-command", "yes")
	lk, events := rs.observed(&redlock.Options{})
	warmUp(t, lk)
	rs.Text(1, "SAVE")
	// The client must have read the counter of the second node, so the lease has to need that vote.
	rs.occupy("x", "f", longTTL, 2)
	mustAcquire(t, lk, "x", &redlock.AcquireOptions{TTL: longTTL})
	caughtUp(t, lk, 2)
	rs.forget("x", 2) // now the second node's vote would make a second holder
	guard := rs.Text(1, "GET", "redlock:node")
	rs.Text(1, "DEBUG", "RELOAD", "NOSAVE")
	if rs.held(1, "x") != "" || rs.Text(1, "GET", "redlock:node") != guard {
		t.Fatal("the snapshot is not back")
	}
	await.True(t, patience, "the node is in quarantine", func() bool {
		b, err := lk.TryAcquire(t.Context(), "x", &redlock.AcquireOptions{MaxAttempts: 1})
		if err == nil {
			release(t, b)
			t.Fatal("two holders")
		}
		return events.count(redlock.EventNodeQuarantined, "") == 1
	})
}
