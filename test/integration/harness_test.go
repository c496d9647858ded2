// Package integration tests the library as its users meet it: real servers,
// real sockets, and faults between them.
//
// The comment of a test may end with codes. B and a number is a bug that users
// of other lock libraries have reported. F and a number is a fault that a lock
// has to live with.
//
// Most tests wait, and run side by side. A test that fills a processor, or measures the whole
// process, does not call t.Parallel.
package integration

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/leftover"
	"example.com/redlock/internal/testutil/soak"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fault"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/setup"
)

const (
	// patience bounds a wait for what must happen.
	patience = fixture.Patience
	// endless is a time limit that the library must not wait for. It is far beyond patience.
	endless = 10 * time.Minute
	// longTTL is longer than patience: what is still there was left behind.
	longTTL = 30 * time.Second
	// answerTime is a wait that ends in a refusal. It is long enough to hear why, also on a busy machine.
	answerTime = 4 * time.Second
	// nodeTimeout is a node timeout that a busy machine does not reach by itself.
	nodeTimeout = 2 * time.Second
	// shortTimeout is a node timeout that passes before a client gives up a silent connection. A busy machine can reach
	// it, so before a merge it suits only calls that try again or are to fail.
	shortTimeout = 500 * time.Millisecond
	// firmTTL is for a lease that must survive while a test waits for its renewal or its end. It outlasts a stall of 4 s.
	firmTTL = 6 * time.Second
	// loginTimeout is how long the library waits for a login, or for a sentinel.
	loginTimeout = time.Second
)

var quiet = slog.New(slog.DiscardHandler)

// longLeases are the options of a client whose leases do not expire while a test waits for their release.
var longLeases = &redlock.Options{TTL: longTTL}

func TestMain(m *testing.M) {
	if role := os.Getenv(roleEnv); role != "" {
		os.Exit(childMain(role))
	}
	// More tests at once take no less time on two processors, and make healthy servers miss their timeouts.
	parallel := 20
	if testaid.RaceDetector {
		parallel = 12
	}
	if testaid.IsNightly() { // these tests have leases of a few seconds, and run beside the conformance suites
		parallel = 6
	}
	fixture.Main(m, parallel)
}

// scaled returns the long count of a test in the soak, and the short one otherwise.
func scaled(short, long int) int {
	if soak.On() {
		return long
	}
	return short
}

// longUnless leaves a case of a table to the full run, unless it is one of those that stand for the rest.
func longUnless(t *testing.T, name string, typical ...string) {
	t.Helper()
	if !slices.Contains(typical, name) {
		testaid.Long(t, "it is one more variant of a fault that takes seconds")
	}
}

// goroutines counts while the collector rests. While that frees the stacks of goroutines that
// have ended, runtime.NumGoroutine takes them for living.
func goroutines() int {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	return runtime.NumGoroutine()
}

// upTo returns a random duration below d.
func upTo(random *rand.Rand, d time.Duration) time.Duration {
	return time.Duration(random.Int64N(int64(d)))
}

// redisServers are the servers of one test, with methods that know what a lock stores on them.
type redisServers struct{ *fixture.Redis }

// start starts n servers.
func start(t testing.TB, n int, args ...string) *redisServers {
	t.Helper()
	return &redisServers{fixture.StartRedis(t, n, args...)}
}

// sharedWith returns the same servers for a subtest, which must leave them running.
func (rs *redisServers) sharedWith(t testing.TB) *redisServers {
	shared := start(t, 0)
	shared.Servers = slices.Clone(rs.Servers)
	return shared
}

// startProxied starts n servers with a fault proxy before each.
func startProxied(t testing.TB, n int, args ...string) *redisServers {
	t.Helper()
	rs := start(t, n, args...)
	rs.AddProxies()
	return rs
}

// open returns a client of all nodes. Its node timeout is generous unless o
// says otherwise.
func (rs *redisServers) open(o *redlock.Options) *redlock.Locker {
	rs.T.Helper()
	return open(rs.T, rs.URLs(), o)
}

func open(t testing.TB, urls []string, o *redlock.Options) *redlock.Locker {
	t.Helper()
	return openAsIs(t, urls, withNodeTimeout(o))
}

// withNodeTimeout returns a copy of o, which may be nil, with a generous node timeout unless o has its own.
func withNodeTimeout(o *redlock.Options) *redlock.Options {
	settings := *cmp.Or(o, &redlock.Options{})
	settings.NodeTimeout = cmp.Or(settings.NodeTimeout, nodeTimeoutFor(settings.MaxTTL))
	return &settings
}

// nodeTimeoutFor is nodeTimeout, or the longest that a short max-ttl allows.
func nodeTimeoutFor(maxTTL time.Duration) time.Duration {
	return min(nodeTimeout, cmp.Or(maxTTL, longTTL)/4)
}

// openAsIs leaves the options alone, but for the logger. The nodes are new when a
// test opens them for the first time.
func openAsIs(t testing.TB, urls []string, o *redlock.Options) *redlock.Locker {
	t.Helper()
	lk := openBlankAsIs(t, urls, o)
	conf := fmt.Sprint(t.Name(), urls, o.Namespace, o.Cluster, o.PlainKeys, o.MaxTTL, o.Quorum)
	if _, known := declared.LoadOrStore(conf, true); !known {
		t.Cleanup(func() { declared.Delete(conf) }) // with -count, a new server may get the same port
		declare(t, lk)
	}
	return lk
}

// openBesideBadNode is open for nodes of which one is down or a replica, for which Init would wait.
func openBesideBadNode(t testing.TB, urls []string, o redlock.Options) *redlock.Locker {
	t.Helper()
	operator := openBlank(t, urls, &redlock.Options{NodeTimeout: nodeTimeout, FailFast: true})
	declare(t, operator)
	closeLocker(t, operator)
	return openBlank(t, urls, &o)
}

// connectWaitBeforeRefusal is endless, so that a wait shows, unless the reason is a replica. That may be a failover.
func connectWaitBeforeRefusal(reason string) time.Duration {
	if reason == "replica" {
		return loginTimeout
	}
	return endless
}

// declare makes the nodes vote if all are new. Some may be made not to vote, or not to answer.
func declare(t testing.TB, lk *redlock.Locker) {
	t.Helper()
	if slices.ContainsFunc(lk.Nodes(t.Context()), func(s redlock.NodeState) bool { return s.HasRecords }) {
		return // Init would wait for a quarantine that the test has caused
	}
	// On a crowded machine Init may time out on a node that answers a moment later.
	const tries = 5
	for range tries {
		began := time.Now()
		_, err := lk.Init(t.Context(), &redlock.InitOptions{Force: true})
		timedOut := err != nil && time.Since(began) >= loginTimeout
		if !timedOut || !slices.ContainsFunc(lk.Nodes(t.Context()), isUndeclared) {
			return
		}
	}
}

func isUndeclared(s redlock.NodeState) bool {
	return !s.HasRecords && (s.Standing == string(protocol.StandingNew) || s.Standing == string(protocol.StandingQuarantined))
}

// initNodes is Init on nodes that all answer. A login has one second and a request two, which a crowded
// machine can miss, so it is repeated after a timeout.
func initNodes(t testing.TB, lk *redlock.Locker, o *redlock.InitOptions) (states []redlock.NodeState, err error) {
	t.Helper()
	await.True(t, patience, "the nodes answer Init in time", func() bool {
		states, err = lk.Init(t.Context(), o)
		return !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, os.ErrDeadlineExceeded)
	})
	return states, err
}

// declared has the configurations that were opened, by test.
var declared sync.Map

// openBlank does not declare the nodes.
func openBlank(t testing.TB, urls []string, o *redlock.Options) *redlock.Locker {
	t.Helper()
	return openBlankAsIs(t, urls, withNodeTimeout(o))
}

func openBlankAsIs(t testing.TB, urls []string, o *redlock.Options) *redlock.Locker {
	t.Helper()
	settings := *o
	if settings.Logger == nil {
		settings.Logger = quiet
	}
	lk, err := redlock.Open(t.Context(), urls, &settings)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { closeLocker(t, lk) })
	return lk
}

func closeLocker(t testing.TB, lk *redlock.Locker) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := leftover.Close(ctx, lk); err != nil {
		t.Errorf("close: %v", err)
	}
}

func key(name string) string { return "redlock:{" + name + "}" }

// counters is the key of the token counters, and shard is the one that a name counts in.
const counters = "redlock:counters"

func shard(name string) string { return fmt.Sprint(protocol.Shard(name)) }

// setCounter stores the highest number that node i has given out for a name.
func (rs *redisServers) setCounter(i int, name string, number any) {
	rs.T.Helper()
	if err := rs.Do(i, "ZADD", counters, fmt.Sprint(number), shard(name)).Error(); err != nil {
		rs.T.Fatal(err)
	}
}

// outrunClocks raises the floor of all nodes far above what any clock would give. Then the
// counters alone keep tokens in order.
func (rs *redisServers) outrunClocks() {
	rs.T.Helper()
	floor := uint64(time.Now().Add(time.Hour).UnixMicro())
	for _, i := range rs.All() {
		guard, ok := protocol.ParseGuard(rs.Text(i, "GET", "redlock:node"))
		if !ok {
			rs.T.Fatalf("node %d is not declared", i+1)
		}
		guard.Floor = floor
		rs.Text(i, "SET", "redlock:node", guard.String())
	}
}

// held is the lease that node i stores for a name.
func (rs *redisServers) held(i int, name string) string {
	rs.T.Helper()
	return rs.Text(i, "GET", key(name))
}

// awaitLease waits until the given nodes store a lease for a name: a lease is taken when a
// quorum has granted it.
func (rs *redisServers) awaitLease(name string, which ...int) {
	rs.T.Helper()
	for _, i := range which {
		await.True(rs.T, patience, fmt.Sprintf("node %d has %q", i+1, name), func() bool { return rs.held(i, name) != "" })
	}
}

// ttl is how long the lease on node i lasts.
func (rs *redisServers) ttl(i int, name string) time.Duration {
	rs.T.Helper()
	ms, err := rs.Do(i, "PTTL", key(name)).AsInt64()
	if err != nil {
		rs.T.Fatal(err)
	}
	return time.Duration(ms) * time.Millisecond
}

// leases are the keys of all leases on node i.
func (rs *redisServers) leases(i int) []string {
	rs.T.Helper()
	keys, err := rs.Do(i, "KEYS", "redlock:{*}").AsStrSlice()
	if err != nil {
		rs.T.Fatal(err)
	}
	return keys
}

// awaitNoLeases waits until the given nodes store no lease. That proves a release only for a lease with
// longTTL. A shorter lease may have expired, which shows only that it is no longer renewed.
func (rs *redisServers) awaitNoLeases(which ...int) {
	rs.T.Helper()
	for _, i := range which {
		await.True(rs.T, patience, fmt.Sprintf("node %d stores no lease", i+1), func() bool {
			return len(rs.leases(i)) == 0
		})
	}
}

// occupy stores somebody else's lease on a node.
func (rs *redisServers) occupy(name, id string, ttl time.Duration, which ...int) {
	rs.T.Helper()
	for _, i := range which {
		rs.Text(i, "SET", key(name), strings.Repeat(id, 32)+":7 rival", "PX", fmt.Sprint(ttl.Milliseconds()))
	}
}

// forget deletes a lease on nodes behind its holder's back.
func (rs *redisServers) forget(name string, which ...int) {
	rs.T.Helper()
	for _, i := range which {
		if err := rs.Do(i, "DEL", key(name)).Error(); err != nil {
			rs.T.Fatal(err)
		}
	}
}

// jumpClock moves the clock of a node from AddWithClock.
func (rs *redisServers) jumpClock(n *setup.Node, by time.Duration) {
	rs.T.Helper()
	fixture.Must(rs.T, fault.JumpClock(rs.T.Context(), n, by))
}

// warmUp connects a client to all nodes.
func warmUp(t testing.TB, lk *redlock.Locker) {
	t.Helper()
	release(t, mustAcquire(t, lk, "warm-up", nil))
}

// caughtUp waits until node i has carried out all that a client has for it. Acquire and Release
// return when a quorum has, and Inspect follows them on each connection.
func caughtUp(t testing.TB, lk *redlock.Locker, i int) {
	t.Helper()
	await.True(t, patience, fmt.Sprintf("node %d has caught up", i+1), func() bool {
		s, err := lk.Inspect(t.Context(), "nothing")
		return err == nil && s.Votes[i].Err == nil
	})
}

// awaitRecovery waits until a client can take leases again after an outage, which its ConnectWait may
// be too short for.
func awaitRecovery(t testing.TB, lk *redlock.Locker) {
	t.Helper()
	await.True(t, patience, "leases can be taken again", func() bool {
		l, err := lk.Acquire(t.Context(), "back", nil)
		if err == nil {
			release(t, l)
		}
		return err == nil
	})
}

func mustAcquire(t testing.TB, lk *redlock.Locker, name string, o *redlock.AcquireOptions) *redlock.Lease {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	l, err := lk.Acquire(ctx, name, o)
	if err != nil {
		t.Fatalf("acquire %s: %v", name, err)
	}
	return l
}

func release(t testing.TB, l *redlock.Lease) {
	t.Helper()
	if err := l.Release(context.Background()); err != nil {
		t.Errorf("release %s: %v", l.Name(), err)
	}
}

// awaitEnd waits until the context of l has ended.
func awaitEnd(t testing.TB, l *redlock.Lease) {
	t.Helper()
	await.True(t, patience, "the lease has ended", func() bool { return l.Context().Err() != nil })
}

// refusal returns the error of an Acquire that must give up by itself. The client has an endless
// ConnectWait, so one that takes the refusal for an outage fails the test.
func refusal(t testing.TB, lk *redlock.Locker, name string) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	_, err := lk.Acquire(ctx, name, nil)
	if ctx.Err() != nil {
		t.Errorf("acquire %s does not give up: %v", name, err)
	}
	return err
}

// wantErrors fails unless err is all of want and none of not.
func wantErrors(t testing.TB, err error, want []error, not ...error) {
	t.Helper()
	for _, target := range want {
		if !errors.Is(err, target) {
			t.Errorf("error %v, want %q", err, target)
		}
	}
	for _, target := range not {
		if errors.Is(err, target) {
			t.Errorf("error %v must not be %q", err, target)
		}
	}
}

// votes are the outcomes in err by node, in the order of the nodes.
func votes(t testing.TB, err error) []redlock.Vote {
	t.Helper()
	var q *redlock.QuorumError
	if !errors.As(err, &q) {
		t.Fatalf("%v is no QuorumError", err)
	}
	return q.Votes
}

// elapse lets time pass that is part of what is tested: how long a holder works.
func elapse(d time.Duration) { <-time.After(d) }
