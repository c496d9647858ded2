package acquire

import (
	"context"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/ui"
	"example.com/redlock/semaphore"
)

// Slot acquires one of the n slots of the semaphore name. Of o it uses what semaphore.Options has.
func (a Acquirer) Slot(ctx context.Context, name string, n int, o redlock.AcquireOptions) (*semaphore.Slot, error) {
	sem, err := semaphore.New(a.Inspector.Locker, name, n)
	if err != nil {
		return nil, err
	}
	if err := a.Inspector.CheckOuterSlots(ctx, name, n, a.Outer); err != nil {
		return nil, err
	}
	// Holders that wait without a bound for each other's slots would block forever.
	mayDeadlock := false
	if o.Wait == 0 {
		mayDeadlock, err = a.Inspector.HoldsOuterSlot(ctx, name, n, a.Outer)
		if err != nil {
			return nil, err
		}
	}
	if mayDeadlock {
		o.Wait = redlock.NoWait
	}
	showWait := a.OnWait(name)
	defer a.Console.ClearStatus()
	slot, err := sem.Acquire(ctx, &semaphore.Options{
		TTL:     o.TTL,
		Owner:   o.Owner,
		Wait:    o.Wait,
		MaxHold: o.MaxHold,
		OnWait: func(w redlock.Wait) {
			w.Err = ui.SlotError(name, n, w.Err)
			showWait(w)
		},
	})
	if mayDeadlock && exit.IsHeld(err) && ctx.Err() == nil {
		return nil, exit.Usagef("%q has no free slot, and a redlock that this one runs under holds one (REDLOCK_KEYS says so): "+
			"the wait might never end, so bound it with -w", name)
	}
	return slot, a.waitError(name, ui.SlotError(name, n, err))
}
