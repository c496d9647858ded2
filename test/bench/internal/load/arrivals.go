package load

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"example.com/redlock"
	"example.com/redlock/test/bench/internal/peers"
)

// hasCapacity reports whether the rate of one caller says how many requests could finish.
func (c Config) hasCapacity() bool {
	return c.Workload == FanOut || c.Workload == Arrivals && c.Items == 0
}

// probeFor is how long a run measures the lock's capacity, before the first request.
func (c Config) probeFor() time.Duration {
	return max(min(20*c.Hold, time.Second/2), min(warmUpFor, c.Duration))
}

// settleFor is how long requests arrive before any is counted. A queue needs a few deadlines to grow
// so long that its callers run out of time, and a lock needs a few more to react.
func (c Config) settleFor() time.Duration { return cmp.Or(c.Settle, 4*slices.Max(c.Deadlines)) }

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

// arrivals serves this process's part of the requests.
func (w *worker) arrivals(ctx context.Context) report {
	begin := time.Now()
	s := w.newService(begin.Add(w.Config.settleFor()))
	s.serve(ctx, begin)
	return s.found
}

// service is one process of a service whose requests contend for the same locks.
type service struct {
	*worker
	countFrom time.Time

	mu    sync.Mutex
	found report
}

func (w *worker) newService(countFrom time.Time) *service {
	s := &service{worker: w, countFrom: countFrom, found: report{Cycles: make([]int64, 1)}}
	s.found.add(&w.probed)
	return s
}

// probe finds the capacity: how often one caller in a loop does the work, times the number of holders.
func (w *worker) probe(ctx context.Context) (found report) {
	until := time.Now().Add(w.Config.probeFor())
	ctx, cancel := context.WithDeadline(ctx, until.Add(openWithin))
	defer cancel()
	began, cycles := time.Now(), 0
	for cycles == 0 || time.Now().Before(until) {
		err := peers.Do(ctx, w.peer, w.names("probe", 0), func(ctx context.Context, _ uint64) error {
			return idle(ctx, w.Config.Hold)
		})
		if err != nil {
			found.failed(err)
			return found
		}
		cycles++
	}
	found.Capacity = float64(cycles*w.Config.holders()) / time.Since(began).Seconds()
	return found
}

// serve starts each request at its time, however many are still waiting, until the run ends.
func (s *service) serve(ctx context.Context, begin time.Time) {
	// A deadline on ctx would shorten the deadlines of the last requests, and a lock may look at those.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	end := time.AfterFunc(time.Until(s.countFrom)+s.Config.Duration, cancel)
	defer end.Stop()
	random := rand.New(rand.NewPCG(2, uint64(s.Proc)))
	var requests sync.WaitGroup
	for at, deadline := range s.Config.schedule(s.Proc) {
		if idle(ctx, time.Until(begin.Add(at))) != nil {
			break
		}
		items := s.Config.pickItems(random)
		requests.Go(func() { s.request(ctx, deadline, items) })
	}
	requests.Wait()
}

// request handles one request and counts its outcome. Running out of time is no error.
func (s *service) request(run context.Context, deadline time.Duration, items []int) {
	ctx, cancel := context.WithTimeout(run, deadline)
	defer cancel()
	handle := s.lockAndWork
	if s.Config.Workload == Refusals {
		handle = s.getRefused
	}
	arrived := time.Now()
	answered, err := handle(ctx, items)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.found.Requests++
	if arrived.After(s.countFrom) {
		s.found.Arrived++
	}
	if err != nil && !cutOff(ctx) {
		s.found.failed(err)
	}
	if run.Err() != nil || time.Now().Before(s.countFrom) {
		return
	}
	if err != nil {
		s.found.Missed++
		return
	}
	s.found.Cycles[0]++
	s.found.Lock.Add(answered.Sub(arrived))
}

// lockAndWork does the work under the locks of the items.
func (s *service) lockAndWork(ctx context.Context, items []int) (locked time.Time, err error) {
	err = peers.Do(ctx, s.peer, s.itemNames(items), func(ctx context.Context, token uint64) error {
		locked = time.Now()
		s.mu.Lock()
		for _, item := range items {
			s.found.enter(s.arbiter, item, token)
			defer s.arbiter.leave(item)
		}
		s.mu.Unlock()
		err := idle(ctx, s.Config.Hold)
		if err == nil && cutOff(ctx) { // on a busy machine the timer of ctx can fire late
			return context.DeadlineExceeded
		}
		return err
	})
	return locked, err
}

// getRefused tries a semaphore that is full. Any answer but a refusal is an error.
func (s *service) getRefused(ctx context.Context, items []int) (refused time.Time, err error) {
	held, err := s.peer.(peers.Semaphore).TryLock(ctx, s.itemName(items[0]))
	if errors.Is(err, redlock.ErrHeld) {
		return time.Now(), ctx.Err() // a late refusal has missed its deadline
	}
	if err == nil {
		err = errors.Join(errors.New("a full semaphore has granted a slot"), held.Release(ctx))
	}
	return time.Time{}, err
}
