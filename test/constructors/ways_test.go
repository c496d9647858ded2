//go:build linux

package constructors

import (
	"context"
	"crypto/rand"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/leftover"
	"example.com/redlock/test/internal/fixture"
)

// way is one way to secure a connection and log in. Each store has a table of them, and servers that demand
// what its rows provide, because a setting that is silently dropped passes any other test.
type way struct {
	name    string
	connect func(context.Context, address) (connection, error)
	address address
	// options has the row's TLS settings or Authenticator.
	options redlock.Options
	// env has the row's environment variables. A table with such rows cannot run in parallel.
	env map[string]string
	// refusal is set for a control, which lacks something that the server demands. Its error must contain this text.
	refusal string
	// examine, if not nil, checks more about a control's Locker and error.
	examine func(*testing.T, *redlock.Locker, error)
}

// try acquires a lock, waits for it and renews it, and does all that again after disconnect has closed the
// connections. The TTL is long and renewals are explicit, so that a row takes no longer than its logins.
func (w way) try(t *testing.T, disconnect func(*testing.T)) {
	holder, rival := w.open(t)
	ctx, name := bounded(t), rand.Text()
	if w.refusal != "" {
		_, err := holder.Acquire(ctx, name, &redlock.AcquireOptions{MaxAttempts: 1})
		if err == nil || !strings.Contains(err.Error(), w.refusal) || strings.Contains(err.Error(), password) {
			t.Fatalf("got error %v, want one with %q and without the password", err, w.refusal)
		}
		if w.examine != nil {
			w.examine(t, holder, err)
		}
		return
	}

	lease, err := holder.Acquire(ctx, name, nil)
	fixture.Must(t, err)
	queued, served := make(chan struct{}), make(chan error, 1)
	go func() { served <- waitAndRelease(ctx, rival, name, sync.OnceFunc(func() { close(queued) })) }()
	select {
	case <-queued:
	case err := <-served:
		t.Fatalf("the waiter has returned while the lock was held, with the error %v", err)
	}
	fixture.Must(t, lease.Extend(ctx))

	disconnect(t)
	await.Success(t, fixture.Patience, redlock.ErrNoQuorum, func() error { return lease.Extend(ctx) })
	fixture.Must(t, lease.Release(ctx))
	fixture.Must(t, <-served)
	fixture.Must(t, lockBriefly(ctx, holder, name))
}

// open returns two Lockers, which are closed at the end of the test.
func (w way) open(t *testing.T) (holder, rival *redlock.Locker) {
	for name, value := range w.env {
		t.Setenv(name, value)
	}
	c, err := w.connect(t.Context(), w.address)
	fixture.Must(t, err)
	if c.close != nil {
		t.Cleanup(func() { fixture.Must(t, c.close()) })
	}
	newLocker := func() *redlock.Locker {
		o := w.options
		o.TTL, o.NodeTimeout, o.Logger = 30*time.Second, generous, slog.New(slog.DiscardHandler)
		lk, err := c.newLocker(&o)
		fixture.Must(t, err)
		t.Cleanup(func() { fixture.Must(t, leftover.Close(context.Background(), lk)) })
		return lk
	}
	return newLocker(), newLocker()
}
