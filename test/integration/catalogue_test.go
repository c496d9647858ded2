package integration

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fault"
)

// The faults of the catalogue that are neither a loss of memory (forget_test.go,
// quarantine_test.go) nor of connections (fault_test.go): what operators, other
// programs and the servers themselves do to what a lock stores.

// One node of three crashes again and again.
// Faults: F07.
func TestACrashLoopCostsNoLease(t *testing.T) {
	t.Parallel()
	rs := start(t, 3)
	lk := rs.open(longOptions())
	l := mustAcquire(t, lk, "long", nil)
	guard := ""
	for range 4 {
		rs.Kill(0)
		release(t, mustAcquire(t, lk, "x", nil))
		rs.Restart(0)
		release(t, mustAcquire(t, lk, "x", nil))
		guard = rs.inQuarantine(0, guard)
		release(t, mustAcquire(t, lk, "x", nil))
	}
	if err := l.Extend(t.Context()); err != nil {
		t.Errorf("extend: %v", err)
	}
	release(t, l)
}

// TestDeletedKeysLetNoRivalIn: an operator deletes a lease that a quorum has, and no more, on as many
// nodes as a wider quorum leaves room for, and no rival gets the name. The holder hears of it, and
// puts the lease back where a quorum still has it; where none has, he has lost it.
// Faults: F10.
func TestDeletedKeysLetNoRivalIn(t *testing.T) {
	t.Parallel()
	rs := start(t, 5)
	lk, events := rs.observed(&redlock.Options{Quorum: 4})
	rival := rs.open(&redlock.Options{Quorum: 4})
	warmUp(t, rival)
	l := mustAcquire(t, lk, "x", &redlock.AcquireOptions{TTL: longTTL})
	rs.awaitLease("x", rs.All()...)
	rs.forget("x", 4)
	if err := l.Extend(t.Context()); err != nil {
		t.Errorf("extend: %v", err)
	}
	await.True(t, patience, "the lease is back", func() bool { return rs.held(4, "x") != "" })
	events.exactly(t, 1, redlock.EventVanished, "x")
	release(t, l)

	l = mustAcquire(t, lk, "y", &redlock.AcquireOptions{TTL: longTTL, NoRenew: true})
	rs.awaitLease("y", rs.All()...)
	rs.forget("y", 4)    // as if it had been down: four are left
	rs.forget("y", 2, 3) // 2q - N - 1
	if got, err := rival.TryAcquire(t.Context(), "y", nil); err == nil {
		t.Error("two holders")
		release(t, got)
	}
	wantErrors(t, l.Extend(t.Context()), []error{redlock.ErrLost})
	_ = l.Release(t.Context())
}

// TestAnotherDatabaseIsNotLetIn: a client that is given another database of the same servers finds
// blank nodes. It is not let in, as it was before nodes had to be declared.
// Faults: F11, F71.
func TestAnotherDatabaseIsNotLetIn(t *testing.T) {
	t.Parallel()
	rs := start(t, 3)
	l := mustAcquire(t, rs.open(nil), "x", nil)
	var urls []string
	for _, url := range rs.URLs() {
		urls = append(urls, url+"/1")
	}
	began := time.Now()
	_, err := openBlank(t, urls, &redlock.Options{MaxTTL: firmTTL}).Acquire(t.Context(), "x", &redlock.AcquireOptions{Wait: answerTime})
	wantErrors(t, err, []error{redlock.ErrQuarantined})
	if !strings.Contains(fmt.Sprint(err), "no redlock data") {
		t.Errorf("%v does not say that the nodes are blank", err)
	}
	// Nothing tells how long leases were, so ours are no measure. A minority may not have answered yet.
	paused := slices.DeleteFunc(votes(t, err), func(v redlock.Vote) bool { return v.Remaining+time.Since(began) < 44*time.Second })
	if len(paused) < 2 {
		t.Errorf("got %v, want a majority to vote 45 s from the start", err)
	}
	release(t, l)
}

// TestANodeIsDemotedAndComesBack while clients have connections to it: as a
// replica it does not vote, also if it can be written to, and later its vote counts again, for
// the same clients.
// Faults: F13, F14, F20, B91, B92.
func TestANodeIsDemotedAndComesBack(t *testing.T) {
	testaid.Nightly(t, "it waits out a quarantine, with leases of two seconds")
	t.Parallel()
	for name, demote := range map[string]func(rs *redisServers){
		"READONLY": func(rs *redisServers) {
			follow(rs, 0, start(t, 1, "--repl-diskless-sync-delay", "0").Servers[0].Addr())
		},
		"writable": func(rs *redisServers) { // and with all its data
			followNobody(rs, 0)
			rs.Text(0, "CONFIG", "SET", "replica-read-only", "no")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rs := start(t, 3)
			o := shortOptions()
			o.ConnectWait = 300 * time.Millisecond
			lk := rs.open(o)
			warmUp(t, lk)
			caughtUp(t, lk, 0)
			demote(rs)
			warmUp(t, lk)
			await.True(t, patience, "the node is unfit", func() bool {
				s := lk.Nodes(t.Context())[0]
				return errors.Is(s.Err, redlock.ErrUnfit) && strings.Contains(s.Err.Error(), "replica")
			})
			caughtUp(t, lk, 0)
			if keys := rs.leases(0); len(keys) > 0 {
				t.Errorf("the replica stores %v", keys)
			}
			rs.Freeze(1)
			_, err := lk.TryAcquire(t.Context(), "x", nil)
			wantErrors(t, err, []error{redlock.ErrNoQuorum}, redlock.ErrHeld)
			back := time.Now()
			rs.Inject(fault.Promote, 0)
			await.True(t, patience, "its vote counts again", func() bool {
				l, err := lk.Acquire(t.Context(), "x", &redlock.AcquireOptions{Wait: time.Second})
				if err == nil {
					release(t, l)
				}
				return err == nil
			})
			if took := time.Since(back); took < shortQ {
				t.Errorf("its vote counts again after %v, want %v at least", took, shortQ)
			}
			rs.Thaw(1)
		})
	}
}

// TestARefusedWriteIsNoGrant: a server that refuses to write, for whatever reason, has not granted,
// and the error says why.
// Faults: F20.
func TestARefusedWriteIsNoGrant(t *testing.T) {
	t.Parallel()
	for want, spoil := range map[string]func(rs *redisServers, i int){
		"NOREPLICAS": func(rs *redisServers, i int) { rs.Text(i, "CONFIG", "SET", "min-replicas-to-write", "1") },
		"MASTERDOWN": func(rs *redisServers, i int) {
			rs.Text(i, "CONFIG", "SET", "replica-serve-stale-data", "no")
			followNobody(rs, i)
		},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			rs := start(t, 3)
			lk := rs.open(&redlock.Options{TTL: longTTL, ConnectWait: 300 * time.Millisecond})
			warmUp(t, lk)
			spoil(rs, 0)
			warmUp(t, lk)
			spoil(rs, 1)
			_, err := lk.TryAcquire(t.Context(), "x", nil)
			wantErrors(t, err, []error{redlock.ErrNoQuorum}, redlock.ErrHeld)
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%v does not say %s", err, want)
			}
			rs.awaitNoLeases(2)
		})
	}
}

// TestAFullServerHasNoVote: a server that takes no more connections has no vote, and
// its own words are in the error; who is connected goes on.
// Faults: F41.
func TestAFullServerHasNoVote(t *testing.T) {
	t.Parallel()
	rs := start(t, 3)
	old := rs.open(nil)
	l := mustAcquire(t, old, "x", nil)
	for i := range 2 {
		rs.Text(i, "CONFIG", "SET", "maxclients", "1")
	}
	late := openBlank(t, rs.URLs(), &redlock.Options{ConnectWait: 300 * time.Millisecond})
	_, err := late.TryAcquire(t.Context(), "y", nil)
	wantErrors(t, err, []error{redlock.ErrNoQuorum}, redlock.ErrHeld)
	if !strings.Contains(fmt.Sprint(err), "max number of clients") {
		t.Errorf("%v does not say why", err)
	}
	if err := l.Extend(t.Context()); err != nil {
		t.Errorf("extend: %v", err)
	}
	rs.Text(0, "CONFIG", "SET", "maxclients", "100")
	awaitRecovery(t, late)
	release(t, l)
}

// TestServersThatCannotSaveSaySo: servers that cannot save refuse the release, too. The error names the
// nodes and the cause, and says that a key may remain; it goes once they write again.
// Faults: F19, B84.
func TestServersThatCannotSaveSaySo(t *testing.T) {
	t.Parallel()
	rs := start(t, 3, "--enable-protected-configs", "yes")
	lk := rs.open(&redlock.Options{ConnectWait: 300 * time.Millisecond})
	l := mustAcquire(t, lk, "x", &redlock.AcquireOptions{TTL: longTTL})
	rs.awaitLease("x", rs.All()...)
	for i := range 3 {
		dir, err := os.MkdirTemp("", "redlock-")
		if err != nil {
			t.Fatal(err)
		}
		rs.Text(i, "CONFIG", "SET", "dir", dir)
		rs.Text(i, "CONFIG", "SET", "save", "3600 1")
		if err := os.Remove(dir); err != nil {
			t.Fatal(err)
		}
		rs.Text(i, "BGSAVE")
		await.True(t, patience, "the save has failed", func() bool {
			return strings.Contains(rs.Text(i, "INFO", "persistence"), "rdb_last_bgsave_status:err")
		})
	}
	err := l.Release(t.Context())
	wantErrors(t, err, []error{redlock.ErrNoQuorum})
	told := fmt.Sprint(err)
	if !redlock.MayBeHeld(err) || !strings.Contains(told, "all 3 nodes failed, server: MISCONF") {
		t.Errorf("it is not said where a key may remain, or why: %v", err)
	}
	_, err = lk.TryAcquire(t.Context(), "y", nil)
	wantErrors(t, err, []error{redlock.ErrNoQuorum}, redlock.ErrHeld)
	if !strings.Contains(fmt.Sprint(err), "MISCONF") {
		t.Errorf("%v does not say why", err)
	}
	for i := range 3 {
		rs.Text(i, "CONFIG", "SET", "save", "") // nor would it end otherwise
	}
	awaitRecovery(t, lk)
	rs.awaitNoLeases(rs.All()...)
}

// TestNoIDIsUsedTwice, by one process or several.
// Faults: F72.
func TestNoIDIsUsedTwice(t *testing.T) {
	t.Parallel()
	rs := start(t, 1, "--appendonly", "yes", "--appendfsync", "no")
	warmUp(t, rs.open(nil))
	var others sync.WaitGroup
	for range 2 {
		_, out := rs.spawn(roleChurn)
		others.Go(func() { readLine(t, out) })
	}
	others.Wait()
	for range 10 {
		lk := rs.open(nil)
		for range 5 {
			warmUp(t, lk)
		}
	}
	raw, err := os.ReadFile(aof(rs, 0))
	if err != nil {
		t.Fatal(err)
	}
	ids := map[string]bool{}
	for _, value := range leaseValue(raw) {
		if ids[value] {
			t.Errorf("%s was used twice", value)
		}
		ids[value] = true
	}
	if len(ids) < 50 {
		t.Errorf("only %d ids were seen", len(ids))
	}
}

// leaseValue returns the ids of the leases that a file of commands stores.
func leaseValue(aof []byte) (ids []string) {
	lines := bytes.Split(aof, []byte("\r\n"))
	for i := 2; i+6 < len(lines); i++ {
		if bytes.EqualFold(lines[i], []byte("SET")) && bytes.HasPrefix(lines[i+2], []byte("redlock:{")) && bytes.HasSuffix(lines[i+2], []byte("}")) {
			// A raise writes the same lease again, with another number.
			if id, _, _ := bytes.Cut(lines[i+4], []byte(":")); string(lines[i+6]) != "KEEPTTL" {
				ids = append(ids, string(id))
			}
		}
	}
	return ids
}

// TestDataOfOthersUnderOurKeys is refused and stays as it is.
// Faults: F73.
func TestDataOfOthersUnderOurKeys(t *testing.T) {
	t.Parallel()
	rs := start(t, 3)
	lk := rs.open(&redlock.Options{ConnectWait: 300 * time.Millisecond})
	warmUp(t, lk)
	for i := range 3 {
		_ = rs.Do(i, "RPUSH", key("list"), "data")
		rs.Text(i, "SET", key("text"), "data")
	}
	patient := rs.open(&redlock.Options{ConnectWait: endless})
	for _, name := range []string{"list", "text"} {
		err := refusal(t, patient, name)
		wantErrors(t, err, []error{redlock.ErrForeignKey}, redlock.ErrHeld)
	}
	for i := range 3 {
		if rs.Text(i, "LINDEX", key("list"), "0") != "data" || rs.Text(i, "GET", key("text")) != "data" {
			t.Errorf("node %d: what is not ours was touched", i+1)
		}
	}
	// The keys that are about the node itself: it does not vote, the others do.
	for _, k := range []string{counters, "redlock:node"} {
		// In one step: a client may write it again in between.
		if err := rs.Do(0, "EVAL", "redis.call('DEL', KEYS[1]) return redis.call('RPUSH', KEYS[1], 'data')", "1", k).Error(); err != nil {
			t.Fatal(err)
		}
		warmUp(t, lk)
	}
	if got := rs.Text(0, "LINDEX", "redlock:node", "0"); got != "data" {
		t.Errorf("the key of others became %q", got)
	}
	rs.Text(1, "SET", "redlock:node", "data")
	_, err := lk.TryAcquire(t.Context(), "x", nil)
	if err == nil {
		t.Error("a lease on one node of three")
	}
}

// TestABadCounterGivesNoToken: a counter that is no number below 2^53 gives out nothing.
// Faults: F79.
func TestABadCounterGivesNoToken(t *testing.T) {
	t.Parallel()
	rs := start(t, 1)
	lk := rs.open(&redlock.Options{TTL: longTTL, ConnectWait: 100 * time.Millisecond})
	warmUp(t, lk)
	const last = 1<<53 - 1
	for _, bad := range []float64{math.Inf(-1), -1, 1.5, last, last + 1, 1e20, math.Inf(1)} {
		rs.setCounter(0, "x", bad)
		_, err := lk.TryAcquire(t.Context(), "x", &redlock.AcquireOptions{MaxAttempts: 1})
		wantErrors(t, err, []error{redlock.ErrNoQuorum})
		if !strings.Contains(fmt.Sprint(err), "bad counter") {
			t.Errorf("%v: %v does not say why", bad, err)
		}
		if got, err := rs.Do(0, "ZSCORE", counters, shard("x")).AsFloat64(); err != nil || got < bad {
			t.Errorf("%v was lowered to %v (%v)", bad, got, err)
		}
		rs.awaitNoLeases(0)
	}
	rs.setCounter(0, "x", last-1)
	l := mustAcquire(t, lk, "x", nil)
	if l.Token() != last {
		t.Errorf("token %d, want the last that there is", l.Token())
	}
	release(t, l)
}

// TestCountersDoNotExpire, and a clock that jumps forward and back takes no number away.
// Faults: F80.
func TestCountersDoNotExpire(t *testing.T) {
	t.Parallel()
	rs := start(t, 0)
	clocked := rs.AddWithClock(0)
	take2 := func(o *redlock.Options) *redlock.Lease {
		l := mustAcquire(t, rs.open(o), "x", nil)
		release(t, l)
		return l
	}
	before := take2(nil)
	bestEffort := &redlock.Options{BestEffort: true} // a checked client would not take the vote of a node with such a clock
	rs.jumpClock(clocked, 30*24*time.Hour)
	ahead := take2(bestEffort)
	rs.jumpClock(clocked, -60*24*time.Hour)
	behind := take2(bestEffort)
	if !(before.Token() < ahead.Token() && ahead.Token() < behind.Token()) {
		t.Errorf("tokens %d, %d, %d", before.Token(), ahead.Token(), behind.Token())
	}
	for _, k := range []string{counters, "redlock:node"} {
		if ttl, err := rs.Do(0, "PTTL", k).AsInt64(); err != nil || ttl != -1 {
			t.Errorf("%s has %d ms left (%v)", k, ttl, err)
		}
	}
}

// TestReplicasAreNoNodes: two of three addresses are replicas of the first.
// Faults: B30.
func TestReplicasAreNoNodes(t *testing.T) {
	t.Parallel()
	rs := start(t, 3, "--repl-diskless-sync-delay", "0")
	var text testaid.Buffer
	lk := openBlank(t, rs.URLs(), &redlock.Options{ConnectWait: 300 * time.Millisecond, Logger: slog.New(slog.NewTextHandler(&text, nil))})
	follow(rs, 1, rs.Servers[0].Addr())
	follow(rs, 2, rs.Servers[0].Addr())
	states, err := lk.Init(t.Context(), &redlock.InitOptions{Force: true})
	wantErrors(t, err, []error{redlock.ErrUnfit})
	for i, s := range states {
		if unfit := errors.Is(s.Err, redlock.ErrUnfit); unfit != (i > 0) {
			t.Errorf("node %d: %+v", i+1, s)
		}
	}
	_, err = lk.Acquire(t.Context(), "x", nil)
	wantErrors(t, err, []error{redlock.ErrUnfit}, redlock.ErrHeld)
	if !strings.Contains(fmt.Sprint(err), "replica") {
		t.Errorf("%v does not say why", err)
	}
	logged(t, &text, "replica")
}

// TestAReplicaIsNotWaitedFor: no call waits for replicas, and one that hangs slows
// nothing down.
// Faults: B90.
func TestAReplicaIsNotWaitedFor(t *testing.T) {
	t.Parallel()
	rs := start(t, 3, "--repl-diskless-sync-delay", "0")
	lk := rs.open(nil)
	warmUp(t, lk)
	for i := range 2 {
		replica := start(t, 1)
		follow(replica, 0, rs.Servers[i].Addr())
		replica.Freeze(0)
	}
	l := mustAcquire(t, lk, "x", nil)
	if err := l.Extend(t.Context()); err != nil {
		t.Error(err)
	}
	release(t, l)
	for _, i := range rs.All() {
		if n := rs.calls(i, "wait") + rs.calls(i, "waitaof"); n > 0 {
			t.Errorf("node %d: %d calls waited for replicas", i+1, n)
		}
	}
}

// TestAnEvenNumberOfNodesNeedsMoreThanHalf: a quorum of two is two, of four three; it is never lowered, and said.
// Faults: B31.
func TestAnEvenNumberOfNodesNeedsMoreThanHalf(t *testing.T) {
	t.Parallel()
	for n, quorum := range map[int]int{2: 2, 4: 3} {
		var text testaid.Buffer
		rs := start(t, n)
		lk := rs.open(&redlock.Options{ConnectWait: 300 * time.Millisecond, Logger: slog.New(slog.NewTextHandler(&text, nil))})
		warmUp(t, lk)
		logged(t, &text, "even number of nodes", fmt.Sprint("quorum=", quorum))
		for i := range n - quorum {
			rs.Kill(i)
			warmUp(t, lk)
		}
		rs.Kill(n - 1)
		_, err := lk.TryAcquire(t.Context(), "x", nil)
		wantErrors(t, err, []error{redlock.ErrNoQuorum})
	}
}

// TestTheListOfNodesIsTheCallers: clients opened with the same list at the same time
// neither change it nor race for it.
// Faults: B105.
func TestTheListOfNodesIsTheCallers(t *testing.T) {
	t.Parallel()
	rs := start(t, 3)
	urls := rs.URLs()
	slices.Reverse(urls)
	before := slices.Clone(urls)
	rs.open(nil) // declares the nodes
	inParallel(10, 10, func(i int) {
		lk := openBlank(t, urls, &redlock.Options{NodeTimeout: nodeTimeout})
		release(t, mustAcquire(t, lk, fmt.Sprint("x", i), nil))
	})
	if !slices.Equal(urls, before) {
		t.Errorf("the list became %v", urls)
	}
}

// TestRightsToOneNamespaceAreEnough: what a lock needs lies under its namespace, also while a
// node is in quarantine.
// Faults: B108.
func TestRightsToOneNamespaceAreEnough(t *testing.T) {
	testaid.Nightly(t, "it waits out a quarantine, with leases of two seconds")
	t.Parallel()
	rs := start(t, 3)
	var urls []string
	for i, s := range rs.Servers {
		rs.Text(i, "ACL", "SETUSER", "app", "on", ">pw", "resetchannels", "&app:*", "~app:*", "+@all")
		urls = append(urls, "redis://app:pw@"+s.Addr())
	}
	o := shortOptions()
	o.Namespace = "app"
	lk := open(t, urls, o)
	cycle := func() {
		t.Helper()
		l := mustAcquire(t, lk, "x", nil)
		if err := l.Extend(t.Context()); err != nil {
			t.Error(err)
		}
		if _, err := lk.Inspect(t.Context(), "x"); err != nil {
			t.Error(err)
		}
		handle, err := l.Handle()
		if err != nil {
			t.Fatal(err)
		}
		l, err = lk.Resume(t.Context(), handle, nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := lk.Break(t.Context(), "x", nil); err != nil {
			t.Error(err)
		}
		awaitEnd(t, l)
		_ = l.Release(t.Context())
	}
	cycle()
	rs.Inject(fault.Flush, 0)
	cycle()
	await.True(t, patience, "the node votes again", func() bool { return lk.Nodes(t.Context())[0].Standing == "ok" })
	for i := range 3 {
		if log := rs.Do(i, "ACL", "LOG"); log.Error() != nil || strings.Contains(fmt.Sprint(log.ToAny()), "reason") {
			t.Errorf("node %d refused something: %v", i+1, fmt.Sprint(log.ToAny()))
		}
	}
}
