package semaphore

import (
	"cmp"
	"errors"
	"time"

	"example.com/redlock"
)

const (
	// entranceTTL is how long a first waiter that has died keeps the entrance. Safety does not
	// depend on the entrance, so its TTL can be much shorter than a slot's.
	entranceTTL = 3 * time.Second
	// searchAfter is how long the first waiter relies on offers, before it waits for every slot. That costs
	// several requests for each slot, and keeps the next waiters from taking any, so each slot adds to the time.
	searchAfter, searchAfterPerSlot = 100 * time.Millisecond, 3 * time.Millisecond
)

// queue waits for the entrance and then for any slot, and sends the result to w.results. follow says whether
// the pool wants to know when the waiter advances.
func (w *waiter) queue(follow bool) {
	entrance, err := w.acquireEntrance(follow)
	if err != nil {
		w.results <- result{err: err}
		return
	}
	// The entrance only keeps the order, so its loss is no failure.
	defer w.discard(entrance)
	w.turn.IsFirst()
	pause := searchAfter + time.Duration(w.n)*searchAfterPerSlot
	select {
	case <-time.After(min(cmp.Or(w.waitLeft(), pause), pause)):
	case <-w.backgroundCtx.Done():
	}
	lease, err := w.firstOf(w.backgroundCtx, w.candidates, w.waitLeft, w.forward)
	w.results <- result{lease, err}
}

// acquireEntrance waits until the caller is the first waiter.
func (w *waiter) acquireEntrance(follow bool) (*redlock.Lease, error) {
	options := w.forWaiter(w.options.Owner)
	if w.locker.Limits().SessionPerTTL {
		// Servers limit their connections, and a dead waiter stays in the slots' queues for this long anyway.
		options.TTL = w.options.TTL
	}
	if follow || w.options.OnWait != nil { // on Redis, an OnWait costs a request each second
		last := 0
		options.OnWait = func(wait redlock.Wait) {
			if wait.Position >= 0 {
				wait.Position++ // the holder of the entrance waits, too
				w.turn.Advanced(last, wait.Position)
				last = wait.Position
			}
			w.forward(wait)
		}
	}
	for {
		options.Wait = w.waitLeft()
		entrance, err := w.acquire(w.backgroundCtx, w.entranceName(), options)
		// With so short a TTL, a store may drop the place during a pause that the caller's own TTL allows for.
		if !errors.Is(err, redlock.ErrLost) || w.backgroundCtx.Err() != nil || options.Wait == shortestWait {
			return entrance, err
		}
	}
}

// forward passes a report to the caller's goroutine, in place of one that it has not yet received.
func (w *waiter) forward(wait redlock.Wait) {
	select {
	case <-w.reports:
	default:
	}
	w.reports <- wait
}
