//go:build unix

package service

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/stage"
)

// eventCount is an Observer that counts the events of one kind.
type eventCount struct {
	kind redlock.EventKind
	atomic.Int64
}

func (c *eventCount) observe(e redlock.Event) {
	if e.Kind == c.kind {
		c.Add(1)
	}
}

func (c *eventCount) await(t *testing.T, n int64, what string) {
	t.Helper()
	await.True(t, patience, what, func() bool { return c.Load() >= n })
}

func TestIdleLockerSeesARestartThrough(t *testing.T) {
	inBothModes(t, func(t *testing.T, bestEffort bool) {
		redis := fixture.StartRedis(t, 1)
		voting := &eventCount{kind: redlock.EventNodeVoting}
		lk := open(t, redis.URLs(), redlock.Options{BestEffort: bestEffort, FailFast: true, MaxTTL: 2 * time.Second, Observer: voting.observe})
		voting.await(t, 1, "the node votes")
		redis.Text(0, "SAVE") // a server that still knows its max-ttl has a short quarantine
		redis.Kill(0)
		await.True(t, patience, "the idle Locker notices the outage", func() bool { return countLines(lk.log) > 0 })
		before := voting.Load()
		redis.Restart(0)
		voting.await(t, before+1, "the node votes again without a call")
		_, err := lk.TryAcquire(t.Context(), "nightly", nil)
		fixture.Must(t, err)
	})
}

// The old connection stays open, so only the call finds out that the server is another.
func TestFailFastWaitsOutAPauseThatTheCallDiscovers(t *testing.T) {
	t.Parallel()
	old, next := fixture.StartServer(t, redisserver.Options{}), fixture.StartServer(t, redisserver.Options{})
	proxy := fixture.Proxy(t, old.Addr())
	lk := open(t, []string{proxy.URL()}, redlock.Options{BestEffort: true, FailFast: true})
	proxy.Retarget(next.Addr())
	proxy.Abandon(true)
	began := time.Now()
	_, err := lk.TryAcquire(t.Context(), "nightly", nil)
	if took := time.Since(began); err != nil || took < time.Second {
		t.Errorf("got %v after %v, want a lease after the pause", err, took)
	}
}

// After ten idle seconds a call begins with a hello, which then meets the reset.
func TestFailFastOutlastsTheResetOfAnIdleConnection(t *testing.T) {
	testaid.Nightly(t, "it waits until the connections have been idle for ten seconds")
	inBothModes(t, func(t *testing.T, bestEffort bool) {
		redis := fixture.StartRedis(t, 1)
		proxy := fixture.Proxy(t, redis.Servers[0].Addr())
		var hosts []locker
		for range 10 {
			hosts = append(hosts, open(t, []string{proxy.URL()}, redlock.Options{BestEffort: bestEffort, FailFast: true}))
		}
		stage.Sleep(t.Context(), 10*time.Second+100*time.Millisecond)
		proxy.Abandon(true)
		for i, lk := range hosts {
			if _, err := lk.TryAcquire(t.Context(), fmt.Sprint("job/", i), nil); err != nil {
				t.Errorf("host %d: %v", i, err)
			}
		}
	})
}

func TestSlowRepliesDoNotLoseALease(t *testing.T) {
	testaid.Nightly(t, "its round trips leave little of the timeouts")
	inBothModes(t, func(t *testing.T, bestEffort bool) {
		redis := fixture.StartRedis(t, 1)
		redis.AddProxies()
		renewals := &eventCount{kind: redlock.EventExtended}
		lease, err := open(t, redis.URLs(), redlock.Options{BestEffort: bestEffort, Observer: renewals.observe}).Acquire(t.Context(), "import", nil)
		fixture.Must(t, err)
		redis.SetRoundTrip(1200*time.Millisecond, 0)
		await.True(t, patience, "the lease is renewed twice, or ends", func() bool { return renewals.Load() >= 2 || lease.Context().Err() != nil })
		fixture.Must(t, context.Cause(lease.Context()))
	})
}

// The refusal outlasts the pause after the restart, which must therefore count from its end.
//
// Faults: F20.
func TestHolderReclaimsOnceTheServerTakesWrites(t *testing.T) {
	testaid.Nightly(t, "the holder must reclaim within the rival's pause")
	t.Parallel()
	redis := fixture.StartRedis(t, 1, "--min-replicas-to-write", "1")
	allowWrites := func() { redis.Text(0, "CONFIG", "SET", "min-replicas-to-write", "0") }
	allowWrites()
	o := redlock.Options{BestEffort: true, TTL: 5 * time.Minute, ConnectWait: patience}
	holder, rival := open(t, redis.URLs(), o), open(t, redis.URLs(), o)
	lease, err := holder.Acquire(t.Context(), "import", nil)
	fixture.Must(t, err)
	redis.Kill(0)
	redis.Restart(0)
	var tried sync.WaitGroup
	tried.Go(func() { _, err = rival.TryAcquire(t.Context(), "import", nil) })
	stage.Sleep(t.Context(), 2*time.Second) // the length of the fault
	allowWrites()
	tried.Wait()
	if !errors.Is(err, redlock.ErrHeld) {
		t.Errorf("the rival got %v, want ErrHeld", err)
	}
	fixture.Must(t, lease.Release(t.Context()))
}

func TestReclaimDoesNotWaitOutASilentNode(t *testing.T) {
	testaid.Nightly(t, "the holder must reclaim within the rival's pause")
	t.Parallel()
	redis := fixture.StartRedis(t, 3)
	o := redlock.Options{BestEffort: true, TTL: 5 * time.Minute, NodeTimeout: 2 * time.Second, ConnectWait: patience}
	holder, rival := open(t, redis.URLs(), o), open(t, redis.URLs(), o)
	lease, err := holder.Acquire(t.Context(), "import", nil)
	fixture.Must(t, err)
	fixture.Must(t, lease.Extend(t.Context()))
	for i := range 2 {
		await.True(t, patience, "the node has the lease", func() bool { return redis.Text(i, "TYPE", "redlock:{import}") == "string" })
	}
	redis.Kill(0, 1)
	redis.Freeze(2)
	defer redis.Thaw(2)
	redis.Restart(0, 1)
	if _, err := rival.TryAcquire(t.Context(), "import", nil); !errors.Is(err, redlock.ErrHeld) {
		t.Errorf("the rival got %v, want ErrHeld", err)
	}
	fixture.Must(t, context.Cause(lease.Context()))
}

// demote makes the first server the replica of a master that never answers.
func demote(t *testing.T, redis *fixture.Redis) {
	host, port, err := net.SplitHostPort(fixture.Listen(t).Addr().String())
	fixture.Must(t, err)
	redis.Text(0, "REPLICAOF", host, port)
}

// Faults: F13.
func TestAMasterThatBecomesAReplicaIsAnOutage(t *testing.T) {
	inBothModes(t, func(t *testing.T, bestEffort bool) {
		redis := fixture.StartRedis(t, 1)
		o := redlock.Options{BestEffort: bestEffort, MaxTTL: 6 * time.Second, NodeTimeout: 1500 * time.Millisecond, ConnectWait: patience}
		refusals := &eventCount{kind: redlock.EventNodeRefused}
		o.Observer = refusals.observe
		patient := open(t, redis.URLs(), o)
		o.Observer, o.ConnectWait = nil, 2*time.Second
		impatient := open(t, redis.URLs(), o)
		demote(t, redis)

		result := make(chan error, 1)
		go func() { result <- patient.Do(t.Context(), "order/7", nil, doNothing) }()
		refusals.await(t, 1, "the replica is noticed")
		for range 2 { // the first call waits for ConnectWait, and the second finds it over
			if err := impatient.Do(t.Context(), "order/8", nil, doNothing); !errors.Is(err, redlock.ErrNoQuorum) || !errors.Is(err, redlock.ErrUnfit) {
				t.Errorf("after ConnectWait: got %v, want ErrNoQuorum and ErrUnfit", err)
			}
		}
		newcomer, err := redlock.Open(t.Context(), redis.URLs(), &o)
		fixture.Must(t, err)
		defer newcomer.Close(t.Context())
		began := time.Now()
		err = newcomer.Do(t.Context(), "order/9", nil, doNothing)
		if took := time.Since(began); !errors.Is(err, redlock.ErrUnfit) || errors.Is(err, redlock.ErrNoQuorum) || took < o.ConnectWait {
			t.Errorf("at first contact: got %v after %v, want only ErrUnfit after ConnectWait", err, took)
		}
		redis.Text(0, "REPLICAOF", "NO", "ONE")
		fixture.Must(t, <-result)
	})
}

// A server that cannot save answers each hello, and refuses each write.
//
// Faults: F19.
func TestAFlappingServerIsLoggedBriefly(t *testing.T) {
	testaid.Nightly(t, "it counts the lines of a log, which grows with the time that the calls take")
	inBothModes(t, func(t *testing.T, bestEffort bool) {
		redis := fixture.StartRedis(t, 1)
		lk := open(t, redis.URLs(), redlock.Options{BestEffort: bestEffort})
		failSnapshot(redis, 0)
		var requests sync.WaitGroup
		for i := range 200 {
			requests.Go(func() {
				if _, err := lk.TryAcquire(t.Context(), fmt.Sprint("user/", i), &redlock.AcquireOptions{MaxAttempts: 20}); !errors.Is(err, redlock.ErrNoQuorum) {
					t.Errorf("got %v, want ErrNoQuorum", err)
				}
			})
		}
		requests.Wait()
		_ = lk.Close(t.Context()) // it writes out what was held back
		wantBriefLog(t, lk.log, "MISCONF")
		for line := range strings.Lines(lk.log.String()) {
			if strings.Contains(line, "MISCONF") && strings.Contains(line, "node does not answer") {
				t.Errorf("the server has answered: %s", line)
			}
		}
	})
}

func wantBriefLog(t *testing.T, log *testaid.Buffer, cause string) {
	t.Helper()
	if lines := countLines(log); lines > 10 || !strings.Contains(log.String(), cause) {
		t.Errorf("got %d lines, want a few that name %s:\n%.2000s", lines, cause, log.String())
	}
}
