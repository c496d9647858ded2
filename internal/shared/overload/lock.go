package overload

import (
	"cmp"
	"container/heap"
	"math"
	"time"

	"example.com/redlock/backend"
)

// retryTimeouts is the shortest time between two retries of the fair queue, in multiples of the callers'
// timeout. A retry that fails wastes the lock for two timeouts or more.
const retryTimeouts = 32

// lock is the state of one lock on which callers have recently run out of time. Rule.mu guards it.
type lock struct {
	key Key
	// misses and served count the latest callers that have missed or finished in a row. One of them is 0.
	misses, served int
	// calmAt is when the lock is forgotten.
	calmAt time.Time
	// overloadedSince is zero until the overload has been reported.
	overloadedSince time.Time
	// limitedSince is zero unless callers take turns.
	limitedSince time.Time
	// limitedName is the lock for which they take turns. Calls of Compose that share the key but wait for
	// another lock go straight to the store.
	limitedName string
	// retryEnd is the time until which the latest retry of the fair queue must last to count as a success.
	retryEnd time.Time

	// turn is the caller that may ask the store. While it is nil, no caller is parked.
	turn   *Caller
	parked byDeadline
	// arrivals counts the callers that were ever parked.
	arrivals int
	// obstacle is what the callers with the turn have last learnt from the store, or nil.
	obstacle *backend.Wait
	// lastHold is how long the last holder kept the turn.
	lastHold time.Duration
}

func (l *lock) limited() bool { return !l.limitedSince.IsZero() }

// keepsUp reports whether the lock has recovered, for example because a long holder has gone. Waiting for
// the misses to stop would take several timeouts, which may be hours.
//
// If a fifth more callers arrived than the lock serves, one more would be parked for every five that are
// served. So a longer run of served callers shows that the load has fallen. That holds only while callers
// take turns, because otherwise they wait in the store's queue, where the Rule cannot count them.
func (l *lock) keepsUp() bool { return l.limited() && l.served >= 5*(len(l.parked)+2) }

// retryOrderIfDue gives the fair queue another chance from time to time. It follows the miss of c.
//
// Taking turns causes misses of its own: old callers starve, and the Locker has only one place in the
// store's queue. These could sustain an overload for ever, under a load that the fair queue would serve.
// The retries are due at round times of day, so that all Lockers pay for a failed one at the same time.
func (l *lock) retryOrderIfDue(now time.Time, c *Caller) {
	timeout := cmp.Or(l.turn, c).timeout() // the callers that are being served would pay for the retry
	// A power of two, so that Lockers with similar timeouts choose the same times.
	interval := time.Second
	for interval/retryTimeouts < timeout && interval <= math.MaxInt64/2 {
		interval *= 2
	}
	switch {
	case now.Truncate(interval).Sub(l.limitedSince) < interval/2: // not due yet
	case time.Duration(len(l.parked))*l.lastHold > timeout: // hopeless, even without other Lockers
		l.limitedSince = now
	default:
		l.restoreOrder()
		l.retryEnd = now.Add(calmTimeouts * timeout)
	}
}

// retryWorked reports whether the fair queue has coped for long enough since it was retried. Older misses
// with long timeouts must not keep the overload going then.
func (l *lock) retryWorked() bool { return !l.limited() && time.Now().After(l.retryEnd) }

// passTurnIfOverdue takes the turn from a holder that has had the lock for longer than its own timeout, or
// than that of the next caller. It may be stuck, and only a caller in the store's queue learns at once that
// an operator has broken its lease.
func (l *lock) passTurnIfOverdue() {
	if len(l.parked) == 0 || l.turn.heldSince.IsZero() {
		return
	}
	if time.Since(l.turn.heldSince) > min(l.turn.timeout(), l.parked[0].timeout()) {
		l.leave(l.turn)
	}
}

// restoreOrder sends all parked callers to the store's queue, and later callers too.
func (l *lock) restoreOrder() {
	l.limitedSince = time.Time{}
	l.misses = 0
	for l.turn != nil {
		l.turn.dismissed = true
		l.leave(l.turn)
	}
}

// join gives c the turn if that is free, and otherwise parks c.
func (l *lock) join(c *Caller) {
	c.lock = l
	if l.turn == nil {
		l.turn = c
		return
	}
	l.arrivals++
	c.arrival = l.arrivals
	c.unparked = make(chan struct{})
	heap.Push(&l.parked, c)
}

// leave takes c out. If c has the turn, the parked caller with the most time left gets it.
func (l *lock) leave(c *Caller) {
	if c.index != notParked {
		heap.Remove(&l.parked, c.index)
	}
	if l.turn != c {
		return
	}
	if !c.heldSince.IsZero() {
		l.lastHold = time.Since(c.heldSince)
	}
	l.turn = nil
	if len(l.parked) > 0 {
		l.turn = heap.Pop(&l.parked).(*Caller)
		close(l.turn.unparked)
	}
}
