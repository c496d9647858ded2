package integration

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testutil/soak"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fixture"
)

// heartbeat is how often a waiter checks by itself whether the name is free: see docs/protocol.md#the-queue.
// How long each fault in this file delays the queue is tested under a fake clock, in package quorum.
const heartbeat = time.Second

// queue are callers that come to the name x one after the other, hold it for a
// moment each and give it back.
type queue struct {
	rs   *redisServers
	hold time.Duration
	tenures
	wg   sync.WaitGroup
	came []string
}

// join has one more come, and returns when n wait in the queue on each of the given nodes.
func (q *queue) join(lk *redlock.Locker, n int, which ...int) {
	q.rs.T.Helper()
	by := fmt.Sprint("caller ", len(q.came)+1)
	q.came = append(q.came, by)
	q.wg.Go(func() {
		l := mustAcquire(q.rs.T, lk, "x", nil)
		q.work(l, by, q.hold)
		release(q.rs.T, l)
	})
	q.rs.awaitQueued(n, which...)
}

// inOrder waits until all have been served, and demands that they were in the order in
// which they came.
func (q *queue) inOrder() {
	q.rs.T.Helper()
	q.served()
	var served []string
	for _, t := range q.all {
		served = append(served, t.by)
	}
	if !slices.Equal(served, q.came) {
		q.rs.T.Errorf("served in the order %q", served)
	}
}

// served waits until all have had the name, one at a time.
func (q *queue) served() {
	q.rs.T.Helper()
	q.wg.Wait()
	q.check(q.rs.T)
}

// awaitQueued waits until n wait in the queue for x on each of the given nodes.
func (rs *redisServers) awaitQueued(n int, which ...int) {
	rs.T.Helper()
	for _, i := range which {
		await.True(rs.T, patience, fmt.Sprintf("%d wait in the queue on node %d", n, i+1), func() bool {
			stand, err := rs.Do(i, "ZCARD", key("x")+":queue").AsInt64()
			return err == nil && stand == int64(n)
		})
	}
}

// cutSubscriptions closes the connections on which clients hear wakes, and returns how many.
func (rs *redisServers) cutSubscriptions() (cut int64) {
	rs.T.Helper()
	for _, i := range rs.All() {
		killed, err := rs.Do(i, "CLIENT", "KILL", "TYPE", "pubsub").AsInt64()
		if err != nil {
			rs.T.Error(err)
		}
		cut += killed
	}
	return cut
}

// awaitClean waits until the nodes store nothing of any name. Then it waits until
// they know of no client, and nobody is subscribed.
func (rs *redisServers) awaitClean() {
	rs.T.Helper()
	for _, i := range rs.All() {
		await.True(rs.T, patience, fmt.Sprintf("node %d stores no lease and nobody's place", i+1), func() bool {
			keys, err := rs.Do(i, "KEYS", "redlock:{*").AsStrSlice()
			return err == nil && len(keys) == 0
		})
	}
	own := []string{"redlock:node", "redlock:process", "redlock:evicted", counters, "redlock:clock"}
	for _, i := range rs.All() {
		await.True(rs.T, patience, fmt.Sprintf("node %d stores only what is its own", i+1), func() bool {
			keys, err := rs.Do(i, "KEYS", "*").AsStrSlice()
			return err == nil && !slices.ContainsFunc(keys, func(key string) bool { return !slices.Contains(own, key) })
		})
		await.True(rs.T, patience, fmt.Sprintf("nobody listens to node %d", i+1), func() bool {
			channels, err := rs.Do(i, "PUBSUB", "CHANNELS").AsStrSlice()
			return err == nil && len(channels) == 0
		})
	}
}

// TestSoakRequestsForAGrant: what a grant costs each node does not depend on how many
// wait. A request is a frame or a script call.
func TestSoakRequestsForAGrant(t *testing.T) { // not beside others, which would starve it
	testaid.Nightly(t, "it measures, so it needs the processors for itself")
	crowds := []int{32, 128}
	if soak.On() {
		crowds = []int{32, 128, 512, 2048}
	}
	few := costOfGrants(t, crowds[0])
	for _, crowd := range crowds[1:] {
		c := costOfGrants(t, crowd)
		if c.requests > 1.5*few.requests || c.commands > 1.5*few.commands {
			t.Errorf("a grant with %d waiters costs more than one with %d", crowd, crowds[0])
		}
	}
}

// cost is what a grant costs one node.
type cost struct{ requests, commands float64 }

// costOfGrants measures where so many callers of four clients take one name by turns.
func costOfGrants(t *testing.T, callers int) cost {
	t.Helper()
	const clients = 4
	grants := scaled(150, 400)
	rs := start(t, 5)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var granted atomic.Int64
	var wg sync.WaitGroup
	first := mustAcquire(t, rs.open(nil), "x", nil)
	for i := range clients {
		lk := rs.open(nil)
		for range callers / clients {
			wg.Go(func() {
				for {
					l, err := lk.Acquire(ctx, "x", nil)
					if err != nil {
						wantErrors(t, err, []error{context.Canceled})
						return
					}
					granted.Add(1)
					release(t, l)
				}
			})
		}
		rs.awaitQueued((i+1)*callers/clients, rs.All()...)
	}
	release(t, first)
	count := func() (grants, requests, commands int) {
		for _, i := range rs.All() {
			requests += rs.operations(i)
			_, text, _ := strings.Cut(rs.Text(i, "INFO", "stats"), "total_commands_processed:")
			digits, _, _ := strings.Cut(text, "\r\n")
			n, err := strconv.Atoi(digits)
			if err != nil {
				t.Fatal(err)
			}
			commands += n
		}
		return int(granted.Load()), requests, commands
	}
	await.True(t, patience, "they take turns", func() bool { return granted.Load() > int64(grants/10) })
	began := time.Now()
	g, r, c := count()
	await.True(t, 5*patience, "many grants", func() bool { return granted.Load() > int64(g+grants) })
	g2, r2, c2 := count()
	took := time.Since(began)
	cancel()
	wg.Wait()
	n := float64(g2 - g)
	per := cost{float64(r2-r) / n / 5, float64(c2-c) / n / 5}
	t.Logf("%4d waiters, %4.0f grants a second: %.1f requests and %.0f commands for a grant on each node",
		callers, n/took.Seconds(), per.requests, per.commands)
	return per
}

// TestAKilledProcessAtTheHead with 50 waiters does not block those behind it.
// Faults: B99.
func TestAKilledProcessAtTheHead(t *testing.T) {
	t.Parallel()
	rs := start(t, 5)
	lk := rs.open(longLeases)
	first := mustAcquire(t, lk, "x", nil)
	crowd, _ := rs.spawn(roleCrowd, waitersEnv+"=50")
	rs.awaitQueued(50, rs.All()...)
	q := &queue{rs: rs}
	q.join(lk, 51, rs.All()...)
	kill(crowd) // its connections are closed
	release(t, first)
	q.served()
	rs.awaitClean()
}

// TestAStoppedProcessAtTheHead with 50 waiters is passed over. When it continues, its waiters are served.
// Faults: B99.
func TestAStoppedProcessAtTheHead(t *testing.T) {
	t.Parallel()
	rs := start(t, 5)
	lk := rs.open(longLeases)
	first := mustAcquire(t, lk, "x", nil)
	crowd, out := rs.spawn(roleCrowd, waitersEnv+"=50")
	rs.awaitQueued(50, rs.All()...)
	q := &queue{rs: rs}
	q.join(lk, 51, rs.All()...)
	stop(t, crowd)
	release(t, first)
	q.served()
	signalTo(t, crowd, syscall.SIGCONT)
	if got := readLine(t, out); got != "served" {
		t.Errorf("the child printed %q, want \"served\"", got)
	}
	rs.awaitClean()
}

// TestAHolderThatIsKilled, when it has just left the queue, does not block those behind it.
// Faults: B99.
func TestAHolderThatIsKilled(t *testing.T) {
	t.Parallel()
	for _, role := range []string{roleHold, roleKeep} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			rs := start(t, 5)
			lk := rs.open(nil)
			first := mustAcquire(t, lk, "x", nil)
			holder, out := rs.spawn(role)
			rs.awaitQueued(1, rs.All()...)
			q := &queue{rs: rs}
			for i := range 8 {
				q.join(lk, i+2, rs.All()...)
			}
			release(t, first)
			readLine(t, out) // it has the name
			kill(holder)
			q.served()
		})
	}
}

// TestAMovedLeaseLeavesNoPlace: a waiter wins and passes the lease on by its handle, while its
// process goes on waiting. The place that it had does not hold up the queue.
func TestAMovedLeaseLeavesNoPlace(t *testing.T) {
	t.Parallel()
	rs := start(t, 3)
	lk, other := rs.open(nil), rs.open(nil)
	first := mustAcquire(t, other, "x", nil)
	w := enqueue(t, lk, "x", redlock.AcquireOptions{})
	q := &queue{rs: rs}
	q.join(lk, 2, rs.All()...)
	release(t, first)
	handle, err := w.want(t).Handle()
	if err != nil {
		t.Fatal(err)
	}
	moved, err := other.Resume(t.Context(), handle, nil)
	if err != nil {
		t.Fatal(err)
	}
	release(t, moved)
	q.served()
}

// TestInOrderWhileNodesAreFrozen, one or two of five, before some come and after.
func TestInOrderWhileNodesAreFrozen(t *testing.T) {
	t.Parallel()
	for frozen := range 3 {
		t.Run(fmt.Sprint(frozen), func(t *testing.T) {
			t.Parallel()
			rs := start(t, 5)
			clients := []*redlock.Locker{rs.open(nil), rs.open(nil), rs.open(nil)}
			for _, lk := range clients {
				warmUp(t, lk)
			}
			first := mustAcquire(t, clients[0], "x", nil)
			q := &queue{rs: rs}
			alive := rs.All()[frozen:]
			for i := range 12 {
				if i == 6 {
					rs.Freeze(rs.All()[:frozen]...)
				}
				// A client's idea of the nodes' time lags by up to a round trip. An answer from
				// after the last caller came puts its ticket behind that one's.
				await.True(t, patience, "the client has read the clocks", func() bool {
					_, err := clients[i%3].Inspect(t.Context(), "x")
					return err == nil
				})
				q.join(clients[i%3], i+1, alive...)
			}
			release(t, first)
			q.inOrder()
			rs.Thaw(rs.All()[:frozen]...)
		})
	}
}

// TestAWaiterOnAMinority, which stood at the head and then reaches two of five nodes
// only, withdraws, and does not block those behind it. If other nodes are
// frozen as well, they need these two, and have to wait until it has withdrawn.
// Faults: F62.
func TestAWaiterOnAMinority(t *testing.T) {
	t.Parallel()
	for _, frozen := range []int{0, 2} {
		t.Run(fmt.Sprint(frozen), func(t *testing.T) {
			t.Parallel()
			rs := startProxied(t, 5)
			var direct []string
			for _, s := range rs.Servers {
				direct = append(direct, s.URL())
			}
			options := &redlock.Options{TTL: longTTL, Cluster: "minority", ConnectWait: endless}
			cut, lk := rs.open(options), open(t, direct, options)
			first := mustAcquire(t, lk, "x", nil)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var gone sync.WaitGroup
			for range 10 {
				gone.Go(func() {
					_, err := cut.Acquire(ctx, "x", nil)
					wantErrors(t, err, []error{context.Canceled})
				})
			}
			rs.awaitQueued(10, rs.All()...)
			q := &queue{rs: rs}
			q.join(lk, 11, rs.All()...)
			rs.SetMode(faultproxy.ToServer, faultproxy.Swallow, 0, 1, 2)
			rs.SetMode(faultproxy.ToClient, faultproxy.Swallow, 0, 1, 2)
			rs.Freeze(rs.All()[:frozen]...)
			release(t, first)
			q.served()
			rs.awaitQueued(0, 3, 4) // they have withdrawn
			cancel()
			gone.Wait()
			rs.Thaw(rs.All()[:frozen]...)
			rs.SetMode(faultproxy.ToServer, faultproxy.Pass, 0, 1, 2)
			rs.SetMode(faultproxy.ToClient, faultproxy.Pass, 0, 1, 2)
			rs.awaitClean()
		})
	}
}

// TestWaitersLeaveNothingAtScale, once they are cancelled: no place, no
// subscription, no goroutine.
// Faults: B96.
func TestWaitersLeaveNothingAtScale(t *testing.T) {
	testaid.Nightly(t, "it counts goroutines, so it waits alone for subscriptions to end")
	names := scaled(200, 5000)
	rs := start(t, 5)
	holder, lk := rs.open(nil), rs.open(nil)
	warmUp(t, lk)
	held := make([]*redlock.Lease, names)
	inParallel(200, names, func(i int) {
		held[i] = mustAcquire(t, holder, fmt.Sprint(i), &redlock.AcquireOptions{TTL: longTTL})
	})
	before := goroutines()
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	for i := range names {
		wg.Go(func() {
			_, err := lk.Acquire(ctx, fmt.Sprint(i), nil)
			wantErrors(t, err, []error{context.Canceled})
		})
	}
	queues := func(i int) int {
		keys, err := rs.Do(i, "KEYS", "redlock:{*}:queue").AsStrSlice()
		if err != nil {
			t.Error(err)
		}
		return len(keys)
	}
	for _, i := range rs.All() {
		await.True(t, patience, "all wait in the queue", func() bool { return queues(i) == names })
		if n := strings.Count(rs.Text(i, "CLIENT", "LIST", "TYPE", "pubsub"), "\n"); n != 1 {
			t.Errorf("%d subscriptions to node %d", n, i+1)
		}
	}
	cancel()
	wg.Wait()
	for _, i := range rs.All() {
		await.True(t, patience, "none waits in the queue", func() bool { return queues(i) == 0 })
	}
	inParallel(200, names, func(i int) { release(t, held[i]) })
	rs.awaitClean()
	await.True(t, patience, "no goroutine is left", func() bool { return goroutines() <= before })
}

// TestSubscriptionsCutAtEachTurn: a waiter that misses its wake is still served.
// Faults: B97.
func TestSubscriptionsCutAtEachTurn(t *testing.T) {
	testaid.Nightly(t, "the clients must subscribe again before all waiters are served")
	t.Parallel()
	const callers = 12
	rs := start(t, 5)
	clients := []*redlock.Locker{rs.open(longLeases), rs.open(longLeases)}
	first := mustAcquire(t, clients[0], "x", nil)
	q := &queue{rs: rs, hold: 10 * time.Millisecond}
	for i := range callers {
		q.join(clients[i%2], i+1, rs.All()...)
	}
	release(t, first)
	cut := int64(0)
	for n := range callers {
		cut += rs.cutSubscriptions()
		await.True(t, patience, "the next gives it back", func() bool { return q.count() > n })
	}
	q.served()
	if cut < callers {
		t.Errorf("%d subscriptions cut at %d turns", cut, callers)
	}
	rs.awaitClean()
}

// TestNeitherReadersNorWritersStarve: while callers of one mode keep coming, only a bounded number
// of them are served ahead of a waiter of the other mode.
// Faults: B101.
func TestNeitherReadersNorWritersStarve(t *testing.T) {
	t.Parallel()
	const ttl = longTTL
	for _, tt := range []struct {
		name      string
		one, many redlock.Mode
	}{
		{"a writer among readers", redlock.Exclusive, redlock.Shared},
		{"a reader among writers", redlock.Shared, redlock.Exclusive},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			random := fixture.Random(t)
			rs := start(t, 5)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var wg sync.WaitGroup
			var served atomic.Int64
			for range 3 {
				lk := rs.open(nil)
				for range 4 {
					wg.Go(func() {
						for {
							l, err := lk.Acquire(ctx, "x", &redlock.AcquireOptions{TTL: ttl, Mode: tt.many})
							if err != nil {
								wantErrors(t, err, []error{context.Canceled})
								return
							}
							served.Add(1)
							elapse(upTo(random, 100*time.Millisecond))
							release(t, l)
						}
					})
				}
			}
			lk := rs.open(nil)
			warmUp(t, lk)
			await.True(t, patience, "they come", func() bool { return served.Load() > 20 })
			for range 3 {
				// Grants count from when it waits, because a busy machine may delay its first round.
				before := sync.OnceValue(served.Load)
				l := mustAcquire(t, lk, "x", &redlock.AcquireOptions{TTL: ttl, Mode: tt.one, OnWait: func(redlock.Wait) { before() }})
				// Each of the twelve may stand ahead of it, and pass again while it enters the queue.
				if ahead := served.Load() - before(); ahead > 3*12 {
					t.Errorf("served after %d of the others", ahead)
				}
				release(t, l)
			}
			cancel()
			wg.Wait()
		})
	}
}

// Calls are cancelled at any moment of the first two round trips: no lease is without an owner,
// no place without a waiter.
// Faults: B63.
func TestCancelledCallsLeaveNothingAtScale(t *testing.T) {
	t.Parallel()
	const callers, names, rtt = 20, 10, 10 * time.Millisecond
	calls := scaled(300, 10_000)
	random := fixture.Random(t)
	rs := startProxied(t, 5)
	clients := []*redlock.Locker{rs.open(nil), rs.open(nil)}
	for _, lk := range clients {
		warmUp(t, lk)
	}
	rs.SetRoundTrip(rtt, rs.All()...)
	var won, held, neither atomic.Int64
	var took atomic.Int64 // by a call that nobody cancels: more than rtt on a busy machine
	call := func(i int) {
		if i%100 == 0 {
			began := time.Now()
			l := mustAcquire(t, clients[0], fmt.Sprint("alone", i), nil)
			took.Store(int64(time.Since(began)))
			release(t, l)
		}
		latest := 2 * rtt
		if i%3 == 0 { // so that some win there, too
			latest = max(latest, 2*time.Duration(took.Load()))
		}
		ctx, cancel := context.WithCancel(context.Background())
		defer time.AfterFunc(upTo(random, latest), cancel).Stop()
		l, err := clients[i%2].Acquire(ctx, fmt.Sprint("x", i%names), &redlock.AcquireOptions{TTL: longTTL})
		switch {
		case err == nil:
			won.Add(1)
			release(t, l)
		case errors.Is(err, redlock.ErrHeld):
			held.Add(1)
		default:
			wantErrors(t, err, []error{context.Canceled})
			neither.Add(1)
		}
	}
	await.True(t, 3*patience, "some won, some waited and some had not heard", func() bool {
		inParallel(callers, calls, call)
		return won.Load() > 0 && held.Load() > 0 && neither.Load() > 0
	})
	rs.awaitClean()
	for i, lk := range clients {
		for n := range names {
			l, err := lk.TryAcquire(t.Context(), fmt.Sprint("x", n), nil)
			if err != nil {
				t.Fatalf("client %d: %v", i+1, err)
			}
			release(t, l)
		}
	}
}
