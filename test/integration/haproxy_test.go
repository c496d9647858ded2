package integration

import (
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fixture"
)

// startWithReplica returns the addresses of a master and its replica.
func startWithReplica(t *testing.T) (master, replica string) {
	rs := start(t, 2, "--repl-diskless-sync-delay", "0")
	rs.Text(1, "REPLICAOF", "127.0.0.1", sentinelPort(rs.Servers[0]))
	await.True(t, patience, "the replica has synced", func() bool { return strings.Contains(rs.Text(1, "INFO"), "master_link_status:up") })
	return rs.Servers[0].Addr(), rs.Servers[1].Addr()
}

// healthChecks returns the settings for HAProxy from the manual.
func healthChecks(t *testing.T) string {
	page, err := os.ReadFile("../../docs/redis.md")
	fixture.Must(t, err)
	_, rest, _ := strings.Cut(string(page), "```haproxy\n")
	settings, _, found := strings.Cut(rest, "```")
	if !found {
		t.Fatal("the manual has no settings for HAProxy")
	}
	return strings.Replace(settings, "USER", "default", 1) // that user accepts any password
}

// reachesReplica reports whether one of a few new connections to addr leads to a replica.
func reachesReplica(t *testing.T, addr string) bool {
	for range 4 {
		client := redis.NewClient(&redis.Options{Addr: addr})
		info := client.Info(t.Context(), "replication").Val()
		client.Close()
		if strings.Contains(info, "role:slave") {
			return true
		}
	}
	return false
}

func TestJobsRunThroughAReloadOfHAProxy(t *testing.T) {
	testaid.Nightly(t, "it waits for health checks")
	t.Parallel()
	inBothModes(t, "new clients", func(t *testing.T, bestEffort bool) {
		master, replica := startWithReplica(t)
		proxy := fixture.StartHAProxy(t, healthChecks(t)+"default-server inter 10s", master, replica) // a busy machine must not miss the gap
		urls, o := []string{proxy.Addr}, &redlock.Options{BestEffort: bestEffort, TTL: longTTL, ConnectWait: patience}
		holder := openBlank(t, urls, o)
		_, err := initNodes(t, holder, &redlock.InitOptions{Force: true}) // HAProxy has not checked the replica yet
		fixture.Must(t, err)
		held := mustAcquire(t, holder, "held", nil)

		await.True(t, patience, "HAProxy has checked the replica", func() bool { return !reachesReplica(t, proxy.Addr) })
		proxy.Reload(t)
		await.True(t, patience, "the new process uses the replica", func() bool { return reachesReplica(t, proxy.Addr) })
		var jobs sync.WaitGroup
		for i := range 12 {
			lk := openBlank(t, urls, o)
			jobs.Go(func() {
				if _, err := lk.TryAcquire(t.Context(), fmt.Sprint("job", i), nil); err != nil {
					t.Error(err)
				}
			})
			elapse(100 * time.Millisecond)
		}
		jobs.Wait()
		fixture.Must(t, held.Extend(t.Context()))
	})
}

func TestHAProxyWithTwoMastersIsRefused(t *testing.T) {
	t.Parallel()
	master, replica := startWithReplica(t)
	proxy := fixture.StartHAProxy(t, healthChecks(t), master, replica, start(t, 1).Servers[0].Addr())
	if _, err := initNodes(t, openBlank(t, []string{proxy.Addr}, &redlock.Options{ConnectWait: patience}), nil); !leadsToSeveral(err) {
		t.Errorf("got error %v, want several servers", err)
	}
	lk := openBlank(t, []string{proxy.Addr}, &redlock.Options{NodeTimeout: answerTime})
	_, err := examine(t, lk, reachesAllBut(0))
	wantErrors(t, err, []error{redlock.ErrUnfit})
}

// A client's second connection reaches a replica, and only further ones show the other master.
func TestAReplicaDoesNotHideASecondMaster(t *testing.T) {
	t.Parallel()
	master, replica := startWithReplica(t)
	other := start(t, 1).Servers[0].Addr()
	var spreads atomic.Bool
	var count atomic.Int32
	lk := open(t, []string{balance(t, func() string {
		if !spreads.Load() {
			return master
		}
		n := count.Add(1)
		if n == 1 {
			return replica
		}
		return []string{master, other}[n%2]
	})}, longLeases)
	mustAcquire(t, lk, "x", nil)
	spreads.Store(true)
	if err := refusal(t, lk, "x"); !leadsToSeveral(err) {
		t.Errorf("got error %v, want several servers", err)
	}
	spreads.Store(false)
	awaitRecovery(t, lk)
}

func TestDoctorFindsABalancerThatIncludesReplicas(t *testing.T) {
	t.Parallel()
	master, replica := startWithReplica(t)
	proxy := fixture.StartHAProxy(t, "balance roundrobin", master, replica)
	wantFinding(t, openBlank(t, []string{proxy.Addr}, &redlock.Options{}), "the replica", func(f redlock.Finding) bool {
		return f.Check == "distinct" && leadsToSeveral(f.Err) && strings.Contains(f.Text, "replicas")
	})
}

func TestASubscriptionThatReachesAReplicaLeavesHoldersConnected(t *testing.T) {
	t.Parallel()
	master, replica := startWithReplica(t)
	var reloaded atomic.Bool
	var misled atomic.Int32
	lk := open(t, []string{balance(t, func() string {
		if reloaded.Load() {
			misled.Add(1)
			return replica
		}
		return master
	})}, longLeases)
	held := mustAcquire(t, lk, "x", nil)
	reloaded.Store(true)
	waited := make(chan error, 1)
	go func() {
		_, err := lk.Acquire(t.Context(), "x", &redlock.AcquireOptions{Wait: patience})
		waited <- err
	}()
	await.True(t, patience, "the waiter has tried to subscribe", func() bool { return misled.Load() > 2 })
	fixture.Must(t, held.Extend(t.Context()))
	release(t, held)
	fixture.Must(t, <-waited)
}

func TestInitWarnsOfAnAddressThatAlsoReachesAReplica(t *testing.T) {
	t.Parallel()
	master, replica := startWithReplica(t)
	everyPod := fixture.StartHAProxy(t, "balance roundrobin", master, replica).Addr
	for _, c := range []struct {
		what, address string
		warnings      int
	}{{"a new server", everyPod, 1}, {"an initialised server", everyPod, 1}, {"the master alone", master, 0}} {
		var log testaid.Buffer
		lk := openBlank(t, []string{c.address}, &redlock.Options{Cluster: "one", ConnectWait: patience, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		_, err := initNodes(t, lk, &redlock.InitOptions{Force: true})
		fixture.Must(t, err)
		closeLocker(t, lk) // it delivers the log
		if got := strings.Count(log.String(), "also leads to replicas"); got != c.warnings {
			t.Errorf("%s: %d warnings, want %d; log:\n%s", c.what, got, c.warnings, &log)
		}
	}
}

func TestInitRefusesTwoMastersThatAreAlreadyInitialised(t *testing.T) {
	t.Parallel()
	servers := start(t, 2).Servers
	o := &redlock.Options{Cluster: "one", ConnectWait: patience}
	for _, s := range servers {
		_, err := initNodes(t, openBlank(t, []string{s.URL()}, o), &redlock.InitOptions{Force: true})
		fixture.Must(t, err)
	}
	// The first connections agree, so only the survey of Init can find the second master.
	var count atomic.Int32
	url := balance(t, func() string {
		if n := count.Add(1); n > 4 {
			return servers[n%2].Addr()
		}
		return servers[0].Addr()
	})
	if _, err := initNodes(t, openBlank(t, []string{url}, o), nil); !leadsToSeveral(err) {
		t.Errorf("got error %v, want several servers", err)
	}
}

// The waiter's subscription finds only the replica, again and again.
func TestAWaiterLooksForASecondMasterOnlyOnce(t *testing.T) {
	testaid.Nightly(t, "it counts connections, and a slow answer causes more")
	t.Parallel()
	master, replica := startWithReplica(t)
	var misleads atomic.Bool
	var misled atomic.Int32
	const survey = 24 // eight at once, with three tries each
	lk := open(t, []string{balance(t, func() string {
		if misleads.Load() && misled.Add(1) <= survey+4 {
			return replica
		}
		return master
	})}, longLeases)
	mustAcquire(t, lk, "x", nil)
	misleads.Store(true)
	go func() { _, _ = lk.Acquire(t.Context(), "x", nil) }()
	await.True(t, patience, "the waiter has subscribed at the master", func() bool {
		status, err := lk.Inspect(t.Context(), "x")
		return err == nil && status.Waiting > 0 && misled.Load() > survey+4
	})
	if got := misled.Load(); got >= survey+4+8 {
		t.Errorf("%d connections, want one check of %d and a few tries", got, survey)
	}
}
