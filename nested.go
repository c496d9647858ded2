package redlock

import (
	"context"
	"fmt"
	"slices"

	"example.com/redlock/internal/shared/contract"
)

// holding is a value in the context of a lease or a set. It shows later calls which names their caller holds.
type holding struct {
	locker *Locker
	// names are sorted.
	names []string
	// ctx ends with the lease.
	ctx *leaseContext
	// parent is the context that the lease was acquired with.
	parent context.Context
}

// outer returns the holding of parent. It is not stored, because package once changes the values of parent when
// it passes a new lease to another caller.
func (h *holding) outer() *holding { return holdingOf(h.parent) }

type holdingKey struct{}

// newHolding returns the context for a lease of the sorted names. It has the values of parent.
func newHolding(parent context.Context, lk *Locker, names ...string) *leaseContext {
	c := &leaseContext{clock: lk.clock}
	c.holding = holding{locker: lk, names: names, ctx: c, parent: parent}
	c.Context, c.cancel = context.WithCancelCause(context.WithValue(context.WithoutCancel(parent), holdingKey{}, &c.holding))
	return c
}

func holdingOf(ctx context.Context) *holding {
	h, _ := ctx.Value(holdingKey{}).(*holding)
	return h
}

// withHolding returns a child of ctx that holds h too. h may have been acquired with another context.
func withHolding(ctx context.Context, h *holding) context.Context {
	if holdingOf(ctx) != h.outer() {
		h = &holding{locker: h.locker, names: h.names, ctx: h.ctx, parent: ctx}
	}
	return context.WithValue(ctx, holdingKey{}, h)
}

// checkNested rejects a call that would wait for a lease that ctx itself belongs to. Such a call would block
// for as long as ctx lasts. Even a reader would block if it queued behind a writer that waits for the same lease.
// A call with NoWait is allowed, and gets its answer from the store.
func (lk *Locker) checkNested(ctx context.Context, r contract.Request) error {
	if !r.NoWait && lk.Holds(ctx, r.Name) {
		return fmt.Errorf("redlock: acquire %q: %w", r.Name, ErrNested)
	}
	return nil
}

// Holds reports whether ctx belongs to a lease on the named lock that this Locker acquired and that
// has not ended. [Locker.Acquire] returns [ErrNested] for such a context. Holds does not contact
// the store.
func (lk *Locker) Holds(ctx context.Context, name string) bool {
	for h := holdingOf(ctx); h != nil; h = h.outer() {
		if _, found := slices.BinarySearch(h.names, name); found && h.locker == lk && h.ctx.Err() == nil {
			return true
		}
	}
	return false
}
