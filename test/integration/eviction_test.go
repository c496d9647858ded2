package integration

import (
	"errors"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/backend/backendtest"
	"example.com/redlock/testkit/await"
	"example.com/redlock/testkit/redisserver"
)

func limitedTo(memory, policy string) []string {
	return []string{"--maxmemory", memory, "--maxmemory-policy", policy}
}

func TestConformanceOnAHostedServer(t *testing.T) {
	t.Parallel()
	ns := start(t, 1, append(limitedTo("256mb", "volatile-lru"), "--rename-command", "CONFIG", "")...)
	backendtest.Run(t, ns.harness(t))
}

// fill writes a megabyte of an application's cache to node i.
func (ns *nodes) fill(i int) {
	const script = "for i = 1, 100 do redis.call('SET', 'cache' .. ARGV[1] .. i, string.rep('x', 10000), 'EX', 600) end"
	_ = ns.do(i, "EVAL", script, "0", time.Now().String()).Error() // a full server may refuse
}

// evict fills node i until the keys are gone, and then gives it room.
func (ns *nodes) evict(i int, keys ...string) {
	ns.t.Helper()
	await.True(ns.t, patience, "the keys are evicted", func() bool {
		ns.fill(i)
		left, err := ns.do(i, append([]string{"EXISTS"}, keys...)...).AsInt64() // it does not count as a use
		return err == nil && left == 0
	})
	ns.text(i, "CONFIG", "SET", "maxmemory", "256mb")
}

// The rival has greeted the server before, and the holder does not renew, so it cannot know.
// Faults: F16, F17, B83.
func TestAnEvictedLeaseGivesNoSecondHolder(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ policy, program string }{
		"volatile-lru": {"volatile-lru", ""}, "allkeys-lru": {"allkeys-lru", ""},
		"newest Redis": {"volatile-lru", "newest-redis"}, "newest Valkey": {"allkeys-lru", "newest-valkey"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ns, o := start(t, 0), redisserver.Options{Args: limitedTo("4mb", tt.policy)}
			if tt.program != "" {
				o.Program = newest(t, tt.program)
			}
			ns.add(o)
			rival := ns.open(nil)
			warm(t, rival)
			held := take(t, ns.open(nil), "x", &redlock.AcquireOptions{TTL: longTTL, NoRenew: true})
			ns.evict(0, key("x"))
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
	t.Parallel()
	ns := start(t, 3)
	lk, events := ns.observed(&redlock.Options{MaxTTL: 4 * time.Second, TTL: 4 * time.Second})
	l := take(t, lk, "x", nil)
	ns.reached("x", 2)
	ns.text(2, "CONFIG", "SET", "maxmemory-policy", "volatile-ttl", "maxmemory", "4mb")
	ns.evict(2, key("x"))
	warm(t, ns.open(&redlock.Options{MaxTTL: 4 * time.Second})) // its hello compares the count
	events.await(t, redlock.EventNodeQuarantined, "", 0)
	events.await(t, redlock.EventNodeLifted, "", 0)
	ns.reached("x", 2)
	if l.Context().Err() != nil {
		t.Error("the lease was lost")
	}
	release(t, l)
}

func TestACacheThatKeepsEvictingSaysSo(t *testing.T) {
	t.Parallel()
	ns := start(t, 1, limitedTo("4mb", "volatile-lru")...)
	lk := ns.open(nil)
	var refusal error
	await.True(t, patience, "the server is unfit", func() bool {
		ns.fill(0)
		var l *redlock.Lease
		if l, refusal = lk.Acquire(t.Context(), "x", &redlock.AcquireOptions{Wait: 100 * time.Millisecond}); l != nil {
			_ = l.Release(t.Context()) // it may have been evicted
		}
		return errors.Is(refusal, redlock.ErrUnfit)
	})
	if unfitFor(refusal) != backend.UnfitEviction || !strings.Contains(refusal.Error(), "--best-effort") {
		t.Error(refusal)
	}
	take(t, openBlank(t, ns.urls(), &redlock.Options{BestEffort: true}), "y", nil)
}
