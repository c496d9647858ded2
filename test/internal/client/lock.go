// Package client runs the clients of a lock as processes of their own, which can be suspended and killed.
//
// The program starts itself again, and Main turns that process into a client. The client holds
// the leases and records their events (serve.go). Its parent tells it what to do, by remote calls
// through a pipe (process.go). lock.go has the kinds of lock.
package client

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"time"

	"example.com/redlock"
	"example.com/redlock/fence"
	"example.com/redlock/test/internal/naive"
)

// Kind names a kind of lock.
type Kind string

// Every client knows these kinds. Main takes others.
const (
	Checked    Kind = "checked"     // this project's lock, on any store
	BestEffort Kind = "best effort" // the same with Options.BestEffort
	Naive      Kind = "naive"       // naive.SetNX on the first server
)

// fenced reports whether each lease must have a token.
func (k Kind) fenced() bool { return k == Checked || k == BestEffort }

// Config says which lock a client uses.
type Config struct {
	Kind Kind
	// TTL is that of every lease. It is required.
	TTL time.Duration
	// MaxTTL and Cluster are those of redlock.Options.
	MaxTTL  time.Duration
	Cluster string
	// ClockAhead puts this project's lock on another machine, whose wall clock is that far ahead. It works only on Redis.
	ClockAhead time.Duration
}

// Options returns those of this project's lock.
func (c Config) Options() redlock.Options {
	return redlock.Options{TTL: c.TTL, MaxTTL: c.MaxTTL, Cluster: c.Cluster, BestEffort: c.Kind == BestEffort}
}

// Request is what one call of Acquire asks for.
type Request struct {
	Name    string
	Shared  bool
	MinHold time.Duration
	NoRenew bool
	// NoWait makes this project's lock fail if the name is held, instead of joining the queue.
	NoWait bool
}

// Opener opens one kind of lock in a client. All its connections go through target.
type Opener func(ctx context.Context, target Target, cfg Config) (Lock, error)

// Lock is what a client needs of a lock. It is never closed: it ends with its process.
type Lock interface {
	// Acquire waits for the name, at most for the life of ctx. The lease outlasts ctx.
	Acquire(ctx context.Context, r Request) (Lease, error)
}

// Lease is the part of a *redlock.Lease that a client needs. It must be safe for concurrent use.
type Lease interface {
	// Token is zero if the lock has no tokens.
	Token() fence.Token
	// The holder counts itself as such until the Deadline passes or the Context ends.
	Deadline() time.Time
	Context() context.Context
	Release(ctx context.Context) error
}

var builtIn = map[Kind]Opener{Checked: openOurs, BestEffort: openOurs, Naive: openNaive}

type ours struct{ locker *redlock.Locker }

func openOurs(ctx context.Context, target Target, cfg Config) (Lock, error) {
	locker, err := target.Open(ctx, cfg.Options())
	if err == nil && cfg.ClockAhead != 0 {
		setClockAhead(locker, cfg.ClockAhead)
	}
	return ours{locker}, err
}

func (o ours) Acquire(ctx context.Context, r Request) (Lease, error) {
	options := &redlock.AcquireOptions{MinHold: r.MinHold, NoRenew: r.NoRenew}
	if r.Shared {
		options.Mode = redlock.Shared
	}
	if r.NoWait {
		options.Wait = redlock.NoWait
	}
	lease, err := o.locker.Acquire(ctx, r.Name, options)
	if err != nil {
		return nil, err
	}
	return lease, nil
}

type naiveLock struct {
	lock naive.SetNX
	ttl  time.Duration
}

func openNaive(_ context.Context, target Target, cfg Config) (Lock, error) {
	server, err := url.Parse(target.URLs[0])
	if err != nil {
		return nil, err
	}
	return naiveLock{naive.SetNX{Addr: target.Routes[server.Host]}, cfg.TTL}, nil
}

func (n naiveLock) Acquire(ctx context.Context, r Request) (Lease, error) {
	if r.Shared || r.MinHold > 0 {
		return nil, fmt.Errorf("the naive lock has no shared leases and no kept names: %w", errors.ErrUnsupported)
	}
	unlock, err := n.lock.Lock(ctx, r.Name, n.ttl)
	if err != nil {
		return nil, err
	}
	return naiveLease{unlock, time.Now().Add(n.ttl)}, nil
}

// naiveLease counts its TTL from the answer, as the users of such a lock do.
type naiveLease struct {
	unlock   func(context.Context) error
	deadline time.Time
}

func (naiveLease) Token() fence.Token                  { return 0 }
func (naiveLease) Context() context.Context            { return context.Background() }
func (l naiveLease) Deadline() time.Time               { return l.deadline }
func (l naiveLease) Release(ctx context.Context) error { return l.unlock(ctx) }
