package integration

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redis/rueidis"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fault"
	"example.com/redlock/test/internal/fixture"
)

const (
	// forgetTTL is the longest lease where nodes forget.
	forgetTTL = 2500 * time.Millisecond
	// forgetQ is how long a node then does not vote: the longest lease, 1 % for
	// clocks, and half of it for attempts under way.
	forgetQ = forgetTTL*101/100 + forgetTTL/2
)

// dataLoss is a way for a server to lose a lease that it has granted.
type dataLoss struct {
	args []string
	// before runs when the node has its configuration, but not the lease.
	before func(rs *redisServers, i int) any
	// forget makes node i forget what it has granted since.
	forget func(rs *redisServers, i int, before any)
	// keeps: it could have lost the lease, and has not.
	keeps bool
}

var dataLosses = map[string]dataLoss{
	"killed and restarted empty": {forget: func(rs *redisServers, i int, _ any) { rs.Inject(fault.RestartEmpty, i) }},
	"the tail of the AOF is lost": {
		args:   []string{"--appendonly", "yes", "--appendfsync", "everysec"},
		before: func(rs *redisServers, i int) any { return aofSize(rs, i) },
		forget: func(rs *redisServers, i int, before any) {
			path := aof(rs, i)
			await.True(rs.T, patience, "the lease is in the file", func() bool { return aofSize(rs, i) > before.(int64) })
			rs.Kill(i)
			if err := os.Truncate(path, before.(int64)); err != nil {
				rs.T.Fatal(err)
			}
			rs.Restart(i)
		},
	},
	"an old dump is restored": {
		before: func(rs *redisServers, i int) any {
			restore, err := fault.Snapshot(rs.T.Context(), rs.Servers[i])
			fixture.Must(rs.T, err)
			return restore
		},
		forget: func(rs *redisServers, _ int, restore any) {
			fixture.Must(rs.T, restore.(func(context.Context) error)(rs.T.Context()))
		},
	},
	"FLUSHALL": {forget: func(rs *redisServers, i int, _ any) { rs.Inject(fault.Flush, i) }},
	"FLUSHDB":  {forget: func(rs *redisServers, i int, _ any) { rs.Text(i, "FLUSHDB", "ASYNC") }},
	"SWAPDB":   {forget: func(rs *redisServers, i int, _ any) { rs.Text(i, "SWAPDB", "0", "1") }},
	"failover to a stale replica": {before: staleCopy, forget: func(rs *redisServers, i int, before any) {
		rs.Kill(i)
		rs.Proxies[i].Retarget(before.(*redisServers).Servers[0].Addr())
		rs.Proxies[i].Cut()
	}},
	"replica of a stale server for a moment": {before: staleCopy, forget: func(rs *redisServers, i int, before any) {
		follow(rs, i, before.(*redisServers).Servers[0].Addr())
		rs.Inject(fault.Promote, i)
	}},
	"replica of nothing for a moment": {keeps: true, forget: func(rs *redisServers, i int, _ any) {
		followNobody(rs, i)
		rs.Inject(fault.Promote, i)
	}},
	"replaced by an empty server": {forget: func(rs *redisServers, i int, _ any) {
		rs.Kill(i)
		rs.Proxies[i].Retarget(start(rs.T, 1).Servers[0].Addr())
		rs.Proxies[i].Cut()
	}},
}

// aof is the file that server i appends to.
func aof(rs *redisServers, i int) string {
	dir, err := rs.Do(i, "CONFIG", "GET", "dir").AsStrMap()
	if err != nil {
		rs.T.Fatal(err)
	}
	return filepath.Join(dir["dir"], "appendonlydir", "appendonly.aof.1.incr.aof")
}

func aofSize(rs *redisServers, i int) int64 {
	rs.T.Helper()
	info, err := os.Stat(aof(rs, i))
	if err != nil {
		rs.T.Fatal(err)
	}
	return info.Size()
}

// staleCopy returns a master that has what node i has now, and will not have what
// comes.
func staleCopy(rs *redisServers, i int) any {
	stale := start(rs.T, 1, "--repl-diskless-sync-delay", "0")
	follow(stale, 0, rs.Servers[i].Addr())
	stale.Inject(fault.Promote, 0)
	return stale
}

// follow makes node i a replica of the server at addr, and waits until it has
// its data.
func follow(rs *redisServers, i int, addr string) {
	rs.T.Helper()
	rs.Inject(fault.Demote(addr), i)
	await.True(rs.T, patience, "the replica has the data", func() bool {
		return strings.Contains(rs.Text(i, "INFO", "replication"), "master_link_status:up")
	})
}

// followNobody makes node i a replica that keeps its data, because its master never answers.
func followNobody(rs *redisServers, i int) {
	rs.T.Helper()
	rs.Inject(fault.Demote(fixture.Deaf(rs.T)), i)
}

// TestNoRivalWhileANodeForgets: somebody holds a name on three of five nodes and
// is stopped. Two of them are out of reach for his rivals, and the third forgets:
// with the two that never had the lease it would make a majority. The rivals' wait takes many
// round trips, so only patience bounds it. Package quorum has the exact time.
// Faults: F01, F02, F04, F09, F11, F12, F13, F68, B28, B89.
func TestNoRivalWhileANodeForgets(t *testing.T) {
	testaid.Nightly(t, "it waits out a quarantine, with leases of a few seconds")
	t.Parallel()
	for name, way := range dataLosses {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rs := startProxied(t, 5, append([]string{"--repl-diskless-sync-delay", "0"}, way.args...)...)
			rival := &redlock.Options{Cluster: "c", MaxTTL: forgetTTL, TTL: time.Second, NodeTimeout: 100 * time.Millisecond}
			var log testaid.Buffer
			rival.Logger = slog.New(slog.NewTextHandler(&log, nil))
			early := rs.open(rival) // knows the node from before
			warmUp(t, early)
			await.True(t, patience, "all nodes know us", func() bool { return len(fitNodes(early)) == 5 })
			rs.awaitNoLeases(rs.All()...)
			var before any
			if way.before != nil {
				before = way.before(rs, 2)
			}

			token, until, cont := keepOnThree(rs)
			blackHole(rs, faultproxy.Swallow, 0, 1)
			forgot := instant()
			way.forget(rs, 2, before)
			if shown := shownTo(rs, 2, "x"); (shown != "") != way.keeps {
				t.Fatalf("the node has the lease %q", shown)
			}
			if left := until - instant(); left < 0 {
				t.Fatalf("too slow to tell: the lease ended %v ago", -left)
			}
			late := rs.open(rival) // has everything to learn
			var wg sync.WaitGroup
			for by, lk := range map[string]*redlock.Locker{"early": early, "late": late} {
				wg.Go(func() {
					l, err := lk.Acquire(t.Context(), "x", &redlock.AcquireOptions{Wait: patience})
					got := instant()
					switch {
					case err != nil:
						t.Errorf("%s: %v; the rivals logged:\n%s", by, err, log.String())
						return
					case got < until:
						t.Errorf("%s: two holders for %v", by, until-got)
					case got < forgot+forgetQ:
						t.Errorf("%s: the node voted %v after it forgot, want %v", by, got-forgot, forgetQ)
					}
					if uint64(l.Token()) <= token {
						t.Errorf("%s: token %d after %d", by, l.Token(), token)
					}
					_ = l.Release(t.Context()) // the two nodes confirm nothing
				})
			}
			wg.Wait()
			if n := strings.Count(log.String(), "may have forgotten leases"); n > 4 {
				t.Errorf("the rivals met %d quarantines, want two each at most:\n%s", n, log.String())
			}
			cont()
		})
	}
}

// shownTo is the lease that clients find at node i, which may be another server by now.
func shownTo(rs *redisServers, i int, name string) string {
	rs.T.Helper()
	c := fixture.Connect(rs.T, rs.Proxies[i].Addr())
	defer c.Close()
	shown, err := c.Do(rs.T.Context(), c.B().Get().Key(key(name)).Build()).ToString()
	if err != nil && !rueidis.IsRedisNil(err) {
		rs.T.Fatal(err)
	}
	return shown
}

// keepOnThree has another process take a lease on the first three nodes, and
// stops it. It returns the token, the instant when the lease is over, and how to let the
// process go on, which then is to notice its loss.
func keepOnThree(rs *redisServers) (token uint64, until time.Duration, cont func()) {
	rs.T.Helper()
	urls := []string{"redis://" + fixture.Deaf(rs.T), "redis://" + fixture.Deaf(rs.T)}
	for _, s := range rs.Servers[:3] {
		urls = append(urls, s.URL())
	}
	holder, out := rs.spawn(roleKeep, nodesEnv+"="+strings.Join(urls, ","), clusterEnv+"=c", maxTTLEnv+"="+forgetTTL.String())
	if _, err := fmt.Sscan(readLine(rs.T, out), &token, (*int64)(&until)); err != nil {
		rs.T.Fatal(err)
	}
	rs.awaitLease("x", 0, 1, 2)
	stop(rs.T, holder)
	if rs.held(3, "x") != "" || rs.held(4, "x") != "" {
		rs.T.Fatal("the other nodes have it, too")
	}
	return token, until, func() {
		signalTo(rs.T, holder, syscall.SIGCONT)
		if got := readLine(rs.T, out); got != "true" {
			rs.T.Errorf("the holder says of ErrLost: %s", got)
		}
	}
}
