package semaphore

import (
	"context"
	"errors"
	"slices"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/shared/wait"
)

// blindTries is how many slots a caller tries before it inspects the others.
const blindTries = 2

// tryEach takes one of the named slots without waiting for a holder. It fails with ErrHeld only
// if it has found each of them taken.
//
// The tries are made one by one, because a caller that won two slots at once could make another caller
// fail. To try 256 would take ten seconds if the store is 20 ms away, so most slots are inspected
// first, in batches that grow.
func (c *call) tryEach(ctx context.Context, names []string, onWait func(redlock.Wait)) (*redlock.Lease, error) {
	var partial []string
	for done := 0; done < len(names); {
		batch := names[done:min(max(2*done, blindTries), len(names))]
		found := make([]redlock.Status, len(batch))
		if done > 0 {
			found, _ = c.inspectAll(ctx, batch) // a slot that could not be read is tried
		}
		for i, name := range batch {
			if found[i].Partial {
				partial = append(partial, name)
			} else if !found[i].Held {
				if lease, err := c.acquireSlot(ctx, name, redlock.NoWait, onWait); !isRefusal(ctx, err) {
					return lease, err
				}
			}
		}
		done += len(batch)
	}
	// These are rarely free, but while a Redis node is out, it takes a try half a second to find that out.
	return c.firstOf(ctx, partial, noWait, onWait)
}

// errInterrupted means that tries have stopped without a result.
var errInterrupted = errors.New("the tries were interrupted")

// tries is tryEach for a caller that also waits in the queue. It is interrupted as soon as the store is
// unavailable, because a try would wait for the store regardless of Options.Wait.
type tries struct {
	call      *call
	ctx       context.Context
	interrupt func()
}

// newTries returns tries that are also interrupted at end, if the caller's wait is bounded.
func (c *call) newTries(ctx context.Context, end time.Time) tries {
	t := tries{call: c}
	if c.options.Wait > 0 {
		t.ctx, t.interrupt = context.WithDeadline(ctx, end)
	} else {
		t.ctx, t.interrupt = context.WithCancel(ctx)
	}
	return t
}

// run returns the result of tryEach, or errInterrupted. ctx is the one that newTries was given.
func (t tries) run(ctx context.Context, names []string) (*redlock.Lease, error) {
	lease, err := t.call.tryEach(t.ctx, names, func(w redlock.Wait) {
		if !errors.Is(w.Err, redlock.ErrHeld) {
			t.interrupt()
		}
	})
	if err == nil || t.ctx.Err() == nil {
		return lease, err
	}
	if ctx.Err() == nil {
		return nil, errInterrupted
	}
	// ctx may have ended while an interrupted try was being undone. The interruption is not the caller's.
	if failed, ok := errors.AsType[*redlock.QuorumError](err); ok && !errors.Is(err, ctx.Err()) {
		isInterruption := func(reason error) bool { return reason == t.ctx.Err() }
		reworded := *failed
		reworded.Reasons = slices.DeleteFunc(slices.Concat(wait.Reasons(ctx), failed.Reasons), isInterruption)
		return nil, &reworded
	}
	return nil, err
}
