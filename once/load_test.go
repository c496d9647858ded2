package once_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/locktest"
	"example.com/redlock/once"
)

func TestAllCallersReturnTogether(t *testing.T) {
	testaid.Long(t, "it simulates a hundred Lockers")
	withDoAndGet(t, func(t *testing.T, s *store) {
		s.uneven = rand.New(rand.NewPCG(1, 0))
		ps := s.openMany(100)
		var o *once.Options
		// requestsFor returns what the callers cost the store, if they arrive evenly within spread.
		requestsFor := func(lockers, callers int, spread time.Duration) int64 {
			j := job{takes: 500 * ms}
			var released time.Time
			before := s.requests.Load()
			wantSuccess(t, start(callers, func(i int) result {
				pass(spread * time.Duration(i) / time.Duration(callers))
				return ps[i%lockers].run(t.Context(), name, o, j.done, func(ctx context.Context, l *redlock.Lease) error {
					defer func() { released = time.Now() }()
					return j.work(ctx, l)
				})
			})(), 1, time.Second)
			late := time.Since(released)
			pass(soon)
			requests := s.requests.Load() - before
			t.Logf("%d Lockers, %d callers within %v: %d requests, %d looks, and the last caller returned %v after the release",
				lockers, callers, spread, requests, j.looks.Load(), late)
			// A Locker needs about nine requests, and a few more for each split vote, whose number is random.
			if late > 20*ms || requests > int64(20*lockers) {
				t.Errorf("%d requests, and the last caller was %v late, want at most %d and %v", requests, late, 20*lockers, 20*ms)
			}
			if s.gets && j.looks.Load() > int64(callers+lockers) {
				t.Error("Get has looked more than once for each caller and Locker")
			}
			return requests
		}
		requestsFor(100, 1000, 0)
		requestsFor(10, 1000, 400*ms)
		if few, many := requestsFor(100, 100, 400*ms), requestsFor(100, 1000, 400*ms); many > few*11/10 {
			t.Errorf("ten times as many callers cost %d requests instead of %d", many, few)
		}
		o = &once.Options{Wait: time.Second}
		requestsFor(100, 1000, 0)
	})
}

func TestCallersThatTimeOutBehindAWorkerCostLittleAndAreNoOverload(t *testing.T) {
	testaid.Long(t, "it simulates many callers")
	t.Run("deadline", func(t *testing.T) { timeOutBehindAWorker(t, time.Second, nil) })
	t.Run("Wait", func(t *testing.T) { timeOutBehindAWorker(t, 0, &once.Options{Wait: time.Second}) })
}

func timeOutBehindAWorker(t *testing.T, timeout time.Duration, o *once.Options) {
	withDoAndGet(t, func(t *testing.T, s *store) {
		var overloads atomic.Int64
		p := s.open(redlock.Options{Observer: func(e redlock.Event) {
			if e.Kind == redlock.EventOverloadBegan {
				overloads.Add(1)
			}
		}})
		// The first holder leaves no result, so that one caller joins the queue behind the second.
		first, second := s.hold(redlock.Exclusive), s.open(redlock.Options{})
		j := job{takes: time.Minute}
		slow := func(ctx context.Context) (bool, error) { // lets the other process join the queue first
			defer pass(10 * ms)
			return j.done(ctx)
		}
		worker := start(1, func(int) result { return j.call(t.Context(), second, nil) })
		time.AfterFunc(500*ms, func() { _ = first.Release(t.Context()) })
		pass(soon)
		before := s.requests.Load()
		for _, r := range start(2000, func(i int) result {
			pass(time.Duration(i) * 10 * ms)
			ctx := t.Context()
			if timeout > 0 {
				var cancel func()
				ctx, cancel = context.WithTimeout(ctx, timeout)
				defer cancel()
			}
			return p.run(ctx, name, o, slow, j.work)
		})() {
			if r.ran || !errors.Is(r.err, redlock.ErrHeld) {
				t.Fatalf("a call returned %v, want ErrHeld without running the work", r)
			}
		}
		if requests := s.requests.Load() - before; requests > 200 || overloads.Load() != 0 {
			t.Errorf("2,000 callers in 20 s have caused %d requests and %d overloads", requests, overloads.Load())
		}
		wantSuccess(t, worker(), 1, 2*time.Minute)
	})
}

// Each change of leader costs requests. If the next caller in order of arrival took over, it would be about to time out
// too, and the leader would change once for each caller instead of once for each timeout.
func TestAStreamOfCallersThatTimeOutCostsFewRequests(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		const callers, interval, timeout = 200, 20 * ms, time.Second
		const leaders, requestsPerLeader = int64(callers*interval/timeout) + 2, 20
		s.hold(redlock.Exclusive)
		p := s.open(redlock.Options{})
		for _, byDeadline := range []bool{true, false} {
			var j job
			before := s.requests.Load()
			for _, r := range start(callers, func(i int) result {
				pass(time.Duration(i) * interval)
				if !byDeadline {
					return j.call(t.Context(), p, &once.Options{Wait: timeout})
				}
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				defer cancel()
				return j.call(ctx, p, nil)
			})() {
				if !errors.Is(r.err, redlock.ErrHeld) {
					t.Fatalf("a call returned %v, want ErrHeld", r)
				}
			}
			if got, limit := s.requests.Load()-before, leaders*requestsPerLeader; got > limit {
				t.Errorf("%d callers (deadline: %v) caused %d requests, want at most %d", callers, byDeadline, got, limit)
			}
		}
	})
}

func TestCallersDoNotSpinBehindAReader(t *testing.T) {
	withDoAndGet(t, func(t *testing.T, s *store) {
		const lockers, callers, seconds = 5, 100, 60
		reader, ps := s.hold(redlock.Shared), s.openMany(lockers)
		var j job
		before := s.requests.Load()
		wait := start(callers, func(i int) result { return j.call(t.Context(), ps[i%lockers], nil) })
		pass(seconds * time.Second)
		if requests, looks := s.requests.Load()-before, j.looks.Load(); requests > 2*lockers*seconds || looks > callers+lockers {
			t.Errorf("%d requests, and %d calls of done", requests, looks)
		}
		must(t, reader.Release(t.Context()))
		wantSuccess(t, wait(), 1, seconds*time.Second+soon)
	})
}

func TestEachCallerWorksOnceIfDoneStaysFalse(t *testing.T) {
	testaid.Long(t, "it simulates many callers")
	onEachStore(t, func(t *testing.T, s *store) {
		const lockers, callers = 5, 200
		ps := s.openMany(lockers)
		for _, outcome := range []error{nil, errFailed} {
			var j job
			before := s.requests.Load()
			for _, r := range start(callers, func(i int) (r result) {
				r.ran, r.err = once.Do(t.Context(), ps[i%lockers].Locker, name, nil, j.done, func(context.Context, *redlock.Lease) error {
					j.runs.Add(1)
					return outcome
				})
				return r
			})() {
				if !r.ran || r.err != outcome {
					t.Fatalf("%v, want %v", r, outcome)
				}
			}
			if runs, requests, looks := j.runs.Load(), s.requests.Load()-before, j.looks.Load(); runs != callers || requests > 16*callers || looks > 4*callers {
				t.Errorf("%d runs, %d requests, and %d calls of done", runs, requests, looks)
			}
		}
	})
}

func TestNothingIsKeptForAName(t *testing.T) {
	testaid.Long(t, "it uses 100,000 names")
	if testaid.RaceDetector {
		t.Skip("it takes too long with the race detector, and make suite NAME=threads runs it")
	}
	t.Run("Do", func(t *testing.T) { keepsNothing(t, false) })
	t.Run("Get", func(t *testing.T) { keepsNothing(t, true) })
}

func keepsNothing(t *testing.T, gets bool) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := locktest.New(t, 1, nil)
		ps := []*process{{Locker: lk, gets: gets}, {Locker: lk, gets: gets}, {Locker: service.Open(t, nil), gets: gets}}
		// keptAfter has a worker, a caller behind it and a caller of another Locker ask for each name.
		keptAfter := func(prefix string, names int) (heap int64, keys int) {
			const atOnce = 100
			for batch := range names / atOnce {
				jobs := make([]job, atOnce)
				wantSuccess(t, start(3*atOnce, func(i int) result {
					j := &jobs[i/3]
					return ps[i%3].run(t.Context(), fmt.Sprint(prefix, batch, "/", i/3), nil, j.done, j.work)
				})(), atOnce, time.Second)
			}
			pass(time.Minute)
			var stats runtime.MemStats
			runtime.GC()
			runtime.GC() // empties the caches of sync.Pool
			runtime.ReadMemStats(&stats)
			return int64(stats.HeapAlloc), len(service.Nodes[0].Keys())
		}
		heapBefore, keysBefore := keptAfter("warm-up/", 10_000)
		heap, keys := keptAfter("page/", 100_000)
		t.Logf("the heap has grown by %d bytes, and the keys from %d to %d", heap-heapBefore, keysBefore, keys)
		// The client's reusable batches vary by half a megabyte, depending on which requests were sent together.
		// Keeping only the names would take more than two megabytes.
		if heap-heapBefore > 1_500_000 || keys > keysBefore {
			t.Error("something was kept")
		}
	})
}
