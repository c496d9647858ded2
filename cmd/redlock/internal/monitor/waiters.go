package monitor

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"example.com/redlock"
)

// lines is who waits for the listed locks. The store tells that for one name at a time, so each run
// asks about some names, and they take turns.
type lines struct {
	run
	// runs counts the runs so far.
	runs   int
	byName map[string]line
}

// line is who waits for one name.
type line struct {
	// queued is the number of runs that had ended when the name was first listed, or last had its turn.
	// The lowest has the next turn.
	queued int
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

func (s state) linesDue() bool {
	listed := s.listing.done() && s.listing.err == nil
	return listed && s.lines.rested()
}

func (m *Monitor) pollWaiters(ctx context.Context, before state) {
	next := lines{runs: before.lines.runs + 1, byName: make(map[string]line, len(before.listing.locks))}
	for _, l := range before.listing.locks {
		known, ok := before.lines.byName[l.name]
		if !ok {
			known.queued = before.lines.runs
		}
		next.byName[l.name] = known
	}
	names := nextNames(before.listing.locks, next.byName)
	began := time.Now()
	for batch := range slices.Chunk(names, namesAtOnce) {
		m.readLines(ctx, batch, next)
		if time.Since(began) > longRun {
			break
		}
	}
	next.run = runSince(began)
	m.update(func(s *state) { s.lines = next })
}

// nextNames returns the names whose turn it is. Up to half of the turns go to names that had waiters,
// so that those stay fresh among thousands of locks.
func nextNames(locks []lock, byName map[string]line) []string {
	queue := make([]string, len(locks))
	for i, l := range locks {
		queue[i] = l.name
	}
	slices.SortStableFunc(queue, func(a, b string) int { return cmp.Compare(byName[a].queued, byName[b].queued) })
	var preferred, others []string
	for _, name := range queue {
		if byName[name].waiting > 0 && len(preferred) < namesPerRun/2 {
			preferred = append(preferred, name)
		} else {
			others = append(others, name)
		}
	}
	return append(preferred, others...)[:min(len(queue), namesPerRun)]
}

// readLines asks about all names at once, and updates into. A name without an answer keeps its last one.
func (m *Monitor) readLines(ctx context.Context, names []string, into lines) {
	updated := make([]line, len(names))
	var asking sync.WaitGroup
	for i, name := range names {
		asking.Go(func() {
			l := into.byName[name]
			st, err := m.inspector.Locker.Inspect(ctx, name)
			l.queued = into.runs
			if err == nil {
				l.read = time.Now()
				l.first = st.Line
				l.waiting = st.Waiting
			}
			updated[i] = l
		})
	}
	asking.Wait()
	for i, name := range names {
		into.byName[name] = updated[i]
	}
}

// totals counts the callers that are known to wait, and the locks whose line was never read.
func (s state) totals() (waiting, unread int) {
	for _, l := range s.listing.locks {
		known := s.lines.byName[l.name]
		waiting += s.listing.callers(l.name, known.waiting)
		if known.read.IsZero() {
			unread++
		}
	}
	return waiting, unread
}

// callers returns how many to count for the lock name, in whose line so many wait. The holder of a
// semaphore's entrance waits in the line of every slot, and counts once.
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
