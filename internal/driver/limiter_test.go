package driver

import (
	"context"
	"testing"
	"time"
)

// endsAfter is a context that runs a function just before it reports its end.
type endsAfter struct {
	context.Context
	last func()
}

func (c endsAfter) Err() error {
	c.last()
	return context.Canceled
}

func TestASlotThatComesAsItsCallerGivesUpIsNotLost(t *testing.T) {
	lim := newLimiter(1, newHealth(nil, "store"))
	slots := &lim.classes[classNew]
	slots.acquireOrEnqueue(t.Context())
	ctx := endsAfter{t.Context(), func() { slots.release(0) }}
	_ = lim.run(ctx, classNew, time.Second, func() error { return nil })
	if slots.free != 1 {
		t.Errorf("%d slots are free, want 1", slots.free)
	}
}
