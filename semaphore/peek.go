package semaphore

import (
	"cmp"
	"context"
	"time"

	"example.com/redlock/internal/shared/option"
	"example.com/redlock/internal/shared/peek"
	"example.com/redlock/semaphore/internal/pool"
)

// peekTimeout allows for two intercontinental round trips. After that, callers try the slots directly.
const peekTimeout = time.Second

// usePool returns what the Locker knows about the semaphore, and keeps it until done is called.
func (c *call) usePool() (_ *pool.Pool, done func()) {
	s := c.Semaphore
	return pool.Use(pool.Key{Locker: s.locker, Name: s.name, N: s.n}, func() *pool.Pool {
		ttl := option.RoundTTL(cmp.Or(c.options.TTL, s.locker.TTL()))
		return pool.New(s.n, func() (peek.View, error) { return s.peek(ttl) })
	})
}

// peek reads the slots and the queue, in one request if the store can do that. ttl is for peek.Request.
func (s *Semaphore) peek(ttl time.Duration) (peek.View, error) {
	ctx, done := untilClose(s.locker, context.Background())
	defer done()
	ctx, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()
	call := &peek.Call{Request: peek.Request{Entrance: s.entranceName(), Slots: s.slotNames(), TTL: ttl}}
	entrance, err := s.locker.Inspect(call.Context(ctx), call.Entrance)
	if err != nil {
		return peek.View{}, err
	}
	if call.View != nil {
		return *call.View, nil
	}
	view := peek.View{Slots: make([]peek.State, s.n), Queued: entrance.Waiting}
	if entrance.Held || entrance.Partial {
		view.Queued++
	}
	found, err := s.inspectAll(ctx, call.Slots)
	for i, slot := range found {
		if slot.Partial {
			view.Slots[i] = peek.Unsure
		} else if !slot.Held {
			view.Slots[i] = peek.Free
		}
	}
	return view, err
}
