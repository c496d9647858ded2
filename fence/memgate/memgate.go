// Package memgate protects a value in memory from late writes. Once a new holder of the lock has
// opened the gate with its fencing token, earlier holders can neither read nor write the value.
//
// Do not keep a pointer, map or slice from the value after Do returns, because using it bypasses the
// gate. Like the value, the tokens are lost when the process exits. Work that fails is not rolled
// back, so the next holder must be able to continue from a partial change.
package memgate

import (
	"context"
	"errors"

	"example.com/redlock/fence"
	"example.com/redlock/fence/internal/turn"
)

var errNilWork = errors.New("memgate: the work function is nil")

// Gate guards a value of type T. To guard work that has no value, use a Gate[struct{}]. A Gate is safe
// for concurrent use.
type Gate[T any] struct {
	turn  turn.Turn
	value T
}

// New returns an unopened gate that guards value.
func New[T any](value T) *Gate[T] { return &Gate[T]{value: value} }

// Open opens the gate with an exclusive lease's token, so that older tokens are refused from now on.
// It returns a *fence.StaleError if a newer token has opened the gate, and can also fail with
// fence.ErrBadToken or ctx.Err(). An error leaves the gate unchanged.
func (g *Gate[T]) Open(ctx context.Context, token fence.Token) (*Writer[T], error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	w := &Writer[T]{g, fence.Claim{Token: token}}
	if err := g.turn.Open(w.claim); err != nil {
		return nil, err
	}
	return w, nil
}

// OpenShared is like Open for a shared lease, whose holder may read alongside other readers.
func (g *Gate[T]) OpenShared(ctx context.Context, token fence.Token) (*Reader[T], error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	r := &Reader[T]{g, fence.Claim{Token: token, Shared: true}}
	if err := g.turn.Open(r.claim); err != nil {
		return nil, err
	}
	return r, nil
}

// Writer reads and writes through an open gate. Use it for one lease only; it does not need to be
// closed. Each operation is atomic, but goroutines that share a Writer or a token need their own mutex
// to keep a read and a later write together.
type Writer[T any] struct {
	gate  *Gate[T]
	claim fence.Claim
}

// Do calls work with exclusive access to the value, and returns its error. If the token has become
// stale, Do returns a *fence.StaleError without calling work. The context limits the wait for other
// calls to finish. Using the same gate from inside work causes a deadlock.
func (w *Writer[T]) Do(ctx context.Context, work func(value *T) error) error {
	if work == nil {
		return errNilWork
	}
	leave, err := w.gate.turn.Enter(ctx, w.claim)
	if err != nil {
		return err
	}
	defer leave()
	return work(&w.gate.value)
}

// Reader reads through a gate that was opened for a shared lease. It does not need to be closed.
type Reader[T any] struct {
	gate  *Gate[T]
	claim fence.Claim
}

// Do is like Writer.Do, except that other readers may run concurrently. If T contains a pointer, map
// or slice, work must not modify the data that it refers to.
func (r *Reader[T]) Do(ctx context.Context, work func(value T) error) error {
	if work == nil {
		return errNilWork
	}
	leave, err := r.gate.turn.Enter(ctx, r.claim)
	if err != nil {
		return err
	}
	defer leave()
	return work(r.gate.value)
}
