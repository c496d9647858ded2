package driver

import (
	"context"
	"fmt"
	"sync"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/monotime/hostclock"
	"example.com/redlock/internal/shared/oneline"
	"example.com/redlock/internal/shared/option"
	"example.com/redlock/internal/shared/report"
	"example.com/redlock/internal/shared/wait"
)

// Backend is a backend.Backend over a Store. Make it with New.
type Backend struct {
	store  Store
	cfg    Config
	gate   *gate
	health *health
	clock  *hostclock.Clock
	report *report.Reporter
	// closing ends, with ErrClosed, when Close begins. life ends when it waits no longer.
	closing, life context.Context
	close, shut   context.CancelCauseFunc

	// mu orders the start of chores and of Close. No other lock is taken under it.
	mu sync.Mutex
	// chores are the callers, and what they have left to be dropped.
	chores sync.WaitGroup
}

var _ backend.Backend = (*Backend)(nil)

// New returns a backend over s, which it then owns. It sends nothing.
func New(s Store, c Config) *Backend {
	b := &Backend{store: s, cfg: c, health: newHealth(), clock: hostclock.New(), report: report.New(c.Logger, c.observer)}
	b.gate = newGate(max(c.MaxTries, 1), b.health)
	b.closing, b.close = context.WithCancelCause(context.Background())
	b.life, b.shut = context.WithCancelCause(context.Background())
	return b
}

// NewLocker returns a Locker over s, which it then owns, also if it fails.
func NewLocker(s Store, c Config) (*redlock.Locker, error) {
	b := New(s, c)
	lk, err := redlock.New(b, &redlock.Options{TTL: c.ttl, Owner: c.owner})
	if err != nil {
		return nil, oneline.Join(err, b.Close(context.Background()))
	}
	return lk, nil
}

// CheckName reports whether name has 1 to 512 bytes.
func (b *Backend) CheckName(name string) error { return option.CheckName(name) }

// Limits implements backend.Backend.
func (b *Backend) Limits() backend.Limits {
	limits := b.store.Limits()
	limits.MaxTTL = min(limits.MaxTTL, b.cfg.MaxTTL)
	return limits
}

// begin has Close wait for a chore, unless it has begun.
func (b *Backend) begin() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	open := b.closing.Err() == nil
	if open {
		b.chores.Add(1)
	}
	return open
}

// closeLimit is how long Close waits for drops. What is left ends with its TTL.
const closeLimit = 2 * time.Second

// Close implements backend.Backend.
func (b *Backend) Close(ctx context.Context) error {
	b.mu.Lock()
	again := b.closing.Err() != nil
	b.close(backend.ErrClosed)
	b.mu.Unlock()
	if again {
		return nil
	}
	bounded, cancel := context.WithTimeout(ctx, closeLimit)
	defer cancel()
	var err error
	if !wait.Group(bounded, &b.chores) && ctx.Err() != nil {
		err = fmt.Errorf("redlock: close: operations have not ended: %w", ctx.Err())
	}
	b.shut(backend.ErrClosed)
	err = oneline.Join(err, b.store.Close(ctx))
	b.report.Flush(ctx)
	return err
}
