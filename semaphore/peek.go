package semaphore

import (
	"cmp"
	"context"
	"errors"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/option"
	"example.com/redlock/semaphore/internal/pool"
)

// peekTimeout allows for two intercontinental round trips. After that, callers try the slots directly.
const peekTimeout = time.Second

// usePool returns what the Locker knows about the semaphore, and keeps it until done is called.
func (c *call) usePool() (_ *pool.Pool, done func()) {
	s := c.Semaphore
	return pool.Use(pool.Key{Locker: s.locker, Name: s.name, N: s.n}, func() *pool.Pool {
		ttl := option.RoundTTL(cmp.Or(c.options.TTL, s.locker.TTL()))
		return pool.New(s.n, func() (backend.PeekResult, error) { return s.peek(ttl) })
	})
}

// peek reads the slots and the queue, in one request if the store can do that. ttl is for backend.PeekRequest.
func (s *Semaphore) peek(ttl time.Duration) (backend.PeekResult, error) {
	ctx, done := hidden.UntilClose(s.locker, context.Background())
	defer done()
	ctx, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()
	r := backend.PeekRequest{Entrance: s.entranceName(), Slots: s.slotNames(), TTL: ttl}
	if view, err := hidden.Peek(s.locker, ctx, r); !errors.Is(err, backend.ErrUnsupported) {
		return view, err
	}
	entrance, err := s.locker.Inspect(ctx, r.Entrance)
	if err != nil {
		return backend.PeekResult{}, err
	}
	view := backend.PeekResult{Slots: make([]backend.SlotState, s.n), Queued: entrance.Waiting}
	if entrance.Held || entrance.Partial {
		view.Queued++
	}
	found, err := s.inspectAll(ctx, r.Slots)
	for i, slot := range found {
		if slot.Partial {
			view.Slots[i] = backend.SlotUnsure
		} else if !slot.Held {
			view.Slots[i] = backend.SlotFree
		}
	}
	return view, err
}
