// Package failfast tests redlock.Options.FailFast in the same way on the real servers of every store.
package failfast

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/backendtest"
	"example.com/redlock/internal/testutil/leftover"
)

// testTimeout is far below the Locker's ConnectWait, so a call that waits for the store fails the test.
const testTimeout = 30 * time.Second

// ttl gives each request a timeout of 5 s. On ZooKeeper, a try after a broken connection takes six
// round trips or more, which on the slow network of Run is most of the default timeout.
const ttl = 20 * time.Second

// Options returns the options with which the Locker for Run is opened.
func Options() *redlock.Options {
	return &redlock.Options{FailFast: true, TTL: ttl, ConnectWait: time.Hour, Logger: slog.New(slog.DiscardHandler)}
}

// Run takes a new Locker through an outage of its network, and closes it. The store must work
// without any one of the minorities.
func Run(t *testing.T, lk *redlock.Locker, network backendtest.Network, minorities ...backendtest.Network) {
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	defer func() { _ = leftover.Close(ctx, lk) }()
	want := func(what string, err, target error) {
		t.Helper()
		if !errors.Is(err, target) || ctx.Err() != nil {
			t.Fatalf("%s: got %v, want %v", what, err, target)
		}
	}
	try := func() error {
		_, err := lk.TryAcquire(ctx, rand.Text(), nil)
		return err
	}

	network.SetRoundTrip(20 * time.Millisecond)
	held, err := lk.TryAcquire(ctx, rand.Text(), nil)
	want("the first lock", err, nil)
	// Finding another server then takes longer than FailFast waits for one that refuses connections.
	network.SetRoundTrip(300 * time.Millisecond)
	for _, minority := range minorities {
		want("SetDown", minority.SetDown(true), nil)
		want("a try without a minority", try(), nil)
		want("SetDown", minority.SetDown(false), nil)
		time.Sleep(time.Second) // longer than any back-off between two dials
	}
	network.SetRoundTrip(20 * time.Millisecond)

	waiter := startWaiter(ctx, lk, held.Name())
	want("SetDown", network.SetDown(true), nil)
	for range 3 {
		want("a try in the outage", try(), redlock.ErrNoQuorum)
	}
	want("the waiter", <-waiter, redlock.ErrNoQuorum)

	want("SetDown", network.SetDown(false), nil)
	for try() != nil || held.Extend(ctx) != nil {
		want("the lease from before the outage", context.Cause(held.Context()), nil)
		time.Sleep(20 * time.Millisecond)
	}
}

// startWaiter returns once a call of Acquire waits. The channel receives its result.
func startWaiter(ctx context.Context, lk *redlock.Locker, name string) <-chan error {
	result := make(chan error, 1)
	waits := make(chan struct{})
	signal := sync.OnceFunc(func() { close(waits) })
	go func() {
		defer signal()
		_, err := lk.Acquire(ctx, name, &redlock.AcquireOptions{TTL: 4 * time.Second, OnWait: func(redlock.Wait) { signal() }})
		result <- err
	}()
	<-waits
	return result
}
