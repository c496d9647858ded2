//go:build unix

// Package reclaim tests what both modes do when Redis loses its data: holders get their locks back
// before any rival can take them, and a lease that should end still ends. It uses only the public API
// and the command.
package reclaim

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/internal/testutil/leftover"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/client"
	"example.com/redlock/test/internal/fixture"
)

const (
	patience = fixture.Patience
	// longTTL puts the first regular renewal after the end of a test, so that only a reconnect can restore a lease.
	longTTL = 5 * time.Minute
)

// command is the redlock command.
var command cliproc.Client

func TestMain(m *testing.M) {
	client.Main(nil)
	dir, err := os.MkdirTemp("", "redlock-reclaim-")
	if err != nil {
		panic(err)
	}
	// It is built first, because the compiler would starve the clients of a test.
	command.Path = filepath.Join(dir, "redlock")
	if err := cliproc.Build("../../cmd/redlock", command.Path, fmt.Sprint("-race=", testaid.RaceDetector)); err != nil {
		_ = os.RemoveAll(dir) // the first error says more
		panic(err)
	}
	fixture.Main(m, 12, func() error { return os.RemoveAll(dir) })
}

// open returns a best-effort Locker for the time of the test.
func open(t *testing.T, urls []string, o redlock.Options) *redlock.Locker {
	t.Helper()
	o.BestEffort, o.TTL, o.Logger = true, longTTL, slog.New(slog.DiscardHandler)
	o.NodeTimeout = 2 * time.Second // Extend and Break ask only once, and the machine may be busy
	lk, err := redlock.Open(t.Context(), urls, &o)
	fixture.Must(t, err)
	t.Cleanup(func() { _ = leftover.Close(context.Background(), lk) }) // its leases may be lost
	return lk
}

func acquire(t *testing.T, lk *redlock.Locker, name string, o redlock.AcquireOptions) *redlock.Lease {
	t.Helper()
	o.Wait = patience
	lease, err := lk.Acquire(t.Context(), name, &o)
	fixture.Must(t, err)
	return lease
}

// key returns the Redis key of a lock, unless that has a plain key or is in a Cluster.
func key(name string) string { return "redlock:{" + name + "}" }
