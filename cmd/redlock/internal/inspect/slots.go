package inspect

import (
	"context"
	"errors"
	"slices"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/ui"
	"example.com/redlock/semaphore"
)

// Semaphore is the state of the slots of a name.
type Semaphore struct {
	Name string
	// Slots has the lock of each slot that was asked for, by its index.
	Slots []Lock
	// Queue has the first callers that wait, in order, and Waiting says how many there are.
	Queue   []redlock.Waiter
	Waiting int
}

// Slots asks who holds the n slots of name. It refuses the nodes that Lock refuses.
func (in Inspector) Slots(ctx context.Context, name string, n int) (Semaphore, error) {
	if _, err := semaphore.New(in.Locker, name, n); err != nil {
		return Semaphore{}, err // before the nodes are asked
	}
	nodes, err := in.CheckedNodes(ctx)
	if err != nil {
		return Semaphore{}, err
	}
	return in.slots(ctx, name, n, nodes)
}

// FindSlots looks for a semaphore with the name of l, whose number of slots is not known. Any slot may be the
// only one that is taken, so it reads all that there can be. A list would cost more on a large store.
func (in Inspector) FindSlots(ctx context.Context, l Lock) (Semaphore, error) {
	sem, err := in.slots(ctx, l.Name, semaphore.MaxSlots, l.nodes)
	if errors.Is(err, redlock.ErrBadOption) {
		return Semaphore{}, nil // the name is too long for a semaphore
	}
	return sem, err
}

// slots is Slots for nodes that CheckedNodes has returned.
func (in Inspector) slots(ctx context.Context, name string, n int, nodes []redlock.NodeState) (Semaphore, error) {
	sem, err := semaphore.New(in.Locker, name, n)
	if err != nil {
		return Semaphore{}, err
	}
	st, err := sem.Inspect(ctx)
	if err != nil {
		return Semaphore{}, ui.SlotError(name, n, err)
	}
	s := Semaphore{Name: name, Queue: st.Line, Waiting: st.Waiting}
	for _, slot := range st.Slots {
		s.Slots = append(s.Slots, in.Judge(slot, nodes))
	}
	return s, nil
}

// Taken counts the slots that are held.
func (s Semaphore) Taken() int {
	n := 0
	for _, slot := range s.Slots {
		if slot.Held {
			n++
		}
	}
	return n
}

// InUse reports whether a caller holds a slot, may hold one, or waits for one. A foreign key does not count: with
// plain keys it may be any data of the application.
func (s Semaphore) InUse() bool {
	return s.Waiting > 0 || slices.ContainsFunc(s.Slots, func(slot Lock) bool {
		mayBeHeld := slot.Partial && slot.Unknown()
		return (slot.Held || mayBeHeld) && !slot.Foreign
	})
}

// IsEvident reports whether the locks are used as a semaphore. The store does not mark slots, so "pr#12" may be an
// ordinary lock. But a semaphore's sole caller gets slot 0, and its waiters join its queue instead of a slot's alone.
func (s Semaphore) IsEvident() bool {
	hasWaiters := func(slot Lock) bool { return slot.Waiting > 0 }
	return s.Waiting > 0 || (s.Slots[0].Held || s.Slots[0].Partial) && !slices.ContainsFunc(s.Slots, hasWaiters)
}

// Full reports whether every slot is held.
func (s Semaphore) Full() bool { return s.Taken() == len(s.Slots) }

// CheckFree returns nil if a slot is free. Its errors are like those of Lock.CheckFree.
func (s Semaphore) CheckFree() error {
	switch {
	case s.Full():
		return exit.Error{Code: exit.CodeHeld}
	case slices.ContainsFunc(s.Slots, Lock.IsFree):
		return nil
	}
	return s.Slots[slices.IndexFunc(s.Slots, Lock.Unknown)].notKnown(ui.Printable(s.Name) + " has a free slot")
}
