package semaphore

import (
	"context"
	"slices"
	"sync"
	"time"
)

// countTime bounds the load on the store. A survey begins one count at most in that time, and a count
// that has taken longer begins no further batch. So waiters ask less of a store that is overloaded.
const countTime = 250 * time.Millisecond

// survey counts the free slots for scouts. A count may inspect all n, so the scouts of one Locker share it.
type survey struct {
	semaphore Semaphore
	// requested has room for one request, which the next count answers.
	requested chan struct{}
	stop      func()
	// surveys.mu guards scouts.
	scouts map[*scout]bool
}

// surveys has the surveys that have scouts. The key is a value, so that callers share a survey even if
// each has called New.
var surveys = struct {
	mu      sync.Mutex // guards running
	running map[Semaphore]*survey
}{running: make(map[Semaphore]*survey)}

// joinSurvey adds a scout to the survey of a semaphore. The first scout starts it.
func joinSurvey(semaphore Semaphore, member *scout) *survey {
	surveys.mu.Lock()
	defer surveys.mu.Unlock()
	s := surveys.running[semaphore]
	if s == nil {
		ctx, stop := context.WithCancel(context.Background())
		s = &survey{semaphore: semaphore, requested: make(chan struct{}, 1), stop: stop, scouts: make(map[*scout]bool)}
		surveys.running[semaphore] = s
		go s.run(ctx)
	}
	s.scouts[member] = true
	return s
}

// leave removes a scout. The last one stops the survey.
func (s *survey) leave(member *scout) {
	surveys.mu.Lock()
	defer surveys.mu.Unlock()
	delete(s.scouts, member)
	if len(s.scouts) == 0 {
		delete(surveys.running, s.semaphore)
		s.stop()
	}
}

// request asks for a count. It never blocks.
func (s *survey) request() {
	select {
	case s.requested <- struct{}{}:
	default: // one is requested already
	}
}

func (s *survey) run(ctx context.Context) {
	for {
		select {
		case <-s.requested:
		case <-ctx.Done():
			return
		}
		next := time.After(countTime)
		s.count(ctx)
		select {
		case <-next:
		case <-ctx.Done():
			return
		}
	}
}

// count offers the free slots to each scout that may take one.
func (s *survey) count(ctx context.Context) {
	// The positions come first. A later one could leave out a caller whose slot was counted as free.
	tallies := s.tallies()
	enough := 0
	for _, t := range tallies {
		enough = max(enough, t.ahead+1)
	}
	// A count that serves many waiters can afford to inspect all slots at once.
	free := s.findFree(ctx, enough, inspectWorkers*len(tallies))
	for member, t := range tallies {
		if names := t.add(free); names != nil {
			select {
			case member.offers <- names:
			default: // it is still busy with an earlier offer, or has ended
			}
		}
	}
}

// tallies returns the current tally of each scout that could find enough slots.
func (s *survey) tallies() map[*scout]*tally {
	surveys.mu.Lock()
	defer surveys.mu.Unlock()
	tallies := make(map[*scout]*tally)
	for member := range s.scouts {
		if t := member.tally.Load(); t != nil && t.ahead < s.semaphore.n {
			tallies[member] = t
		}
	}
	return tallies
}

// findFree returns slots that have no holder, sorted by name. It inspects them in random order and in
// batches that grow, until it has found enough or countTime is over. List would need fewer requests, but
// it reads the whole store.
func (s *survey) findFree(ctx context.Context, enough, firstBatch int) []string {
	ctx, cancel := context.WithTimeout(ctx, entranceTTL) // after that long, a place in the queue may have expired
	defer cancel()
	var free []string
	names := s.semaphore.slotsToAsk(ctx)
	began := time.Now()
	for size := firstBatch; len(names) > 0 && len(free) < enough && time.Since(began) < countTime; size *= 3 {
		batch := names[:min(size, len(names))]
		names = names[len(batch):]
		free = append(free, s.freeAmong(ctx, batch)...)
	}
	slices.Sort(free)
	return free
}

// freeAmong returns those of the slots that are known to have no holder. It inspects all at once,
// because a slow count misses the slots that other waiters take meanwhile.
func (s *survey) freeAmong(ctx context.Context, names []string) []string {
	free := make([]string, len(names))
	var wg sync.WaitGroup
	for i, name := range names {
		wg.Go(func() {
			if st, err := s.semaphore.locker.Inspect(ctx, name); err == nil && !st.Held && !st.Partial {
				free[i] = name
			}
		})
	}
	wg.Wait()
	return slices.DeleteFunc(free, func(name string) bool { return name == "" })
}
