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
	"maps"
	"sync"
	"time"

	"example.com/redlock/internal/shared/report"
)

const (
	// missLimit is how many misses in a row make a lock overloaded.
	missLimit = 3
	// calmTimeouts is how long a miss counts, in multiples of its caller's timeout.
	calmTimeouts = 4
	// sweepDelay is how long after its time a lock is forgotten, so that one sweep finds many. With a timer
	// for each lock, the end of a burst would start thousands of goroutines, whose memory is never returned.
	sweepDelay = 100 * time.Millisecond
)

// Key identifies what callers wait for.
type Key struct {
	Name string
	// Composed distinguishes a semaphore, for example, from the lock of the same name.
	Composed bool
}

// Rule applies the overload rule to the locks of one Locker. It is safe for concurrent use.
type Rule struct {
	reporter *report.Reporter
	// inOutage must not be called while mu is held.
	inOutage func() bool

	mu sync.Mutex // guards the fields below, every lock, and a part of every Caller
	// locks has only the locks with recent misses.
	locks map[Key]*lock
	// peak is the largest size that the current map has had.
	peak int
	// sweeper runs at sweepAt, unless that is zero.
	sweeper *time.Timer
	sweepAt time.Time
	// lastOutage is when a caller last met an outage. Those that were waiting then have lost time to it.
	lastOutage time.Time
	closed     bool
}

// New returns a Rule that reports overloaded locks to reporter. inOutage reports, without any I/O, whether
// the store is known to be unavailable.
func New(reporter *report.Reporter, inOutage func() bool) *Rule {
	return &Rule{reporter: reporter, inOutage: inOutage, locks: make(map[Key]*lock)}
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

// Served records that a call with a deadline has succeeded without waiting, and so without a Caller.
func (r *Rule) Served(key Key) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.recordServed(key)
}

// recordServed records that a caller has finished in time. r.mu is held.
func (r *Rule) recordServed(key Key) {
	l := r.locks[key]
	if l == nil {
		return
	}
	l.misses = 0
	l.served++
	if l.overloadedSince.IsZero() || l.keepsUp() || l.retryWorked() {
		r.forget(l)
	}
}

// recordMiss records that c has run out of time. r.mu is held.
func (r *Rule) recordMiss(c *Caller) {
	if c.dismissed || c.began.Before(r.lastOutage) || r.closed {
		return
	}
	now := time.Now()
	l := r.locks[c.key]
	if l == nil {
		l = &lock{key: c.key}
		r.locks[l.key] = l
		r.peak = max(r.peak, len(r.locks))
	}
	l.served = 0
	l.misses++
	// While the fair queue is retried, a few scattered misses must not prolong the overload.
	queueCopes := !l.overloadedSince.IsZero() && !l.limited() && l.misses < missLimit
	if calmAt := now.Add(calmTimeouts * c.timeout()); calmAt.After(l.calmAt) && !queueCopes {
		l.calmAt = calmAt
	}
	r.planSweep(l.calmAt)
	switch {
	case l.limited():
		l.retryOrderIfDue(now, c)
	case l.misses >= missLimit:
		l.limitedSince = now
		l.limitedName = c.name
		if l.overloadedSince.IsZero() {
			l.overloadedSince = now
			r.reporter.OverloadBegan(l.key.Name)
		}
	}
}

// recordOutage records that the store cannot grant a lock at all. The parked callers must find that out
// as they would in the store's queue, for example to fail fast. r.mu is held.
func (r *Rule) recordOutage(key Key) {
	r.lastOutage = time.Now()
	if l := r.locks[key]; l != nil {
		r.forget(l)
	}
}

// forget drops the state of l, and ends its overload. r.mu is held.
func (r *Rule) forget(l *lock) {
	l.restoreOrder()
	if !l.overloadedSince.IsZero() {
		r.reporter.OverloadEnded(l.key.Name, time.Since(l.overloadedSince))
	}
	delete(r.locks, l.key)
}

// planSweep makes sure that a sweep follows soon after calmAt. r.mu is held.
func (r *Rule) planSweep(calmAt time.Time) {
	at := calmAt.Add(sweepDelay)
	if !r.sweepAt.IsZero() && !r.sweepAt.After(at) {
		return
	}
	r.sweepAt = at
	if r.sweeper == nil {
		r.sweeper = time.AfterFunc(time.Until(at), r.sweep)
	} else {
		r.sweeper.Reset(time.Until(at))
	}
}

// sweep forgets the locks that have calmed down.
func (r *Rule) sweep() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sweepAt = time.Time{}
	now := time.Now()
	for _, l := range r.locks {
		if now.Before(l.calmAt) {
			r.planSweep(l.calmAt)
		} else {
			r.forget(l)
		}
	}
	if len(r.locks) < r.peak/4 { // a map never shrinks by itself
		r.locks = maps.Collect(maps.All(r.locks))
		r.peak = len(r.locks)
	}
}
