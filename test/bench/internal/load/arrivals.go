package load

import (
	"context"
	"iter"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"example.com/redlock/test/bench/internal/peers"
)

// probeFor is how long a run of Arrivals measures the lock's capacity, before the first request.
func (c Config) probeFor() time.Duration { return max(20*c.Hold, min(warmUpFor, c.Duration)) }

// settleFor is how long requests arrive before any is counted. A queue needs a few deadlines to grow
// so long that its callers run out of time, and a lock needs a few more to react.
func (c Config) settleFor() time.Duration { return 4 * slices.Max(c.Deadlines) }

// holders is how many callers may hold the contended name at once.
func (c Config) holders() int { return max(1, c.Slots) }

// schedule yields, without end, when each request of a process arrives and how much time it has. The
// arrivals are a Poisson process with a fixed seed, so that every lock gets the same requests.
func (c Config) schedule(proc int) iter.Seq2[time.Duration, time.Duration] {
	return func(yield func(at, deadline time.Duration) bool) {
		random := rand.New(rand.NewPCG(1, uint64(proc)))
		meanGap := float64(time.Second) * float64(c.Procs) / c.Rate
		var at time.Duration
		for {
			at += time.Duration(random.ExpFloat64() * meanGap)
			if !yield(at, c.Deadlines[random.IntN(len(c.Deadlines))]) {
				return
			}
		}
	}
}

// arrivals measures the lock's capacity while the other processes are idle, and then serves this
// process's part of the requests.
func (w *worker) arrivals(ctx context.Context) report {
	begin := time.Now().Add(w.Config.probeFor())
	s := service{worker: w, countFrom: begin.Add(w.Config.settleFor()), found: report{Cycles: make([]int64, 1)}}
	if w.Proc == 0 {
		s.probe(ctx, begin)
	}
	s.serve(ctx, begin)
	return s.found
}

// service is one process of a service whose requests all need the same lock.
type service struct {
	*worker
	countFrom time.Time

	mu    sync.Mutex
	found report
}

// probe finds the capacity: how often one caller in a loop does the work, times the number of holders.
func (s *service) probe(ctx context.Context, until time.Time) {
	ctx, cancel := context.WithDeadline(ctx, until.Add(openWithin))
	defer cancel()
	began, cycles := time.Now(), 0
	for cycles == 0 || time.Now().Before(until) {
		err := peers.Do(ctx, s.peer, s.name("probe", 0), func(ctx context.Context, _ uint64) error {
			return idle(ctx, s.Config.Hold)
		})
		if err != nil {
			s.found.failed(err)
			return
		}
		cycles++
	}
	s.found.Capacity = float64(cycles*s.Config.holders()) / time.Since(began).Seconds()
}

// serve starts each request at its time, however many are still waiting, until the run ends.
func (s *service) serve(ctx context.Context, begin time.Time) {
	// A deadline on ctx would shorten the deadlines of the last requests, and a lock may look at those.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	end := time.AfterFunc(time.Until(s.countFrom)+s.Config.Duration, cancel)
	defer end.Stop()
	var requests sync.WaitGroup
	for at, deadline := range s.Config.schedule(s.Proc) {
		if idle(ctx, time.Until(begin.Add(at))) != nil {
			break
		}
		requests.Go(func() { s.request(ctx, deadline) })
	}
	requests.Wait()
}

// request does the work under the lock, unless its time runs out. That is no error.
func (s *service) request(run context.Context, deadline time.Duration) {
	ctx, cancel := context.WithTimeout(run, deadline)
	defer cancel()
	arrived := time.Now()
	var waited time.Duration
	err := peers.Do(ctx, s.peer, s.name("hot", 0), func(ctx context.Context, token uint64) error {
		waited = time.Since(arrived)
		s.mu.Lock()
		s.found.enter(s.arbiter, token)
		s.mu.Unlock()
		defer s.arbiter.leave()
		err := idle(ctx, s.Config.Hold)
		if err == nil && cutOff(ctx) { // on a busy machine the timer of ctx can fire late
			return context.DeadlineExceeded
		}
		return err
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	if arrived.After(s.countFrom) {
		s.found.Arrived++
	}
	switch {
	case err != nil && !cutOff(ctx):
		s.found.failed(err)
	case err == nil && run.Err() == nil && time.Now().After(s.countFrom):
		s.found.Cycles[0]++
		s.found.Lock.Add(waited)
	}
}
