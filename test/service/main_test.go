//go:build unix

// Package service tests the ordinary day of a service on real servers: deploys, idle hours, brief
// disturbances and the errors in its log. It uses only the public API and the program in examples/orders.
package service

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/internal/testutil/leftover"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fixture"
)

const patience = fixture.Patience

// ordersProgram is the path of the compiled example.
var ordersProgram string

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "redlock-service-")
	if err != nil {
		panic(err)
	}
	// It is built first, because the compiler would starve the clients of a test.
	ordersProgram = filepath.Join(dir, "orders")
	if err := cliproc.Build("../../examples/orders", ordersProgram, fmt.Sprint("-race=", testaid.RaceDetector)); err != nil {
		_ = os.RemoveAll(dir) // the first error says more
		panic(err)
	}
	fixture.Main(m, 16, func() error { return os.RemoveAll(dir) })
}

// inBothModes runs a test in the checked mode and in best-effort mode.
func inBothModes(t *testing.T, test func(t *testing.T, bestEffort bool)) {
	t.Parallel()
	for name, bestEffort := range map[string]bool{"checked": false, "best effort": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, bestEffort)
		})
	}
}

// locker is a Locker with its log.
type locker struct {
	*redlock.Locker
	log *testaid.Buffer
}

// open returns a Locker that has already taken a lock. In the checked mode it initialises the servers.
func open(t *testing.T, urls []string, o redlock.Options) locker {
	t.Helper()
	log := &testaid.Buffer{}
	o.Logger = slog.New(slog.NewTextHandler(log, nil))
	lk, err := redlock.Open(t.Context(), urls, &o)
	fixture.Must(t, err)
	t.Cleanup(func() { _ = leftover.Close(context.Background(), lk) }) // its leases may be lost
	if !o.BestEffort {
		_, err = lk.Init(t.Context(), &redlock.InitOptions{Force: true})
		fixture.Must(t, err)
	}
	fixture.Must(t, lk.Do(t.Context(), "first", nil, doNothing))
	return locker{lk, log}
}

func doNothing(context.Context, *redlock.Lease) error { return nil }

func countLines(log *testaid.Buffer) int { return strings.Count(log.String(), "\n") }
