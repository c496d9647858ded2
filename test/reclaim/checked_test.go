//go:build unix

package reclaim

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/leftover"
	"example.com/redlock/test/internal/fault"
	"example.com/redlock/test/internal/fixture"
)

// checkedTTL leaves a holder 8 s for an outage, and is also the max-ttl.
const checkedTTL = 12 * time.Second

// openChecked returns a checked Locker for new servers.
func openChecked(t *testing.T, urls ...string) *redlock.Locker {
	t.Helper()
	o := &redlock.Options{TTL: checkedTTL, MaxTTL: checkedTTL, NodeTimeout: 2 * time.Second, Logger: slog.New(slog.DiscardHandler)}
	lk, err := redlock.Open(t.Context(), urls, o)
	fixture.Must(t, err)
	t.Cleanup(func() { _ = leftover.Close(context.Background(), lk) }) // its leases may be lost
	_, err = lk.Init(t.Context(), &redlock.InitOptions{Force: true})
	fixture.Must(t, err)
	return lk
}

// Faults: F01, F04.
func TestCheckedHoldersSurviveWhileNewLocksWait(t *testing.T) {
	t.Parallel()
	restartAll := func(nodes *fixture.Redis) {
		nodes.Kill(nodes.All()...)
		nodes.Restart(nodes.All()...)
	}
	for name, c := range map[string]struct {
		nodes int
		// before runs before the locks are acquired, and lose afterwards.
		before, lose func(*fixture.Redis)
	}{
		"empty restart": {nodes: 1, lose: restartAll},
		"three nodes":   {nodes: 3, lose: restartAll},
		"old snapshot":  {nodes: 1, before: func(nodes *fixture.Redis) { nodes.Text(0, "SAVE") }, lose: restartAll},
		"flush":         {nodes: 1, lose: func(nodes *fixture.Redis) { nodes.Inject(fault.Flush, 0) }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := fixture.StartRedis(t, c.nodes)
			lk := openChecked(t, nodes.URLs()...)
			if c.before != nil {
				c.before(nodes)
			}
			leases := []*redlock.Lease{
				acquire(t, lk, "writer", redlock.AcquireOptions{MinHold: time.Hour}),
				acquire(t, lk, "reader", redlock.AcquireOptions{Mode: redlock.Shared}),
			}
			c.lose(nodes)
			lost := time.Now()
			for _, l := range leases {
				await.True(t, patience, "the lease is renewed or lost", func() bool {
					return l.Context().Err() != nil || l.Deadline().After(lost.Add(checkedTTL))
				})
				if err := context.Cause(l.Context()); err != nil {
					t.Fatalf("%s has ended with %v, want it reclaimed", l.Name(), err)
				}
			}
			if stored := nodes.Text(0, "GET", key("writer")); !strings.Contains(stored, ":"+leases[0].Token().String()) {
				t.Errorf("the server has %q, want the lease with the token %v", stored, leases[0].Token())
			}
			await.True(t, patience, "the minimum hold is stored again", func() bool {
				n, _ := nodes.Do(0, "EXISTS", key("writer")+":kept").AsInt64()
				return n == 1
			})
			if guard := nodes.Text(0, "GET", "redlock:node"); !strings.HasPrefix(guard, "quarantine:") {
				t.Errorf("the guard is %q, want a quarantine for new locks", guard)
			}
		})
	}
}

// The old master may still grant the lock once its own key has expired, so the replicated lease must not continue.
//
// Faults: F12.
func TestACheckedLeaseEndsWhenItsAddressFailsOver(t *testing.T) {
	t.Parallel()
	old := fixture.StartServer(t, redisserver.Options{Args: []string{"--repl-diskless-sync-delay", "0"}})
	host, port, _ := net.SplitHostPort(old.Addr())
	replica := fixture.StartServer(t, redisserver.Options{Args: []string{"--replicaof", host, port}})
	address := fixture.Proxy(t, old.Addr())
	lease := acquire(t, openChecked(t, address.URL()), "job", redlock.AcquireOptions{})
	await.True(t, patience, "the replica has the lease", func() bool {
		n, _ := replica.Do(t.Context(), "EXISTS", key("job"))
		return n == int64(1)
	})

	fixture.Must(t, fault.Promote(t.Context(), replica))
	address.Retarget(replica.Addr())
	address.Cut()
	moved := time.Now()
	await.True(t, patience, "the lease is renewed or lost", func() bool {
		return lease.Context().Err() != nil || lease.Deadline().After(moved.Add(checkedTTL))
	})
	if err := context.Cause(lease.Context()); !errors.Is(err, redlock.ErrLost) {
		t.Errorf("the lease outlasts its key on the old master (cause %v), want ErrLost", err)
	}
}
