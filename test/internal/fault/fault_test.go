package fault_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"example.com/redlock/test/internal/fault"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/setup"
)

func TestEachFaultLosesAKey(t *testing.T) {
	for name, inject := range map[string]func(context.Context, *fixture.Redis) error{
		"flush":   func(ctx context.Context, r *fixture.Redis) error { return fault.Flush(ctx, r.Servers[0]) },
		"restart": func(ctx context.Context, r *fixture.Redis) error { return fault.RestartEmpty(ctx, r.Servers[0]) },
		"evict":   func(ctx context.Context, r *fixture.Redis) error { return fault.Evict(ctx, r.Servers[0], 0) },
		"evict one key": func(ctx context.Context, r *fixture.Redis) error {
			r.Text(0, "CONFIG", "SET", "maxmemory", "4mb", "maxmemory-policy", "volatile-ttl")
			return fault.EvictKey(ctx, r.Servers[0], "lease")
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := fixture.StartRedis(t, 1)
			r.Text(0, "SET", "lease", "x", "EX", "600")
			fixture.Must(t, inject(t.Context(), r))
			if r.Text(0, "GET", "lease") != "" {
				t.Error("the key is still there")
			}
			r.Text(0, "SET", "next", "x") // the server is usable again
		})
	}
}

func TestASnapshotIsRestoredOnce(t *testing.T) {
	r := fixture.StartRedis(t, 1)
	r.Text(0, "SET", "key", "old")
	restore, err := fault.Snapshot(t.Context(), r.Servers[0])
	fixture.Must(t, err)
	r.Text(0, "SET", "key", "new")
	fixture.Must(t, restore(t.Context()))
	if got := r.Text(0, "GET", "key"); got != "old" {
		t.Errorf("the key is %q", got)
	}
	fixture.Must(t, fault.RestartEmpty(t.Context(), r.Servers[0]))
}

func TestAFaultThatDoesNotHappenIsAnError(t *testing.T) {
	r := fixture.StartRedis(t, 1, "--appendonly", "yes", "--appendfsync", "always")
	durable := r.Servers[0]
	restore, err := fault.Snapshot(t.Context(), durable)
	fixture.Must(t, err)
	r.Text(0, "SET", "lease", "x", "EX", "600")
	brief, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	for name, err := range map[string]error{
		"no memory limit": fault.EvictKey(brief, durable, "lease"),
		"no such key":     fault.EvictKey(t.Context(), durable, "other"),
		"restart":         fault.RestartEmpty(t.Context(), durable),
		"snapshot":        restore(t.Context()),
	} {
		if !errors.Is(err, fault.ErrMissed) {
			t.Errorf("%s: the fault returned %v, want ErrMissed", name, err)
		}
	}
}

func TestAClockJumpIsVerified(t *testing.T) {
	r := fixture.StartRedis(t, 1)
	clocked := r.AddWithClock(0)
	fixture.Must(t, fault.JumpClock(t.Context(), clocked, time.Hour))
	other := &setup.Node{Redis: r.Servers[0], Clock: clocked.Clock}
	if err := fault.JumpClock(t.Context(), other, time.Hour); !errors.Is(err, fault.ErrMissed) {
		t.Errorf("with the clock of another server: got %v, want fault.ErrMissed", err)
	}
}
