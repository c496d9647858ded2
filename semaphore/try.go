package semaphore

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"example.com/redlock"
)

// TryAcquire takes a slot that is free, and that nobody waits for. If there is none, it fails with
// ErrHeld. o.Wait does not apply.
//
// It does not use the entrance: callers that come at the same moment would refuse each other there,
// although slots are free. So it can pass the queue in the moment in which the entrance changes hands.
func (s *Semaphore) TryAcquire(ctx context.Context, o *Options) (*Slot, error) {
	options := cmp.Or(o, &Options{}).forSlot()
	options.Wait = redlock.NoWait
	held := make([]atomic.Bool, s.n)
	mayRemain := false
	// The slots are tried one by one. A caller that won two at once could make another fail.
	for i, name := range s.slotNames() {
		if i == lookAheadFrom {
			stop := s.lookAhead(ctx, held)
			defer stop()
		}
		if held[i].Load() {
			continue
		}
		lease, err := s.locker.Acquire(ctx, name, options)
		if err == nil {
			return &Slot{Lease: lease, Index: i}, nil
		}
		if !errors.Is(err, redlock.ErrHeld) || ctx.Err() != nil {
			return nil, err
		}
		mayRemain = mayRemain || redlock.MayBeHeld(err)
	}
	return nil, s.fullError(mayRemain)
}

// lookAheadFrom is how many slots TryAcquire finds taken before it looks ahead.
const lookAheadFrom = 8

// lookAhead marks the further slots that are held, until stop is called. To try all 256 would take
// ten seconds if the store is 20 ms away. It runs beside the tries, because an inspection waits
// for a silent node, and a try does not.
func (s *Semaphore) lookAhead(ctx context.Context, held []atomic.Bool) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		// After an error the tries go on alone.
		_ = s.inspectEach(ctx, s.slotNames()[lookAheadFrom:], func(i int, st redlock.Status) {
			held[lookAheadFrom+i].Store(st.Held)
		})
	})
	return func() {
		cancel()
		wg.Wait()
	}
}
