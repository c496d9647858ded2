// Package overload keeps a lock useful when callers with deadlines ask for more than it can serve.
//
// In a fair queue, such callers all get the lock just before their deadlines, start their work and are
// cancelled, so the lock is always busy and nothing finishes. A caller that runs out of time like this,
// or while it waits, is a miss. After three misses in a row, a Rule gives one caller at a time the turn
// to ask the store. The others are parked in the process, and the one with the most time left goes next.
// Servers treat their request queues in a similar way (adaptive LIFO).
//
// The store's queue remains first come, first served, and safety does not depend on this package.
package overload

import (
	"container/heap"
	"maps"
	"sync"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/report"
)

const (
	// missLimit is how many misses in a row make a lock overloaded.
	missLimit = 3
	// calmDeadlines is how long a miss counts, in multiples of the time that its caller had.
	calmDeadlines = 4
	// maxCalm limits that time, so that a long holder does not disturb the order for hours after it has
	// gone. It is also how long a Rule accepts misses that it has caused itself.
	maxCalm = 10 * time.Second
	// sweepInterval is how often a Rule looks for locks that have calmed down. With a timer for each lock,
	// the end of a burst would start thousands of goroutines, whose memory is never returned.
	sweepInterval = 100 * time.Millisecond
)

// Rule applies the overload rule to the locks of one Locker. It is safe for concurrent use.
type Rule struct {
	reporter *report.Reporter

	mu sync.Mutex // guards the fields below, every lock, and a part of every Caller
	// locks has only the locks with recent misses.
	locks map[string]*lock
	// peak is the largest size that the current map has had.
	peak int
	// sweeper is nil while no sweep is planned.
	sweeper *time.Timer
	closed  bool
}

// lock is the state of one lock on which callers have recently run out of time.
type lock struct {
	name string
	// label is the name that the user knows, which differs for a part of a semaphore.
	label string
	// misses counts the latest misses in a row.
	misses int
	// served counts the callers that have finished in time.
	served int
	// calmAt is when the lock is forgotten.
	calmAt time.Time
	// overloadedSince is zero until the overload has been reported.
	overloadedSince time.Time

	// limited is set while callers take turns.
	limited bool
	// retryOrderAt is from when an avoidable miss ends that.
	retryOrderAt time.Time
	// turn is nil only if no caller is parked.
	turn   *Caller
	parked byDeadline
	// arrivals counts the callers that were ever parked.
	arrivals int
	// obstacle is what the callers with the turn have last learnt about the lock.
	obstacle backend.Wait
}

// New returns a Rule that reports overloaded locks to reporter.
func New(reporter *report.Reporter) *Rule {
	return &Rule{reporter: reporter, locks: make(map[string]*lock)}
}

// Close ends all overloads. No lock counts as overloaded afterwards.
func (r *Rule) Close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	if r.sweeper != nil {
		r.sweeper.Stop()
	}
	for _, l := range r.locks {
		r.forget(l)
	}
}

// recordServed records that c has finished in time. r.mu is held.
func (r *Rule) recordServed(c *Caller) {
	l := r.locks[c.name]
	if l == nil {
		return
	}
	l.misses = 0
	l.served++
	if l.overloadedSince.IsZero() {
		r.forget(l)
	}
}

// recordMiss records that c has run out of time. r.mu is held.
//
// Putting old callers last causes misses of its own, which could sustain an overload for ever, for
// example among workers that ask in a loop. So if the plain queue would have served every caller that
// has missed for maxCalm, that queue gets another chance.
func (r *Rule) recordMiss(c *Caller) {
	if c.dismissed || r.closed {
		return
	}
	now := time.Now()
	l := r.remember(c, min(c.waitEnd.Sub(c.began), maxCalm/calmDeadlines)*calmDeadlines)
	avoidable := c.lock == l && l.served > c.servedBefore
	switch {
	case !avoidable:
		l.misses++
		l.retryOrderAt = now.Add(maxCalm)
	case !now.Before(l.retryOrderAt):
		l.restoreOrder()
		r.remember(c, maxCalm) // if the queue fails again, that is still the same overload
	}
	if l.misses < missLimit {
		return
	}
	l.limited = true
	if l.overloadedSince.IsZero() {
		l.overloadedSince = now
		r.reporter.OverloadBegan(l.label)
	}
}

// recordOutage records that the store could not grant the lock of c at all. The parked callers must
// find that out as they would in the store's queue, for example to fail fast. r.mu is held.
func (r *Rule) recordOutage(c *Caller) {
	if l := r.locks[c.name]; l != nil {
		r.forget(l)
	}
}

// remember returns the state of the lock of c, and keeps it for at least d. r.mu is held.
func (r *Rule) remember(c *Caller, d time.Duration) *lock {
	l := r.locks[c.name]
	if l == nil {
		l = &lock{name: c.name, label: c.label, obstacle: backend.Wait{Position: -1}}
		r.locks[l.name] = l
		r.peak = max(r.peak, len(r.locks))
	}
	if calmAt := time.Now().Add(d); calmAt.After(l.calmAt) {
		l.calmAt = calmAt
	}
	if r.sweeper == nil {
		r.sweeper = time.AfterFunc(sweepInterval, r.sweep)
	}
	return l
}

// sweep forgets the locks that have calmed down. It runs again for as long as any lock is left.
func (r *Rule) sweep() {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	for _, l := range r.locks {
		if !now.Before(l.calmAt) {
			r.forget(l)
		}
	}
	if len(r.locks) < r.peak/4 { // a map never shrinks by itself
		r.locks = maps.Collect(maps.All(r.locks))
		r.peak = len(r.locks)
	}
	if len(r.locks) == 0 {
		r.sweeper = nil
		return
	}
	r.sweeper.Reset(sweepInterval)
}

// forget drops the state of l, and ends its overload. r.mu is held.
func (r *Rule) forget(l *lock) {
	l.restoreOrder()
	if !l.overloadedSince.IsZero() {
		r.reporter.OverloadEnded(l.label, time.Since(l.overloadedSince))
	}
	delete(r.locks, l.name)
}

// join gives c the turn if that is free, and otherwise parks c.
func (l *lock) join(c *Caller) {
	c.lock = l
	c.servedBefore = l.served
	if l.turn == nil {
		l.turn = c
		return
	}
	c.servedBefore += 1 + len(l.parked)
	l.arrivals++
	c.arrival = l.arrivals
	c.unparked = make(chan struct{})
	heap.Push(&l.parked, c)
}

// leave takes c out. If c has the turn, the parked caller with the most time left gets it.
func (l *lock) leave(c *Caller) {
	if c.isParked() {
		heap.Remove(&l.parked, c.index)
	}
	if l.turn != c {
		return
	}
	l.turn = nil
	if len(l.parked) > 0 {
		l.turn = heap.Pop(&l.parked).(*Caller)
		close(l.turn.unparked)
	}
}

// restoreOrder sends all parked callers to the store's queue, and later callers too.
func (l *lock) restoreOrder() {
	l.limited = false
	l.misses = 0
	for l.turn != nil {
		l.turn.dismissed = true
		l.leave(l.turn)
	}
}
