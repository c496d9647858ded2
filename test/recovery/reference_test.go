package recovery_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"example.com/redlock"
)

// idealSemaphore has one queue in order of arrival, and shares no code with the library. A free slot costs a round
// trip, and passing a slot on leaves it idle for two, as it does with a lock.
type idealSemaphore struct {
	roundTrip time.Duration
	server    server

	mu    sync.Mutex // guards the fields below
	free  int
	queue []chan struct{}
}

var errFull = errors.New("no slot is free")

func newIdealSemaphore(m mix) *idealSemaphore {
	return &idealSemaphore{roundTrip: m.setup.roundTrip, server: server{perRequest: m.setup.perRequest}, free: m.kind.slots}
}

// do is a lockFunc.
func (s *idealSemaphore) do(ctx context.Context, _ *redlock.Locker, wait time.Duration, work func(context.Context) error) error {
	if err := s.acquire(ctx, wait); err != nil {
		return err
	}
	defer func() {
		s.send()
		s.release()
		s.reply()
	}()
	s.reply()
	return work(ctx)
}

// send lets a request reach the server, and reply lets the answer come back.
func (s *idealSemaphore) send()  { pass(s.roundTrip/2 + s.server.enqueue()) }
func (s *idealSemaphore) reply() { pass(s.roundTrip / 2) }

// acquire returns when the server grants a slot.
func (s *idealSemaphore) acquire(ctx context.Context, wait time.Duration) error {
	if wait > 0 {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, wait)
		defer cancel()
	}
	s.send()
	turn := s.takeOrJoin()
	if turn == nil {
		return nil
	}
	if wait != redlock.NoWait {
		select {
		case <-turn:
			s.reply() // wakes the waiter, which then asks for the slot
			s.send()
			return nil
		case <-ctx.Done():
		}
	}
	if !s.leave(turn) {
		s.release()
	}
	return errFull
}

// takeOrJoin takes a free slot and returns nil, or returns a channel that is closed when the caller's turn comes.
func (s *idealSemaphore) takeOrJoin() chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.free > 0 {
		s.free--
		return nil
	}
	turn := make(chan struct{})
	s.queue = append(s.queue, turn)
	return turn
}

// leave reports whether the caller was still in the queue.
func (s *idealSemaphore) leave(turn chan struct{}) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.Index(s.queue, turn)
	if i >= 0 {
		s.queue = slices.Delete(s.queue, i, i+1)
	}
	return i >= 0
}

func (s *idealSemaphore) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.queue) == 0 {
		s.free++
		return
	}
	close(s.queue[0])
	s.queue = s.queue[1:]
}

// inOrder is the reference for withSet. It acquires one lock after the other and never steps back.
// The names must be sorted.
func inOrder(names ...string) lockFunc {
	return func(ctx context.Context, lk *redlock.Locker, wait time.Duration, work func(context.Context) error) error {
		began := time.Now()
		var held []*redlock.Lease
		defer func() {
			var releases sync.WaitGroup
			for _, l := range held {
				releases.Go(func() { _ = l.Release(ctx) })
			}
			releases.Wait()
		}()
		for _, name := range names {
			var o redlock.AcquireOptions
			if wait > 0 {
				o.Wait = max(wait-time.Since(began), ms)
			}
			l, err := lk.Acquire(ctx, name, &o)
			if err != nil {
				return err
			}
			held = append(held, l)
		}
		return work(ctx)
	}
}
