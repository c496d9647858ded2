package peers

import (
	"context"

	"example.com/redlock/semaphore"
)

// semaphorePeer is redlockPeer, but its do takes a slot of a semaphore. It reports no tokens, because
// those of different slots cannot be compared.
type semaphorePeer struct {
	redlockPeer
	slots int
}

func (p semaphorePeer) do(ctx context.Context, name string, body Body) error {
	s, err := semaphore.New(p.lk, name, p.slots)
	if err != nil {
		return err
	}
	return s.Do(ctx, nil, func(ctx context.Context, _ *semaphore.Slot) error { return body(ctx, 0) })
}
