package peers

import (
	"context"

	"example.com/redlock/semaphore"
)

// semaphorePeer is redlockPeer, but it takes a slot of a semaphore. It reports no tokens, because
// those of different slots cannot be compared.
type semaphorePeer struct {
	redlockPeer
	slots int
}

func (p semaphorePeer) Lock(ctx context.Context, names []string) (Held, error) {
	s, err := semaphore.New(p.lk, names[0], p.slots)
	if err != nil {
		return Held{}, err
	}
	return heldSlot(s.Acquire(ctx, nil))
}

func (p semaphorePeer) TryLock(ctx context.Context, name string) (Held, error) {
	s, err := semaphore.New(p.lk, name, p.slots)
	if err != nil {
		return Held{}, err
	}
	return heldSlot(s.TryAcquire(ctx, nil))
}

func heldSlot(slot *semaphore.Slot, err error) (Held, error) {
	if err != nil {
		return Held{}, err
	}
	return Held{Unlock: slot.Release}, nil
}

func (p semaphorePeer) do(ctx context.Context, name string, body Body) error {
	s, err := semaphore.New(p.lk, name, p.slots)
	if err != nil {
		return err
	}
	return s.Do(ctx, nil, func(ctx context.Context, _ *semaphore.Slot) error { return body(ctx, 0) })
}
