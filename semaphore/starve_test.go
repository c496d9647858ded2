package semaphore_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/memstore"
)

// Nearly every bid draws the slot of a long job.
func TestRequestsAreServedBesideWorkersAndLongJobs(t *testing.T) {
	onBothEnginesAt(t, nearby, func(t *testing.T, connect connectFunc) {
		s := newService(t, connect, 2, 30, 20*ms)
		for range s.n - 2 {
			_, err := s.semaphores[0].Acquire(t.Context(), nil)
			must(t, err)
		}
		defer s.loop(s.semaphores[0], 5)()
		s.semaphores = s.semaphores[1:]
		if got := s.serve(0.01, 500*ms, 4*time.Second); got.share < 0.85 {
			t.Errorf("got %v, want a share of at least 0.85", got)
		}
	})
}

// These workers pass through the entrance without pause, so its queue is never empty although no caller waits for long.
func TestRequestsAreServedBesideAShortStandingQueue(t *testing.T) {
	onBothEnginesAt(t, nearby, func(t *testing.T, connect connectFunc) {
		s := newService(t, connect, 1, 1, 20*ms)
		busy, _ := connect.open(t, redlock.Options{})
		ctx, stop := context.WithCancel(t.Context())
		var workers sync.WaitGroup
		defer workers.Wait()
		defer stop()
		for range 4 {
			workers.Go(func() {
				for ctx.Err() == nil {
					_ = busy.Do(ctx, "x#entrance", nil, func(_ context.Context, entrance *redlock.Lease) error {
						return busy.Do(ctx, "x#0", nil, func(context.Context, *redlock.Lease) error {
							return errors.Join(entrance.Release(ctx), memstore.Delay(ctx, s.work))
						})
					})
				}
			})
		}
		if got := s.serve(0.2, 500*ms, 8*time.Second); got.share < 0.5 {
			t.Errorf("got %v, want a share of at least 0.5", got)
		}
	})
}
