package main

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/locktest"
)

func TestMain(m *testing.M) {
	testaid.ProtectBubbles()
	m.Run()
}

const workerTTL = 2 * time.Second

type workerFunc = func(context.Context, *redlock.Locker, job, workFunc) error

// system is a producer and a worker, each with its own Locker.
type system struct {
	*testing.T
	service          *locktest.Service
	producer, worker *redlock.Locker
	queued           []job
}

func newSystem(t *testing.T) *system {
	quiet := slog.New(slog.DiscardHandler)
	s := &system{T: t}
	s.producer, s.service = locktest.New(t, 1, &redlock.Options{Logger: quiet})
	s.worker = s.service.Open(t, &redlock.Options{Logger: quiet, TTL: workerTTL})
	return s
}

// offer reports whether the producer has queued the job.
func (s *system) offer() (queued bool) {
	if err := enqueue(s.Context(), s.producer, "job", func(_ context.Context, j job) error {
		s.queued, queued = append(s.queued, j), true
		return nil
	}); err != nil {
		s.Error(err)
	}
	return queued
}

func withEachWorker(t *testing.T, test func(s *system, run workerFunc, blocksFor time.Duration)) {
	t.Run("resume", func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(newSystem(t), resume, longestWait) }) })
	t.Run("takeOver", func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(newSystem(t), takeOver, workerTTL) }) })
}

func TestHowLongADeadWorkerBlocksTheJob(t *testing.T) {
	withEachWorker(t, func(s *system, run workerFunc, blocksFor time.Duration) {
		s.offer()
		if err := run(s.Context(), s.worker, s.queued[0], func(_ context.Context, l *redlock.Lease) error {
			_, err := l.Handle() // as after a crash, the lease is neither renewed nor released
			return err
		}); err != nil {
			s.Fatal(err)
		}
		died := time.Now()
		for !s.offer() {
			time.Sleep(100 * time.Millisecond)
		}
		if blocked := time.Since(died); (blocked - blocksFor).Abs() > 200*time.Millisecond {
			s.Errorf("the job was blocked for %v, want %v", blocked, blocksFor)
		}
	})
}

func TestAProducerCannotGetInWhileTheWorkerStarts(t *testing.T) {
	withEachWorker(t, func(s *system, run workerFunc, _ time.Duration) {
		s.service.Nodes[0].Delay(time.Millisecond)
		s.offer()
		first, began, offered := s.queued[0], make(chan struct{}), make(chan struct{})
		go func() {
			defer close(offered)
			for !s.offer() {
				select {
				case <-began:
					return
				default:
				}
			}
		}()
		if err := run(s.Context(), s.worker, first, func(context.Context, *redlock.Lease) error {
			close(began)
			<-offered
			return nil
		}); err != nil || len(s.queued) != 1 {
			s.Errorf("the job was queued %d times: %v", len(s.queued), err)
		}
	})
}

func TestAnExpiredJobYieldsToItsSuccessor(t *testing.T) {
	withEachWorker(t, func(s *system, run workerFunc, _ time.Duration) {
		s.offer()
		time.Sleep(longestWait + time.Second)
		s.offer()
		for i, want := range []error{redlock.ErrLost, nil} {
			if err := run(s.Context(), s.worker, s.queued[i], func(context.Context, *redlock.Lease) error { return nil }); !errors.Is(err, want) || errors.Is(err, context.Canceled) {
				s.Errorf("job %d: got %v, want %v", i, err, want)
			}
		}
	})
}

func TestOnlyResumeRefusesARepeatedMessage(t *testing.T) {
	s, runs := newSystem(t), 0
	s.offer()
	work := func(context.Context, *redlock.Lease) error { runs++; return nil }
	for i, c := range []struct {
		run  workerFunc
		want error
	}{{resume, nil}, {resume, redlock.ErrLost}, {takeOver, nil}} {
		if err := c.run(t.Context(), s.worker, s.queued[0], work); !errors.Is(err, c.want) {
			t.Errorf("delivery %d: got %v, want %v", i, err, c.want)
		}
	}
	if runs != 2 {
		t.Errorf("the job has run %d times", runs)
	}
}

func TestAJobThatWasNotPushedCanBeOfferedAgain(t *testing.T) {
	s, full := newSystem(t), errors.New("the queue is full")
	if err := enqueue(t.Context(), s.producer, "job", func(context.Context, job) error { return full }); !errors.Is(err, full) || !s.offer() {
		t.Errorf("the job stays blocked after %v", err)
	}
}
