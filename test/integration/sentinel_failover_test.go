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
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/soak"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fixture"
)

// sentinelFailover is one failover, which several cases go through side by side.
type sentinelFailover struct {
	*sentinelSetUp
	old, next *redisserver.Server
	// began is when the fault began, and named when a majority was seen to name next.
	began, named time.Time
}

// A failoverCase calls failOver once. That returns when a majority names the new master.
type failoverCase func(t *testing.T, f *sentinelFailover, failOver func())

// runFailover causes a fault when all cases are ready for it.
func runFailover(t *testing.T, o redisserver.SentinelOptions, fault func(context.Context, *sentinelFailover) error, cases map[string]failoverCase) {
	s := sentinelStart(t, o)
	f := &sentinelFailover{sentinelSetUp: s, old: s.Servers()[0], next: s.Servers()[1]}
	var preparing, playing sync.WaitGroup
	defer playing.Wait()
	done := make(chan struct{})
	defer close(done)
	for name, test := range cases {
		preparing.Add(1)
		ready := sync.OnceFunc(preparing.Done)
		failOver := func() {
			ready()
			<-done
		}
		playing.Go(func() {
			defer ready()
			t.Run(name, func(t *testing.T) { test(t, f, failOver) })
		})
	}
	preparing.Wait()
	ctx := sentinelContext(t)
	fixture.Must(t, s.Whole(ctx)) // the replica has the leases
	f.began = time.Now()
	fixture.Must(t, fault(ctx, f))
	_, err := s.Successor(ctx, f.old)
	fixture.Must(t, err)
	f.named = time.Now()
	t.Log("the failover took", f.named.Sub(f.began))
}

// Faults: F97.
func TestSentinelFailoverOnRequest(t *testing.T) {
	testaid.Nightly(t, "it waits for Sentinel to fail over")
	t.Parallel()
	sentinelOnRequest(t, "")
}

// Faults: F99.
func TestSentinelFailoverOfAMasterThatIsCutOff(t *testing.T) {
	testaid.Nightly(t, "it waits for Sentinel to fail over")
	t.Parallel()
	sentinelCutOff(t, "")
}

// The old master is named again before it has been a replica, so nothing on it tells of the other.
// One rival has checked it before, and one is new. Each has a namespace of its own.
// Faults: F100.
func TestSentinelFailback(t *testing.T) {
	testaid.Nightly(t, "it waits for Sentinel to fail over")
	t.Parallel()
	s := sentinelStart(t, redisserver.SentinelOptions{DownAfter: sentinelsStay})
	urls, first := []string{s.URL()}, s.Servers()[0]
	idle := open(t, urls, &redlock.Options{Namespace: "idle"})
	// A Locker that has asked for a lock would reconnect by itself, and so see the master in between.
	_, err := idle.Inspect(t.Context(), "x")
	fixture.Must(t, err)
	closeLocker(t, open(t, urls, &redlock.Options{Namespace: "new"}))

	ctx := sentinelContext(t)
	fixture.Must(t, s.NeverDemote(ctx, first))
	for _, want := range []*redisserver.Server{s.Servers()[1], first} {
		named, err := s.Failover(ctx)
		if err != nil || named != want {
			t.Fatalf("the failover has led to another server: %v", err)
		}
		await.True(t, patience, "the idle rival has left the old master", func() bool {
			return !strings.Contains(sentinelDo(t, first, "CLIENT", "LIST").(string), "user=default")
		})
	}
	for _, rival := range []*redlock.Locker{idle, openBlank(t, urls, &redlock.Options{Namespace: "new"})} {
		await.True(t, patience, "the old master is in quarantine", func() bool {
			_, err := rival.Acquire(t.Context(), "x", &redlock.AcquireOptions{Wait: shortTimeout})
			if err == nil {
				t.Fatal("it grants what the master in between may have granted")
			}
			return errors.Is(err, redlock.ErrQuarantined)
		})
	}
}

func TestSentinelFailoverKeepsOnlyTheMinHoldsThatWereReplicated(t *testing.T) {
	testaid.Nightly(t, "it waits for Sentinel to fail over")
	t.Parallel()
	s := sentinelStart(t, redisserver.SentinelOptions{DownAfter: sentinelsStay})
	f := &sentinelFailover{sentinelSetUp: s, old: s.Servers()[0], next: s.Servers()[1]}
	c := f.openShort(t)
	ctx := sentinelContext(t)
	keep := &redlock.AcquireOptions{MinHold: time.Hour}
	release(t, mustAcquire(t, c.Locker, "replicated", keep))
	fixture.Must(t, s.Whole(ctx))

	// Only the replica loses the master, so no failover begins before the late hold is stored.
	sentinelDo(t, f.next, "CONFIG", "SET", "masterauth", "wrong")
	sentinelDo(t, f.old, "CLIENT", "KILL", "TYPE", "replica")
	release(t, mustAcquire(t, c.Locker, "late", keep))
	_, err := s.Failover(ctx)
	fixture.Must(t, err)
	fixture.Must(t, f.old.Kill())

	release(t, mustAcquire(t, c.Locker, "free", nil)) // the quarantine is over
	_, err = c.TryAcquire(ctx, "replicated", nil)
	if _, kept := errors.AsType[*redlock.KeptError](err); !kept {
		t.Errorf("the hold that the replica had: %v", err)
	}
	if _, err := c.TryAcquire(ctx, "late", nil); err != nil {
		t.Errorf("the hold that the replica lacked: %v", err)
	}
}

func TestSoakSentinelFailovers(t *testing.T) {
	soak.Only(t)
	for _, name := range sentinelPrograms {
		t.Run(name, func(t *testing.T) {
			program := sentinelProgram(t, name)
			t.Run("OnRequest", func(t *testing.T) { sentinelOnRequest(t, program) })
			t.Run("CutOff", func(t *testing.T) { sentinelCutOff(t, program) })
			t.Run("Killed", func(t *testing.T) {
				kill := func(_ context.Context, f *sentinelFailover) error { return f.old.Kill() }
				runFailover(t, redisserver.SentinelOptions{Program: program}, kill, usualFailoverCases)
			})
		})
	}
}

var usualFailoverCases = map[string]failoverCase{
	"AWaiterFollowsTheHolder": func(t *testing.T, f *sentinelFailover, failOver func()) { f.handOver(t, f.openShort(t), failOver) },
	"ContendersTakeTurns":     sentinelContenders,
	"BestEffortGoesOn":        sentinelBestEffortGoesOn,
}

func sentinelOnRequest(t *testing.T, program string) {
	fault := func(ctx context.Context, f *sentinelFailover) error {
		_, err := f.Failover(ctx)
		return err
	}
	runFailover(t, redisserver.SentinelOptions{Program: program, DownAfter: sentinelsStay}, fault, usualFailoverCases)
}

// sentinelCutOff: the old master never learns that it was replaced, nor does the sentinel on its side.
func sentinelCutOff(t *testing.T, program string) {
	fault := func(ctx context.Context, f *sentinelFailover) error {
		return f.CutOffWith(ctx, f.old, f.Sentinels()[0])
	}
	runFailover(t, redisserver.SentinelOptions{Program: program}, fault, map[string]failoverCase{
		"WithItsHolder": sentinelHolderIsCutOff(func(f *sentinelFailover, n *clientNetwork) { n.cut(f.oldSide()...) }),
		"WithItsHolderAtTheLastMoment": sentinelHolderIsCutOff(func(f *sentinelFailover, n *clientNetwork) {
			n.cutBeforeItHears(f.next.Addr(), f.oldSide()...)
		}),
		"WithARivalOfAReplicatedLease": sentinelRivalIsCutOff,
		"ContendersTakeTurns":          sentinelContenders,
		"BestEffortGoesOn":             sentinelBestEffortGoesOn,
	})
}

// oldSide is what a client reaches that is cut off with the old master.
func (f *sentinelFailover) oldSide() []string { return []string{f.old.Addr(), f.addr(0)} }

func (f *sentinelFailover) openShort(t *testing.T) *sentinelClient {
	t.Helper()
	o := *shortOptions()
	o.ConnectWait = patience
	return f.open(t, f.URL(), o)
}

// handOver has a holder keep x for as long as it can, and returns the lease, released, of a waiter
// that waited in the queue before the failover.
func (f *sentinelFailover) handOver(t *testing.T, holder *sentinelClient, failOver func()) *redlock.Lease {
	t.Helper()
	waiter := f.openShort(t)
	held := mustAcquire(t, holder.Locker, "x", nil)
	w := enqueue(t, waiter.Locker, "x", redlock.AcquireOptions{})
	failOver()
	next := w.want(t)
	_ = next.Release(t.Context()) // a busy machine may have ended it
	granted := sentinelFollows(t, held, w)
	t.Logf("after the new master was named, the holder's lease ended in %v and the waiter's began in %v",
		held.Deadline().Sub(f.named), granted.Sub(f.named))
	// The old master's tokens are not by clock. It grants one if the holder is cut off early, or starved.
	if next.TokenByClock() && granted.Sub(f.began) < shortQ {
		t.Errorf("the new master has granted %v after the fault, within its quarantine", granted.Sub(f.began))
	}
	return next
}

// sentinelFollows fails unless a waiter's lease comes after another one. It returns when it began.
func sentinelFollows(t *testing.T, held *redlock.Lease, w *wait) time.Time {
	t.Helper()
	granted := w.began.Add(w.took)
	if overlap := held.Deadline().Sub(granted); overlap > 0 {
		t.Errorf("two holders for %v", overlap)
	}
	if w.lease.Token() <= held.Token() {
		t.Errorf("token %d after %d", w.lease.Token(), held.Token())
	}
	return granted
}

func sentinelHolderIsCutOff(cut func(*sentinelFailover, *clientNetwork)) failoverCase {
	return func(t *testing.T, f *sentinelFailover, failOver func()) {
		holder := f.openShort(t)
		next := f.handOver(t, holder, func() {
			cut(f, &holder.net)
			failOver()
		})
		if !next.TokenByClock() {
			return // the lease has ended so early that the old master has passed the name on
		}

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := holder.Acquire(ctx, "y", nil); err == nil {
			t.Error("the old master still grants")
		}
		if sentinelDo(t, f.Sentinels()[0], "SENTINEL", "GET-MASTER-ADDR-BY-NAME", redisserver.MasterName).([]any)[1] != sentinelPort(f.old) {
			t.Error("the sentinel that is cut off has heard of the failover")
		}
		holder.net.heal()
		again := mustAcquire(t, holder.Locker, "x", nil)
		if again.Token() <= next.Token() || !sentinelHas(t, f.next, "x") {
			t.Errorf("token %d after %d, or not of the new master", again.Token(), next.Token())
		}
		release(t, again)
	}
}

// sentinelRivalIsCutOff: the lease ends on the old master, which grants the name to a rival for whom
// the word of the sentinels still counts. So the copy on the new master must not be extended.
func sentinelRivalIsCutOff(t *testing.T, f *sentinelFailover, failOver func()) {
	const ttl = 6 * time.Second // it outlasts most failovers
	o := redlock.Options{MaxTTL: 5 * time.Minute, NodeTimeout: shortTimeout}
	holder, rival, witness := f.open(t, f.URL(), o), f.open(t, f.URL(), o), f.open(t, f.URL(), o)
	held := mustAcquire(t, holder.Locker, "x", &redlock.AcquireOptions{TTL: ttl, NoRenew: true})
	w := enqueue(t, rival.Locker, "x", redlock.AcquireOptions{})
	rival.net.cut(f.oldSide()...)
	failOver()

	// The holder's first extension finds a quarantine that it does not know of. The second knows.
	witness.meetQuarantine(t)
	await.True(t, patience, "the holder has left the old master", func() bool {
		return !slices.Contains(holder.net.connected(), f.old.Addr())
	})
	if held.Extend(t.Context()) == nil {
		t.Error("a master in quarantine has extended the lease")
	}
	holder.meetQuarantine(t)
	err := held.Extend(t.Context())
	if !errors.Is(err, redlock.ErrLost) && !strings.Contains(fmt.Sprint(err), "quarantined") {
		t.Errorf("an extension in quarantine: %v", err)
	}
	<-w.done
	rival.net.heal()
	if errors.Is(w.err, redlock.ErrNoQuorum) && strings.Contains(w.err.Error(), "sentinels") {
		t.Log("a hello has stopped the rival before the lease ended:", w.err)
		return
	}
	if w.err != nil {
		t.Fatalf("the rival got error %v, want a lease, or ErrNoQuorum because it cannot reach the sentinels", w.err)
	}
	sentinelFollows(t, held, w)
	_ = w.lease.Release(t.Context()) // the new master does not have it
}

// meetQuarantine uses the node until the client has found it in quarantine.
func (c *sentinelClient) meetQuarantine(t *testing.T) {
	t.Helper()
	await.True(t, patience, "the client knows of the quarantine", func() bool {
		l, err := c.Acquire(t.Context(), "y", &redlock.AcquireOptions{MaxAttempts: 1})
		if err == nil {
			_ = l.Release(t.Context()) // it is one of the old master
		}
		return c.events.count(redlock.EventNodeQuarantined, "") > 0
	})
}

func sentinelContenders(t *testing.T, f *sentinelFailover, failOver func()) {
	var (
		held       tenures
		contending sync.WaitGroup
		byNext     atomic.Int64
	)
	defer held.check(t)
	defer contending.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for _, name := range []string{"a", "b", "c"} {
		c := f.openShort(t)
		contending.Go(func() {
			for ctx.Err() == nil {
				l, err := c.Acquire(ctx, "x", nil)
				if err != nil {
					wantErrors(t, err, []error{context.Canceled})
					return
				}
				held.work(l, name, 100*time.Millisecond)
				_ = l.Release(t.Context()) // the failover may have ended it
				if l.TokenByClock() {
					byNext.Add(1)
				}
			}
		})
	}
	await.True(t, patience, "the old master grants", func() bool { return held.count() > 3 })
	failOver()
	await.True(t, patience, "the new master grants", func() bool { return byNext.Load() > 3 })
}

// sentinelBestEffortGoesOn has the default MaxTTL, so a quarantine would outlast its patience.
func sentinelBestEffortGoesOn(t *testing.T, f *sentinelFailover, failOver func()) {
	c := f.open(t, f.URL(), redlock.Options{BestEffort: true, TTL: 2 * time.Second})
	warmUp(t, c.Locker)
	failOver()

	await.True(t, patience, "the new master grants", func() bool {
		l := mustAcquire(t, c.Locker, "x", nil)
		moved := sentinelHas(t, f.next, "x")
		_ = l.Release(t.Context()) // the old master may have granted it
		return moved
	})
	t.Log("the new master granted", time.Since(f.named), "after it was named")
}
