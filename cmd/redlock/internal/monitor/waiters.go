package monitor

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/shared/wait"
	"example.com/redlock/semaphore"
)

// queues holds the waiters of the listed locks. The store reports them for one lock at a time, so each run reads only
// some of the locks, in rotation.
type queues struct {
	pacedRun
	// runs counts the runs so far.
	runs      int
	bySubject map[subject]queue
}

// queue holds the waiters of one lock.
type queue struct {
	// lastTurn is the number of runs that had ended when the name was first listed, or last had its turn.
	// The lowest has the next turn.
	lastTurn int
	// read is when the store last answered about the name. It is zero if it never has.
	read time.Time
	// first are the first of the waiting callers.
	first   []redlock.Waiter
	waiting int
	// used is set once a waiter has been seen.
	used bool
	// bypassed is set on a semaphore's queue once a caller has waited for a slot without being in that queue.
	bypassed bool
}

const (
	// namesPerRun is how many names one run asks about.
	namesPerRun = 100
	// namesAtOnce is how many of those requests are in flight together.
	namesAtOnce = 10
	// longRun ends a run early. Its answers would otherwise be late, and its cooldown would take minutes.
	longRun = time.Second
)

func (s state) queuesDue() bool {
	listed := s.listing.done() && s.listing.err == nil
	return listed && s.queues.cooledDown()
}

func (m *Monitor) pollWaiters(ctx context.Context, before state) {
	next := queues{runs: before.queues.runs + 1, bySubject: make(map[subject]queue, len(before.listing.locks))}
	var all []subject
	for _, e := range before.listing.entries {
		all = append(all, before.queues.sources(e)...)
	}
	for _, name := range all {
		known, ok := before.queues.bySubject[name]
		if !ok {
			known.lastTurn = before.queues.runs
		}
		next.bySubject[name] = known
	}
	names := nextNames(all, next.bySubject)
	began := time.Now()
	answered := true
	for batch := range slices.Chunk(names, namesAtOnce) {
		answered = m.readQueues(ctx, batch, next)
		if time.Since(began) > longRun {
			break
		}
	}
	next.noteBypasses(before)
	next.pacedRun = m.pacedRunSince(began, before.queues.pacedRun)
	if !answered {
		next.cost, next.cooldown = 0, minInterval // the time was spent waiting, not loading the store
	}
	m.update(func(s *state) { s.queues = next })
}

// nextNames returns the names whose turn it is. Up to half of the turns go to names that had waiters,
// so that those stay fresh among thousands of locks.
func nextNames(all []subject, bySubject map[subject]queue) []subject {
	turns := slices.Clone(all)
	slices.SortStableFunc(turns, func(a, b subject) int { return cmp.Compare(bySubject[a].lastTurn, bySubject[b].lastTurn) })
	var preferred, others []subject
	for _, name := range turns {
		if bySubject[name].waiting > 0 && len(preferred) < namesPerRun/2 {
			preferred = append(preferred, name)
		} else {
			others = append(others, name)
		}
	}
	return append(preferred, others...)[:min(len(turns), namesPerRun)]
}

// readQueues asks about all names at once, and updates into. A name without an answer keeps its last one.
// It reports whether there was any answer.
func (m *Monitor) readQueues(ctx context.Context, names []subject, into queues) bool {
	var answered atomic.Bool
	updated := wait.Map(names, func(name subject) queue {
		q := into.bySubject[name]
		first, waiting, err := m.readQueue(ctx, name)
		q.lastTurn = into.runs
		if err == nil {
			answered.Store(true)
			q.read = time.Now()
			q.first = first
			q.waiting = waiting
			q.used = q.used || waiting > 0
		}
		return q
	})
	for i, name := range names {
		into.bySubject[name] = updated[i]
	}
	return answered.Load()
}

// readQueue returns the first waiters for s, and the number of all.
func (m *Monitor) readQueue(ctx context.Context, s subject) ([]redlock.Waiter, int, error) {
	if !s.isSemaphore {
		st, err := m.inspector.Locker.Inspect(ctx, s.name)
		return st.Line, st.Waiting, err
	}
	sem, err := semaphore.New(m.inspector.Locker, s.name, 1) // the queue is the same for any number of slots
	if err != nil {
		return nil, 0, err
	}
	st, err := sem.Inspect(ctx)
	return st.Line, st.Waiting, err
}

// totals counts the callers that are known to wait, and the entries whose queue was never read.
func (s state) totals() (waiting, unread int) {
	for _, e := range s.entries() {
		q := s.queues.of(e)
		waiting += q.waiting
		if q.read.IsZero() {
			unread++
		}
	}
	return waiting, unread
}
