package semaphore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"example.com/redlock"
)

// Acquire takes a slot, and waits in the queue while all are taken. It prefers slots with a low index.
// The caller releases the slot. The errors are those of redlock.Locker.Acquire: if o.Wait is over,
// it is ErrHeld.
//
// With the context of a slot a caller may take another one, and never asks for its own. But it waits
// in the queue, perhaps behind a caller that waits for that very slot. So it should bound its wait. If
// all slots are its own, the error is ErrNested once it has reached the entrance.
func (s *Semaphore) Acquire(ctx context.Context, o *Options) (*Slot, error) {
	o = cmp.Or(o, &Options{})
	if o.Wait == redlock.NoWait {
		return s.TryAcquire(ctx, o)
	}
	began := time.Now()
	entrance, err := s.locker.Acquire(ctx, s.entranceName(), o.forEntrance())
	if errors.Is(err, redlock.ErrHeld) && ctx.Err() == nil {
		// The wait is over. Slots may be free all the same, if many callers have come at once.
		return s.TryAcquire(ctx, o)
	}
	if err != nil {
		return nil, err
	}
	// The entrance only keeps the order, so its loss is no failure. If the release fails, it expires.
	defer func() { _ = entrance.Release(ctx) }()
	return s.waitForSlot(ctx, o, began)
}

// fullError is the error of a caller that has found all slots taken.
func (s *Semaphore) fullError(mayRemain bool) error {
	reason := fmt.Errorf("every slot (of %d) is %w", s.n, redlock.ErrHeld)
	return &redlock.QuorumError{Op: "acquire", Name: s.name, Reasons: []error{reason}, MayRemain: mayRemain}
}

// forEntrance returns the options with which the entrance is taken.
func (o *Options) forEntrance() *redlock.AcquireOptions {
	options := &redlock.AcquireOptions{TTL: o.TTL, Owner: o.Owner, Wait: o.Wait, MaxHold: -1}
	if o.OnWait != nil {
		options.OnWait = func(w redlock.Wait) {
			if w.Position >= 0 {
				w.Position++ // the holder of the entrance waits, too
			}
			o.report(w)
		}
	}
	return options
}

// forSlot returns the options with which a slot is taken, but for the wait.
func (o *Options) forSlot() *redlock.AcquireOptions {
	return &redlock.AcquireOptions{TTL: o.TTL, Owner: o.Owner, MaxHold: o.MaxHold, OnWait: o.OnWait}
}

// report passes w to OnWait, without what it says of the holder of one lock.
func (o *Options) report(w redlock.Wait) {
	if o.OnWait != nil {
		o.OnWait(redlock.Wait{Attempts: w.Attempts, Position: w.Position, Quarantined: w.Quarantined, Err: w.Err})
	}
}
