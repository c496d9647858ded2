package monitor

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock"
)

// queues is who waits for the listed locks. The store tells that for one name at a time, so each run
// asks about some names, and they take turns.
type queues struct {
	pacedRun
	// runs counts the runs so far.
	runs   int
	byName map[string]queue
}

// queue is who waits for one name.
type queue struct {
	// lastTurn is the number of runs that had ended when the name was first listed, or last had its turn.
	// The lowest has the next turn.
	lastTurn int
	// read is when the store last answered about the name. It is zero if it never has.
	read time.Time
	// first are the first of the waiting callers.
	first   []redlock.Waiter
	waiting int
}

const (
	// namesPerRun is how many names one run asks about.
	namesPerRun = 100
	// namesAtOnce is how many of those questions are in flight together.
	namesAtOnce = 10
	// longRun ends a run early. Its answers would otherwise be late, and its rest would take minutes.
	longRun = time.Second
)

func (s state) queuesDue() bool {
	listed := s.listing.done() && s.listing.err == nil
	return listed && s.queues.rested()
}

func (m *Monitor) pollWaiters(ctx context.Context, before state) {
	next := queues{runs: before.queues.runs + 1, byName: make(map[string]queue, len(before.listing.locks))}
	for _, l := range before.listing.locks {
		known, ok := before.queues.byName[l.name]
		if !ok {
			known.lastTurn = before.queues.runs
		}
		next.byName[l.name] = known
	}
	names := nextNames(before.listing.locks, next.byName)
	began := time.Now()
	answered := true
	for batch := range slices.Chunk(names, namesAtOnce) {
		answered = m.readQueues(ctx, batch, next)
		if time.Since(began) > longRun {
			break
		}
	}
	next.pacedRun = m.pacedRunSince(began, before.queues.pacedRun)
	if !answered {
		next.cost, next.rest = 0, minPause // it has spent its time on waiting
	}
	m.update(func(s *state) { s.queues = next })
}

// nextNames returns the names whose turn it is. Up to half of the turns go to names that had waiters,
// so that those stay fresh among thousands of locks.
func nextNames(locks []lock, byName map[string]queue) []string {
	turns := make([]string, len(locks))
	for i, l := range locks {
		turns[i] = l.name
	}
	slices.SortStableFunc(turns, func(a, b string) int { return cmp.Compare(byName[a].lastTurn, byName[b].lastTurn) })
	var preferred, others []string
	for _, name := range turns {
		if byName[name].waiting > 0 && len(preferred) < namesPerRun/2 {
			preferred = append(preferred, name)
		} else {
			others = append(others, name)
		}
	}
	return append(preferred, others...)[:min(len(turns), namesPerRun)]
}

// readQueues asks about all names at once, and updates into. A name without an answer keeps its last one.
// It reports whether there was any answer.
func (m *Monitor) readQueues(ctx context.Context, names []string, into queues) bool {
	var answered atomic.Bool
	updated := make([]queue, len(names))
	var asking sync.WaitGroup
	for i, name := range names {
		asking.Go(func() {
			q := into.byName[name]
			st, err := m.inspector.Locker.Inspect(ctx, name)
			q.lastTurn = into.runs
			if err == nil {
				answered.Store(true)
				q.read = time.Now()
				q.first = st.Line
				q.waiting = st.Waiting
			}
			updated[i] = q
		})
	}
	asking.Wait()
	for i, name := range names {
		into.byName[name] = updated[i]
	}
	return answered.Load()
}

// totals counts the callers that are known to wait, and the locks whose queue was never read.
func (s state) totals() (waiting, unread int) {
	for _, l := range s.listing.locks {
		known := s.queues.byName[l.name]
		waiting += s.listing.callers(l.name, known.waiting)
		if known.read.IsZero() {
			unread++
		}
	}
	return waiting, unread
}

// callers returns how many to count for the lock name, in whose queue so many wait. The holder of a
// semaphore's entrance waits in the queue of every slot, and counts once.
func (l listing) callers(name string, waiting int) int {
	const entrance = "#entrance"
	if strings.HasSuffix(name, entrance) {
		return waiting + 1
	}
	prefix, isSlot := strings.CutSuffix(strings.TrimRight(name, "0123456789"), "#")
	if !isSlot {
		return waiting
	}
	_, found := slices.BinarySearchFunc(l.locks, prefix+entrance, func(l lock, name string) int {
		return strings.Compare(l.name, name)
	})
	if found {
		return 0
	}
	return waiting
}
