package semaphore

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/wait"
)

// For its first exactPeeks peeks, a try gives up only if all slots are taken at the same moment. Otherwise a
// single rival that moves from slot to slot could make the semaphore seem full. Each peek makes that less likely.
const exactPeeks = 6

// try takes a slot without waiting for a holder. It fails with ErrHeld if a peek finds no free slot. If rivals keep
// winning the slots that it finds, it is enough that each slot has been taken at some time during the call.
//
// The tries are made one by one, because a caller that won two slots at once could make another caller fail.
func (c *call) try(ctx context.Context, onWait func(redlock.Wait)) (*redlock.Lease, error) {
	taken := make([]bool, c.n)
	mayBeFree := true
	for peeks := 0; ; peeks++ {
		if slot, ok := c.pool.Pick(taken); ok {
			if lease, err := c.tryPicked(ctx, slot, onWait); !isRefusal(ctx, err) {
				return lease, err
			}
			taken[slot] = true
		} else if peeks >= 2*exactPeeks || !mayBeFree {
			break
		}
		view, ok := c.pool.NextPeek().Wait(ctx)
		if !ok {
			return c.tryBlindly(ctx, c.candidates, onWait)
		}
		mayBeFree = false
		for slot, state := range view.Slots {
			taken[slot] = state == contract.SlotTaken || taken[slot] && peeks >= exactPeeks
			mayBeFree = mayBeFree || state == contract.SlotFree && !taken[slot]
		}
	}
	// The nodes disagree about the remaining slots, or other callers' tries of those slots are still unanswered.
	return c.tryBlindly(ctx, slices.DeleteFunc(slices.Clone(c.candidates), func(slot int) bool { return taken[slot] }), onWait)
}

func (c *call) tryPicked(ctx context.Context, slot int, onWait func(redlock.Wait)) (*redlock.Lease, error) {
	defer c.pool.Tried(slot) // also if onWait panics
	return c.acquireSlot(ctx, slot, redlock.NoWait, onWait)
}

// tryBlindly tries slots whose state the peeks could not determine. The first is tried alone, in case the store is
// down. The rest are tried concurrently, because a refusal takes half a second while a Redis node is down.
func (c *call) tryBlindly(ctx context.Context, slots []int, onWait func(redlock.Wait)) (*redlock.Lease, error) {
	if len(slots) == 0 {
		return nil, c.fullError()
	}
	if lease, err := c.acquireSlot(ctx, slots[0], redlock.NoWait, onWait); !isRefusal(ctx, err) {
		return lease, err
	}
	return c.firstOf(ctx, slots[1:], noWait, onWait)
}

// noWait takes the place of waitLeft in a try.
func noWait() time.Duration { return redlock.NoWait }

// interruption is the error of tries that have stopped without a result. It says why the store is unavailable.
type interruption struct{ error }

// tryFunc takes a slot without waiting for a holder.
type tryFunc func(ctx context.Context, onWait func(redlock.Wait)) (*redlock.Lease, error)

// tryBriefly calls try for a waiter. It interrupts try as soon as the store is unavailable, because a try would
// wait for the store regardless of Options.Wait. If Wait is set, it also interrupts try after limit.
func (c *call) tryBriefly(ctx context.Context, limit time.Duration, try tryFunc) (*redlock.Lease, error) {
	tryCtx, interrupt := context.WithCancel(ctx)
	defer interrupt()
	if c.options.Wait > 0 {
		var cancel func()
		tryCtx, cancel = context.WithTimeout(tryCtx, limit)
		defer cancel()
	}
	var outage error
	lease, err := try(tryCtx, func(w redlock.Wait) {
		if !errors.Is(w.Err, redlock.ErrHeld) {
			outage = w.Err
			interrupt()
		}
	})
	if err == nil || tryCtx.Err() == nil {
		return lease, err
	}
	if ctx.Err() == nil {
		return nil, interruption{cmp.Or(outage, c.failure(redlock.ErrNoQuorum))}
	}
	// ctx may have ended while an interrupted try was being undone. Report why ctx ended, not our interruption.
	if failed, ok := errors.AsType[*redlock.QuorumError](err); ok && tryCtx.Err() != ctx.Err() {
		isInterruption := func(reason error) bool { return reason == tryCtx.Err() }
		reworded := *failed
		reworded.Reasons = slices.DeleteFunc(slices.Concat(wait.Reasons(ctx), failed.Reasons), isInterruption)
		return nil, &reworded
	}
	return nil, err
}
