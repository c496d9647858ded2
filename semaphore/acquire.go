package semaphore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/shared/wait"
)

// Acquire acquires a slot, waiting in the queue if none is free. A sole caller gets slot 0. The caller
// must release the slot. Acquire returns the same errors as redlock.Locker.Acquire, including ErrHeld
// when o.Wait expires.
//
// A holder may pass its slot's context to acquire another slot, but gets ErrNested if it already holds
// them all. If every holder waits for another slot without o.Wait or a deadline, they deadlock. The
// holder of slot 0 then gets ErrNested after about ten seconds, one call at a time, and should release
// its slot. The deadlock is not detected if a holder waits with an n that is too small to include its
// own slot.
func (s *Semaphore) Acquire(ctx context.Context, o *Options) (*Slot, error) {
	o = cmp.Or(o, &Options{})
	lease, err := s.locker.Compose(s.name, o.forSlot(o.Wait, o.OnWait), func(acquire redlock.AcquireFunc) (*redlock.Lease, error) {
		c := &call{Semaphore: s, options: o, acquire: acquire, began: time.Now(), callerCtx: ctx, candidates: s.slotsToAsk(ctx)}
		c.asked = make(chan struct{})
		return c.run(ctx)
	})
	if err != nil {
		return nil, err
	}
	return &Slot{Lease: lease, Index: slices.Index(s.slotNames(), lease.Name())}, nil
}

// TryAcquire acquires a free slot that no other caller is waiting for, or returns ErrHeld if there is
// none. It ignores o.Wait.
//
// Because TryAcquire does not check the queue, it can get a slot that the first waiter has not yet
// requested.
func (s *Semaphore) TryAcquire(ctx context.Context, o *Options) (*Slot, error) {
	try := *cmp.Or(o, &Options{})
	try.Wait = redlock.NoWait
	return s.Acquire(ctx, &try)
}

// maxAscending is the largest n for which the slots are asked for in ascending order.
const maxAscending = 8

// slotsToAsk returns the names of the slots that ctx does not hold, in the order in which one caller
// asks for them. After slot 0 a large semaphore has a random order: n callers that arrive together
// would otherwise compete for each slot in turn, at a cost of n²/2 tries.
func (s *Semaphore) slotsToAsk(ctx context.Context) []string {
	names := s.slotNames()
	if rest := names[1:]; len(names) > maxAscending {
		rand.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
	}
	return slices.DeleteFunc(names, func(name string) bool { return s.locker.Holds(ctx, name) })
}

// call is one call of Acquire. Several goroutines work for it, and only the last three fields change.
type call struct {
	*Semaphore
	options *Options
	// acquire takes the inner locks, which the Observer does not see.
	acquire redlock.AcquireFunc
	began   time.Time
	// callerCtx is the context of Acquire, whose deadline also limits the waits for releases.
	callerCtx context.Context
	// candidates is the result of slotsToAsk.
	candidates []string
	// mayRemain is set once a failed attempt may have left a key behind.
	mayRemain atomic.Bool
	// asked is closed, through askedOnce, when the first request for a slot has returned.
	asked     chan struct{}
	askedOnce sync.Once
}

// run returns the lease of a slot.
func (c *call) run(ctx context.Context) (*redlock.Lease, error) {
	_, hasDeadline := ctx.Deadline()
	mayHoldSlot := len(c.candidates) < c.n || c.options.Inherited != nil
	switch {
	case c.options.Wait == redlock.NoWait:
		return c.tryEach(ctx, c.candidates, c.options.report)
	case len(c.candidates) == 0:
		return nil, c.nestedError()
	case mayHoldSlot && c.options.Wait == 0 && !hasDeadline:
		return c.waitNested(ctx)
	}
	return c.wait(ctx)
}

// acquireSlot asks for one slot.
func (c *call) acquireSlot(ctx context.Context, name string, wait time.Duration, onWait func(redlock.Wait)) (*redlock.Lease, error) {
	defer c.askedOnce.Do(func() { close(c.asked) })
	lease, err := c.acquire(ctx, name, c.options.forSlot(wait, onWait))
	if redlock.MayBeHeld(err) {
		c.mayRemain.Store(true)
	}
	return lease, err
}

// isRefusal reports whether a call under ctx has failed only because of other callers.
func isRefusal(ctx context.Context, err error) bool {
	return errors.Is(err, redlock.ErrHeld) && ctx.Err() == nil
}

// fullError is the error of a caller that has found all slots taken.
func (c *call) fullError() error {
	return c.failure(fmt.Errorf("every slot (of %d) is %w", c.n, redlock.ErrHeld))
}

func (c *call) failure(reason error) error {
	return &redlock.QuorumError{Op: "acquire", Name: c.name, Reasons: []error{reason}, MayRemain: c.mayRemain.Load()}
}

// releaseWait is how long a caller waits for the release of a lock that it does not need.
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

// forWaiter returns the options of a lock that stands for a waiter, and should not outlive it for long.
func (c *call) forWaiter(owner string) *redlock.AcquireOptions {
	limits := c.locker.Limits()
	return &redlock.AcquireOptions{
		TTL:         min(max(entranceTTL, limits.MinTTL), cmp.Or(c.options.TTL, limits.MaxTTL)),
		Owner:       owner,
		MaxHold:     -1,
		MinValidity: time.Millisecond,
	}
}

// report passes w to OnWait, without what it says of the holder of one lock.
func (o *Options) report(w redlock.Wait) {
	if o.OnWait == nil {
		return
	}
	if errors.Is(w.Err, redlock.ErrHeld) {
		w = redlock.Wait{Attempts: w.Attempts, Position: w.Position, Quarantined: w.Quarantined, Err: w.Err}
	}
	o.OnWait(w)
}
