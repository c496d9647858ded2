package integration

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fault"
)

func limitedTo(memory, policy string) []string {
	return []string{"--maxmemory", memory, "--maxmemory-policy", policy}
}

func TestConformanceOnAHostedServer(t *testing.T) {
	testaid.Long(t, "it repeats the conformance suite")
	t.Parallel()
	rs := start(t, 1, append(limitedTo("256mb", "volatile-lru"), "--rename-command", "CONFIG", "")...)
	runConformance(t, rs.harness(t))
}

// evict fills node i until the lease of a name is gone, and then gives the node room.
func (rs *redisServers) evict(i int, name string) {
	rs.T.Helper()
	rs.Inject(func(ctx context.Context, s *redisserver.Server) error { return fault.EvictKey(ctx, s, key(name)) }, i)
	rs.Text(i, "CONFIG", "SET", "maxmemory", "256mb")
}

// The rival has checked the server before it was told to evict, and the holder does not renew, so it cannot know.
// Faults: F16, F17, B83.
func TestAnEvictedLeaseGivesNoSecondHolder(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ policy, program string }{
		"volatile-lru": {"volatile-lru", ""}, "allkeys-lru": {"allkeys-lru", ""},
		"newest Redis": {"volatile-lru", "newest-redis"}, "newest Valkey": {"allkeys-lru", "newest-valkey"},
	} {
		t.Run(name, func(t *testing.T) {
			longUnless(t, name, "volatile-lru", "allkeys-lru")
			t.Parallel()
			rs, o := start(t, 0), redisserver.Options{Args: limitedTo("4mb", "noeviction")}
			if tt.program != "" {
				o.Program = otherServer(t, tt.program)
			}
			rs.Add(o)
			rival := rs.open(nil)
			warmUp(t, rival)
			held := mustAcquire(t, rs.open(nil), "x", &redlock.AcquireOptions{TTL: longTTL, NoRenew: true})
			rs.Text(0, "CONFIG", "SET", "maxmemory-policy", tt.policy)
			rs.evict(0, "x")
			_, err := rival.Acquire(t.Context(), "x", &redlock.AcquireOptions{Wait: time.Second})
			if err == nil {
				t.Fatal("a second holder, and the first has until", held.Deadline())
			}
			await.True(t, patience, "the node is in quarantine", func() bool {
				return errors.Is(rival.Nodes(t.Context())[0].Err, redlock.ErrQuarantined)
			})
		})
	}
}

// The server is told to evict while it runs. The lease stays, and the node comes back.
func TestOneOfThreeNodesEvicts(t *testing.T) {
	testaid.Nightly(t, "it waits out a quarantine, with leases of a few seconds")
	t.Parallel()
	rs := start(t, 3)
	lk, events := rs.observed(&redlock.Options{MaxTTL: 4 * time.Second, TTL: 4 * time.Second})
	l := mustAcquire(t, lk, "x", nil)
	rs.awaitLease("x", 2)
	rs.Text(2, "CONFIG", "SET", "maxmemory-policy", "volatile-ttl", "maxmemory", "4mb")
	rs.evict(2, "x")
	warmUp(t, rs.open(&redlock.Options{MaxTTL: 4 * time.Second})) // its hello compares the count
	events.await(t, redlock.EventNodeQuarantined, "", 0)
	events.await(t, redlock.EventNodeLifted, "", 0)
	rs.awaitLease("x", 2)
	if l.Context().Err() != nil {
		t.Error("the lease was lost")
	}
	release(t, l)
}

func TestACacheThatKeepsEvictingSaysSo(t *testing.T) {
	t.Parallel()
	rs := start(t, 1, limitedTo("4mb", "volatile-lru")...)
	lk := rs.open(nil)
	var refused error
	await.True(t, patience, "the server is unfit", func() bool {
		for range 32 {
			rs.Inject(fault.AddCacheEntry, 0)
		}
		var l *redlock.Lease
		if l, refused = lk.Acquire(t.Context(), "x", &redlock.AcquireOptions{Wait: 100 * time.Millisecond}); l != nil {
			_ = l.Release(t.Context()) // it may have been evicted
		}
		return errors.Is(refused, redlock.ErrUnfit)
	})
	if unfitFor(refused) != backend.UnfitEviction || !strings.Contains(refused.Error(), "--best-effort") {
		t.Errorf("Acquire returned %v, want UnfitEviction and a mention of --best-effort", refused)
	}
	mustAcquire(t, openBlank(t, rs.URLs(), &redlock.Options{BestEffort: true}), "y", nil)
}
