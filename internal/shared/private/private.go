// Package private passes the unexported functions of package redlock to package hidden, which is where to get them.
// It cannot import package redlock, so the types are parameters, which the compiler checks at each use.
package private

import (
	"context"
	"log/slog"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/engine"
	"example.com/redlock/internal/shared/contract"
)

// AcquireFunc is a function with the signature of Locker.Acquire.
type AcquireFunc[Lease, AcquireOptions any] = func(ctx context.Context, name string, o *AcquireOptions) (*Lease, error)

// Funcs has the unexported functions and methods of the same names, which the root package describes.
type Funcs[Locker, Lease, Options, AcquireOptions, Node any] struct {
	NewLocker     func(engine.Backend, *Options) (*Locker, error)
	OpenNodes     func([]Node, *Options) (*Locker, error)
	ComposeInTurn func(*Locker, context.Context, string, *AcquireOptions,
		func(context.Context, AcquireFunc[Lease, AcquireOptions], func(backend.Wait)) (*Lease, error)) (*Lease, error)
	ComposeAfter func(*Locker, time.Duration, string, *AcquireOptions,
		func(AcquireFunc[Lease, AcquireOptions]) (*Lease, error)) (*Lease, error)
	Followed     func(*Locker, context.Context, string, time.Duration, error)
	WatchLeases  func(context.Context) context.Context
	CloseTest    func(*Locker, context.Context) error
	Peek         func(*Locker, context.Context, contract.PeekRequest) (contract.PeekResult, error)
	UntilClose   func(*Locker, context.Context) (context.Context, func())
	LiveLeases   func(*Locker) []*Lease
	OwnerLabel   func(*Locker) string
	Log          func(*Locker) *slog.Logger
	AfterEnd     func(*Lease, func())
	DelayRelease func(*Lease, <-chan struct{})
	LastLoss     func(*Lease) time.Time
}

var funcs any

// Set is called when package redlock is initialized.
func Set[Locker, Lease, O, A, Node any](f Funcs[Locker, Lease, O, A, Node]) { funcs = f }

// Get returns the argument of Set.
func Get[Locker, Lease, O, A, Node any]() Funcs[Locker, Lease, O, A, Node] {
	return funcs.(Funcs[Locker, Lease, O, A, Node])
}

type placeKey struct{}

// KeepingPlace returns a context with which a part of a composed call is acquired with contract.Request.KeepsPlace.
// AcquireOptions has no such field, because a caller's own lease always protects work.
func KeepingPlace(ctx context.Context) context.Context {
	return context.WithValue(ctx, placeKey{}, true)
}

// KeepsPlace reports whether ctx comes from KeepingPlace.
func KeepsPlace(ctx context.Context) bool { return ctx.Value(placeKey{}) != nil }
