// Package private gives packages elect, every, once, semaphore and locktest those methods of package redlock that are
// not part of the API. It cannot import that package, so its types are parameters, which the compiler checks at each use.
package private

import (
	"context"
	"log/slog"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/contract"
)

// Methods has the unexported methods of the same names, which the root package describes.
type Methods[Locker, Lease, AcquireOptions, AcquireFunc any] struct {
	ComposeInTurn func(*Locker, context.Context, string, *AcquireOptions,
		func(context.Context, AcquireFunc, func(backend.Wait)) (*Lease, error)) (*Lease, error)
	ComposeAfter func(*Locker, time.Duration, string, *AcquireOptions, func(AcquireFunc) (*Lease, error)) (*Lease, error)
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

var methods any

// Set is called when package redlock is initialized.
func Set[Locker, Lease, O, F any](m Methods[Locker, Lease, O, F]) { methods = m }

// Get returns the argument of Set.
func Get[Locker, Lease, O, F any]() Methods[Locker, Lease, O, F] {
	return methods.(Methods[Locker, Lease, O, F])
}

type placeKey struct{}

// KeepingPlace returns a context with which a part of a composed call is acquired with contract.Request.KeepsPlace.
// AcquireOptions has no such field, because a caller's own lease always protects work.
func KeepingPlace(ctx context.Context) context.Context {
	return context.WithValue(ctx, placeKey{}, true)
}

// KeepsPlace reports whether ctx comes from KeepingPlace.
func KeepsPlace(ctx context.Context) bool { return ctx.Value(placeKey{}) != nil }
