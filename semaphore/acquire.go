package semaphore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/internal/shared/wait"
	"example.com/redlock/semaphore/internal/pool"
)

// Acquire acquires a slot, and waits if none is free. A sole caller gets slot 0, unless its Locker
// reuses the slot that it has just released. The caller must release the slot.
// Acquire returns the same errors as redlock.Locker.Acquire, including ErrHeld
// when o.Wait expires.
//
// A holder may pass its slot's context to acquire another slot, but gets ErrNested if it already holds
// them all. If every holder waits for another slot without o.Wait or a deadline, they deadlock. The
// holder of slot 0 then gets ErrNested after about ten seconds, and should release its slot. If it has
// several waiting calls, only one fails at a time. The deadlock is not detected if a holder waits with
// an n that is too small to include its own slot.
func (s *Semaphore) Acquire(ctx context.Context, o *Options) (*Slot, error) {
	o = new(*cmp.Or(o, &Options{})) // the clean-up may outlast the call
	c := &call{Semaphore: s, options: o, began: time.Now(), callerCtx: ctx}
	lease, err := hidden.ComposeInTurn(s.locker, ctx, s.name, o.forSlot(o.Wait, o.anonymousOnWait()), c.run)
	if err != nil {
		return nil, err
	}
	return &Slot{Lease: lease, Index: s.slotIndex(lease.Name())}, nil
}

// TryAcquire acquires a free slot, or returns ErrHeld if there is none. It ignores o.Wait. A refusal is based
// on a request that was sent after the call began, which concurrent calls may share.
//
// TryAcquire does not check the semaphore's queue, so it can get a slot that the first waiter has not
// yet requested.
func (s *Semaphore) TryAcquire(ctx context.Context, o *Options) (*Slot, error) {
	try := *cmp.Or(o, &Options{})
	try.Wait = redlock.NoWait
	return s.Acquire(ctx, &try)
}

// slotsToAsk returns the slots that ctx does not hold.
func (s *Semaphore) slotsToAsk(ctx context.Context) []int {
	slots := make([]int, 0, s.n)
	for i := range s.n {
		if !s.locker.Holds(ctx, s.slotName(i)) {
			slots = append(slots, i)
		}
	}
	return slots
}

// call is one call of Acquire. Several goroutines work for it, and only the atomic fields change once they run.
type call struct {
	*Semaphore
	options *Options
	began   time.Time
	// callerCtx is the context of Acquire, whose deadline also limits the waits for releases.
	callerCtx context.Context
	// acquire takes the underlying locks, such as the slots, without notifying the Observer.
	acquire hidden.AcquireFunc
	// onWait notifies Options.OnWait and the Locker's overload detection. It may be nil.
	onWait func(redlock.Wait)
	pool   *pool.Pool
	// candidates is the result of slotsToAsk.
	candidates []int
	// mayRemain is set once a failed attempt may have left a key behind.
	mayRemain atomic.Bool
	// granted is the lease that the caller gets. Any other slot that the call wins is released unused.
	granted atomic.Pointer[redlock.Lease]
}

// run returns the lease of a slot.
func (c *call) run(ctx context.Context, acquire hidden.AcquireFunc, onWait func(redlock.Wait)) (lease *redlock.Lease, _ error) {
	p, done := c.usePool()
	defer done()
	defer func() { c.granted.Store(lease) }()
	c.pool, c.acquire, c.onWait, c.candidates = p, acquire, onWait, c.slotsToAsk(ctx)
	_, hasDeadline := ctx.Deadline()
	isTry := c.options.Wait == redlock.NoWait
	mayHoldSlot := len(c.candidates) < c.n || c.options.Inherited != nil
	switch {
	case len(c.candidates) == 0 && isTry:
		return nil, c.fullError()
	case len(c.candidates) == 0:
		return nil, c.nestedError()
	case ctx.Err() != nil:
		return c.giveUp(ctx)
	case isTry:
		return c.try(ctx, c.report)
	case mayHoldSlot && c.options.Wait == 0 && !hasDeadline:
		return c.waitNested(ctx)
	}
	return c.wait(ctx)
}

// giveUp ends a call whose context has ended. The backend sends nothing, and its error says whether it knows of
// an outage.
func (c *call) giveUp(ctx context.Context) (*redlock.Lease, error) {
	lease, err := c.acquireSlot(ctx, c.candidates[0], redlock.NoWait, nil)
	if failed, ok := err.(*redlock.QuorumError); ok {
		renamed := *failed
		renamed.Name, renamed.MayRemain = c.name, c.mayRemain.Load()
		return nil, &renamed
	}
	return lease, err
}

// acquireSlot asks for one slot, and tells the pool what it learns.
func (c *call) acquireSlot(ctx context.Context, slot int, wait time.Duration, onWait func(redlock.Wait)) (*redlock.Lease, error) {
	lease, err := c.acquire(ctx, c.slotName(slot), c.options.forSlot(wait, onWait))
	if redlock.MayBeHeld(err) {
		c.mayRemain.Store(true)
	}
	if isRefusal(ctx, err) {
		c.pool.Refused(slot)
	} else if err == nil {
		p, done := c.usePool()
		released := p.Won(slot)
		hidden.AfterEnd(lease, func() {
			released(c.granted.Load() == lease)
			done()
		})
	}
	return lease, err
}

// isRefusal reports whether a call under ctx has failed only because of other callers.
func isRefusal(ctx context.Context, err error) bool {
	return errors.Is(err, redlock.ErrHeld) && ctx.Err() == nil
}

// fullError is the error of a caller that has found all slots taken. Any other reasons are listed first.
func (c *call) fullError(other ...error) error {
	return c.failure(append(slices.Clip(other), fmt.Errorf("every slot (of %d) is %w", c.n, redlock.ErrHeld))...)
}

func (c *call) failure(reasons ...error) error {
	return &redlock.QuorumError{Op: "acquire", Name: c.name, Reasons: reasons, MayRemain: c.mayRemain.Load()}
}

// releaseWait is how long a caller waits for the release of a lock that it does not need. It allows for an
// intercontinental round trip.
const releaseWait = 500 * time.Millisecond

// discard releases a lease, which may be nil. A release that is slow continues in the background, so that
// it does not prolong a bounded wait. If it fails, the lease expires.
func (c *call) discard(lease *redlock.Lease) {
	if lease == nil {
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = lease.Release(context.Background())
	}()
	select {
	case <-done:
	case <-time.After(wait.Limit(c.callerCtx, releaseWait)):
	}
}

// forSlot returns the options with which a slot is taken.
func (o *Options) forSlot(wait time.Duration, onWait func(redlock.Wait)) *redlock.AcquireOptions {
	return &redlock.AcquireOptions{TTL: o.TTL, Owner: o.Owner, MaxHold: o.MaxHold, Wait: wait, OnWait: onWait}
}

// forWaiter returns the options of a lock that represents a waiter, and should expire soon if the waiter dies.
func (c *call) forWaiter(owner string) *redlock.AcquireOptions {
	limits := c.locker.Limits()
	return &redlock.AcquireOptions{
		TTL:         min(max(entranceTTL, limits.MinTTL), cmp.Or(c.options.TTL, limits.MaxTTL)),
		Owner:       owner,
		MinValidity: time.Millisecond,
	}
}

func (c *call) report(w redlock.Wait) {
	if c.onWait != nil {
		c.onWait(w)
	}
}

// anonymousOnWait wraps OnWait to hide the details of any one slot's holder. It returns nil if OnWait is nil.
func (o *Options) anonymousOnWait() func(redlock.Wait) {
	if o.OnWait == nil {
		return nil
	}
	return func(w redlock.Wait) {
		if errors.Is(w.Err, redlock.ErrHeld) {
			w = redlock.Wait{Attempts: w.Attempts, Position: w.Position, Quarantined: w.Quarantined, Err: w.Err}
		}
		o.OnWait(w)
	}
}
