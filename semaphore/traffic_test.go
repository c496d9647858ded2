package semaphore_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.com/redlock/internal/testutil/memstore"
	"example.com/redlock/semaphore"
)

const (
	ms = time.Millisecond
	// nearby is the round trip to a service's store.
	nearby = 2 * ms
)

// service is a set of Lockers whose callers work under one semaphore, on a store that is nearby.
type service struct {
	t          *testing.T
	n          int
	work       time.Duration
	semaphores []*semaphore.Semaphore
	cost       costs
	holders    atomic.Int64
}

func newService(t *testing.T, connect connectFunc, lockers, n int, work time.Duration) *service {
	s := &service{t: t, n: n, work: work}
	for range lockers {
		s.semaphores = append(s.semaphores, mustNew(t, s.cost.open(t, connect), n))
	}
	return s
}

// capacity is how many calls the slots can finish in a second.
func (s *service) capacity() float64 { return float64(s.n) / (s.work + 2*nearby).Seconds() }

// call works under a slot, and returns how long it has waited.
func (s *service) call(ctx context.Context, sem *semaphore.Semaphore) (waited time.Duration, err error) {
	began := time.Now()
	err = sem.Do(ctx, nil, func(ctx context.Context, _ *semaphore.Slot) error {
		waited = time.Since(began)
		defer s.holders.Add(-1)
		if holders := s.holders.Add(1); holders > int64(s.n) {
			s.t.Errorf("%d callers hold %d slots", holders, s.n)
		}
		return memstore.Delay(ctx, s.work)
	})
	return waited, err
}

// block takes all slots, and releases them after d.
func (s *service) block(d time.Duration) {
	for _, slot := range fill(s.t, s.semaphores[0], s.n) {
		time.AfterFunc(d, func() { _ = slot.Release(s.t.Context()) })
	}
}

// outcome describes the requests that were counted.
type outcome struct {
	// share is what has finished, as a share of the arrivals.
	share      float64
	medianWait time.Duration
	// storeCalls is the number of lock calls and peeks for each request.
	storeCalls float64
}

func (o outcome) String() string {
	return fmt.Sprintf("share %.2f, median wait %v, %.1f calls of the store each", o.share, o.medianWait.Round(ms), o.storeCalls)
}

// serve sends requests to random Lockers at random times, at the share load of the capacity. It counts those in
// the second half of the time.
func (s *service) serve(load float64, timeout, lasts time.Duration) outcome {
	var (
		requests     sync.WaitGroup
		mu           sync.Mutex
		waits        []time.Duration
		all, counted float64
	)
	random := rand.New(rand.NewPCG(1, 2))
	for began := time.Now(); time.Since(began) < lasts; all++ {
		sem, counts := s.semaphores[random.IntN(len(s.semaphores))], time.Since(began) > lasts/2
		if counts {
			counted++
		}
		requests.Go(func() {
			ctx, cancel := context.WithTimeout(s.t.Context(), timeout)
			defer cancel()
			if waited, err := s.call(ctx, sem); err == nil && counts {
				mu.Lock()
				defer mu.Unlock()
				waits = append(waits, waited)
			}
		})
		<-time.After(time.Duration(random.ExpFloat64() / (load * s.capacity()) * float64(time.Second)))
	}
	requests.Wait()
	if len(waits) == 0 {
		s.t.Fatal("no request has finished")
	}
	slices.Sort(waits)
	return outcome{float64(len(waits)) / counted, waits[len(waits)/2], float64(s.cost.locks.Load()+s.cost.inspections.Load()) / all}
}

// fanOut starts rounds callers for each slot at once, and returns the share of the capacity that they reach.
func (s *service) fanOut(rounds int) float64 {
	var callers sync.WaitGroup
	began := time.Now()
	for i := range rounds * s.n {
		callers.Go(func() {
			if _, err := s.call(s.t.Context(), s.semaphores[i%len(s.semaphores)]); err != nil {
				s.t.Error(err)
			}
		})
	}
	callers.Wait()
	return float64(rounds*s.n) / time.Since(began).Seconds() / s.capacity()
}

// loop starts workers that call sem until stop, which returns how many calls they have finished.
func (s *service) loop(sem *semaphore.Semaphore, workers int) (stop func() int64) {
	var running sync.WaitGroup
	var finished atomic.Int64
	ctx, cancel := context.WithCancel(s.t.Context())
	for range workers {
		running.Go(func() {
			for ctx.Err() == nil {
				if _, err := s.call(ctx, sem); err == nil {
					finished.Add(1)
				}
			}
		})
	}
	return func() int64 {
		cancel()
		running.Wait()
		return finished.Load()
	}
}
