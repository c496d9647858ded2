package semaphore

import (
	"cmp"
	"context"
	"time"

	"example.com/redlock/internal/hidden"
	"example.com/redlock/internal/shared/contract"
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
		return pool.New(s.n, func() (contract.PeekResult, error) { return s.peek(ttl) })
	})
}

// peek reads the slots and the queue in one request. ttl is for contract.PeekRequest.
func (s *Semaphore) peek(ttl time.Duration) (contract.PeekResult, error) {
	ctx, done := hidden.UntilClose(s.locker, context.Background())
	defer done()
	ctx, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()
	return hidden.Peek(s.locker, ctx, contract.PeekRequest{Entrance: s.entranceName(), Slots: s.slotNames(), TTL: ttl})
}
