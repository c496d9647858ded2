package acquire

import (
	"context"
	"errors"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/ui"
	"example.com/redlock/semaphore"
)

// Slot acquires one of the n slots of the semaphore name. It uses only the fields of o that semaphore.Options also
// has.
func (a Acquirer) Slot(ctx context.Context, name string, n int, o redlock.AcquireOptions) (*semaphore.Slot, error) {
	sem, err := semaphore.New(a.Inspector.Locker, name, n)
	if err != nil {
		return nil, err
	}
	if err := a.Inspector.CheckOuterSlots(ctx, name, n, a.Outer); err != nil {
		return nil, err
	}
	showWait := a.OnWait(name)
	defer a.Console.ClearStatus()
	slot, err := sem.Acquire(ctx, &semaphore.Options{
		TTL:       o.TTL,
		Owner:     o.Owner,
		Wait:      o.Wait,
		MaxHold:   o.MaxHold,
		Inherited: a.Inspector.Inherited(a.Outer),
		OnWait: func(w redlock.Wait) {
			w.Err = ui.SlotError(name, n, w.Err)
			showWait(w)
		},
	})
	if errors.Is(err, redlock.ErrNested) {
		return nil, exit.Usagef("the holder of every slot of %q waits for another slot, including a parent redlock process "+
			"(see REDLOCK_KEYS): the wait would never end", name)
	}
	return slot, a.waitError(name, ui.SlotError(name, n, err))
}
