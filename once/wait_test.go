package once_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/once"
)

// limitedCalls makes 30 calls at once. Each has a deadline or a Wait of one, two or three times unit, and must then fail
// with want and with none of the other reasons.
func limitedCalls(t *testing.T, p *process, unit time.Duration, want error) {
	t.Helper()
	limitedCallsWith(t, p, unit, map[bool]error{true: want, false: want})
}

// limitedCallsWith is limitedCalls with one reason for the calls with a deadline (true), and one for the others.
func limitedCallsWith(t *testing.T, p *process, unit time.Duration, wants map[bool]error) {
	t.Helper()
	for _, byDeadline := range []bool{true, false} {
		var j job
		want := wants[byDeadline]
		limit := func(i int) time.Duration { return time.Duration(1+i%3) * unit }
		for i, r := range start(30, func(i int) result {
			if !byDeadline {
				return j.call(t.Context(), p, &once.Options{Wait: limit(i)})
			}
			ctx, cancel := context.WithTimeout(t.Context(), limit(i))
			defer cancel()
			return j.call(ctx, p, nil)
		})() {
			wrong := r.ran || errors.Is(r.err, context.DeadlineExceeded) != byDeadline || errors.Is(r.err, context.Canceled)
			for _, reason := range []error{redlock.ErrHeld, redlock.ErrNoQuorum, redlock.ErrQuarantined} {
				wrong = wrong || errors.Is(r.err, reason) != (reason == want)
			}
			// Like Acquire, a caller with a Wait finishes its request to a silent store.
			if late := r.took - limit(i); wrong || late < 0 || late > soon && (byDeadline || want != redlock.ErrNoQuorum) || late > 3*time.Second {
				t.Fatalf("a caller with a limit of %v (deadline: %v) got %v, want %v", limit(i), byDeadline, r, want)
			}
		}
	}
}

func TestEachCallerKeepsItsLimitBehindAWorker(t *testing.T) {
	withDoAndGet(t, func(t *testing.T, s *store) {
		ps := s.openMany(2)
		j := job{takes: time.Minute}
		worker := start(1, func(int) result { return j.call(t.Context(), ps[0], &once.Options{Wait: ms}) })
		pass(soon)
		for _, p := range ps {
			wants := map[bool]error{true: redlock.ErrHeld, false: redlock.ErrHeld}
			if p == ps[0] && s.gets { // its own process is loading, so it has no rival
				wants[true] = nil
			}
			limitedCallsWith(t, p, 100*ms, wants)
			if r := j.call(t.Context(), p, &once.Options{Wait: redlock.NoWait}); r.ran || !errors.Is(r.err, redlock.ErrHeld) || r.took > soon {
				t.Errorf("NoWait: %v", r)
			}
		}
		wantSuccess(t, worker(), 1, time.Minute+soon)
	})
}

func TestEachCallerKeepsItsLimitBehindAReader(t *testing.T) {
	withDoAndGet(t, func(t *testing.T, s *store) {
		s.hold(redlock.Shared)
		limitedCalls(t, s.open(redlock.Options{}), 100*ms, redlock.ErrHeld)
	})
}

// The deadlines fall into every step of a call, including the clean-up after its try.
func TestAnErrorMatchesTheContextWheneverThatEnds(t *testing.T) {
	withDoAndGet(t, func(t *testing.T, s *store) {
		s.hold(redlock.Shared)
		p := s.open(redlock.Options{})
		refusedAfter := new(job).call(t.Context(), p, &once.Options{Wait: redlock.NoWait}).took
		for timeout := time.Duration(0); timeout < 15*roundTrip; timeout += roundTrip / 7 {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			r, refused := new(job).call(ctx, p, nil), timeout > refusedAfter
			if r.ran || !errors.Is(r.err, context.DeadlineExceeded) || refused && !errors.Is(r.err, redlock.ErrHeld) {
				t.Errorf("timeout %v: %v", timeout, r)
			}
			cancel()
			pass(soon)
		}
	})
}

func TestEachCallerKeepsItsLimitInAnOutage(t *testing.T) {
	withDoAndGet(t, func(t *testing.T, s *store) {
		p := s.open(redlock.Options{})
		p.cut.Store(true)
		if _, err := p.TryAcquire(t.Context(), "reveals the outage", nil); !errors.Is(err, redlock.ErrNoQuorum) {
			t.Fatal(err)
		}
		limitedCalls(t, p, 100*ms, redlock.ErrNoQuorum)
	})
}

func TestEachCallerKeepsItsLimitInAQuarantine(t *testing.T) {
	withDoAndGet(t, func(t *testing.T, s *store) {
		if len(s.nodes) == 0 || s.bestEffort {
			return // only the checked mode has a quarantine
		}
		p := s.open(redlock.Options{})
		for _, node := range s.nodes {
			node.Restart(false)
		}
		limitedCalls(t, p, time.Second, redlock.ErrQuarantined)
		var j job
		wantSuccess(t, start(30, func(int) result { return j.call(t.Context(), p, nil) })(), 1, 45*time.Second)
	})
}

// On three nodes the tries split the votes, so that the winner needs several attempts.
func TestOneOfManyCallersWithAShortWaitGetsAFreeLock(t *testing.T) {
	withDoAndGet(t, func(t *testing.T, s *store) {
		s.uneven = rand.New(rand.NewPCG(1, 0))
		ps, j := s.openMany(30), job{takes: time.Second}
		start(len(ps), func(i int) result { return j.call(t.Context(), ps[i], &once.Options{Wait: ms}) })()
		if runs := j.runs.Load(); runs != 1 {
			t.Errorf("the work has run %d times", runs)
		}
	})
}

// The wait ends before the store's first answer, so the callers cannot know yet why they are waiting.
func TestAShortWaitDoesNotTakeAnOutageForAHolder(t *testing.T) {
	withDoAndGet(t, func(t *testing.T, s *store) {
		p := s.open(redlock.Options{})
		p.cut.Store(true)
		var j job
		for _, r := range start(10, func(int) result { return j.call(t.Context(), p, &once.Options{Wait: ms}) })() {
			if !errors.Is(r.err, redlock.ErrNoQuorum) || errors.Is(r.err, redlock.ErrHeld) {
				t.Fatalf("a call returned %v, want ErrNoQuorum without ErrHeld", r)
			}
		}
	})
}

func TestCallersWithoutALimitLearnOfAnOutageTogether(t *testing.T) {
	withDoAndGet(t, func(t *testing.T, s *store) {
		for _, failFast := range []bool{false, true} {
			p := s.open(redlock.Options{FailFast: failFast})
			p.cut.Store(true)
			var j job
			callers := func() []result { return start(100, func(int) result { return j.call(t.Context(), p, nil) })() }
			_, err := p.Acquire(t.Context(), name, nil)
			began := time.Now()
			_, _ = p.Acquire(t.Context(), name, nil)
			usual := time.Since(began)
			for _, r := range callers() {
				if !errors.Is(r.err, redlock.ErrNoQuorum) || r.took > usual+3*time.Second {
					t.Fatalf("FailFast %v: %v, where Acquire returns %v after %v", failFast, r, err, usual)
				}
			}
			p.cut.Store(false)
			pass(10 * time.Second)
			wantSuccess(t, callers(), 1, time.Second)
		}
	})
}

func TestALateCallerOutlastsTheOutageThatEndsTheOthers(t *testing.T) {
	withDoAndGet(t, func(t *testing.T, s *store) {
		p := s.open(redlock.Options{})
		p.cut.Store(true)
		var j job
		early := start(2, func(i int) result {
			pass(time.Duration(i) * soon)
			return j.call(t.Context(), p, nil)
		})
		pass(9 * time.Second) // ConnectWait is 10 s
		late := start(1, func(int) result { return j.call(t.Context(), p, nil) })
		if r := early()[1]; !errors.Is(r.err, redlock.ErrNoQuorum) || redlock.MayBeHeld(r.err) {
			t.Errorf("a follower got %v, and MayBeHeld is %v", r, redlock.MayBeHeld(r.err))
		}
		p.cut.Store(false)
		wantSuccess(t, late(), 1, 10*time.Second)
	})
}

func TestFollowersLearnWhenTheObstacleChanges(t *testing.T) {
	withDoAndGet(t, func(t *testing.T, s *store) {
		if len(s.nodes) == 0 || s.bestEffort {
			return // only the checked mode has a quarantine
		}
		holder := s.hold(redlock.Exclusive)
		p := s.open(redlock.Options{})
		leader := start(1, func(int) result { return new(job).call(t.Context(), p, nil) })
		pass(soon)
		for _, node := range s.nodes {
			node.Restart(false)
		}
		pass(5 * time.Second)
		must(t, holder.Release(t.Context()))
		pass(5 * time.Second)
		limitedCalls(t, p, 100*ms, redlock.ErrQuarantined)
		wantSuccess(t, leader(), 1, time.Minute)
	})
}

func TestALostPlaceInTheQueueFailsAtMostOneCaller(t *testing.T) {
	withDoAndGet(t, func(t *testing.T, s *store) {
		if len(s.nodes) > 0 {
			return // on Redis a waiter joins the queue again
		}
		s.hold(redlock.Exclusive)
		p := s.open(redlock.Options{})
		var j job
		wait := start(5, func(i int) result {
			pass(time.Duration(i) * ms)
			return j.call(t.Context(), p, nil)
		})
		pass(time.Second)
		s.service.EndSessions(name)
		results := wait()
		if !s.gets { // no caller of Get is the leader
			if !errors.Is(results[0].err, redlock.ErrLost) {
				t.Errorf("the leader got %v", results[0])
			}
			results = results[1:]
		}
		wantSuccess(t, results, 1, 10*time.Second)
	})
}

// The first leader gives up before the store has answered, and its successor's done is slow from then on.
func TestASlowDoneDoesNotKeepOthersPastTheirWait(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		p := s.open(redlock.Options{})
		var j job
		ctx, cancel := context.WithTimeout(t.Context(), ms+roundTrip/4)
		defer cancel()
		go j.call(ctx, p, nil)
		pass(ms + roundTrip/8)
		var takes time.Duration
		slow := start(1, func(int) (r result) {
			r.ran, r.err = once.Do(t.Context(), p.Locker, name, nil, func(context.Context) (bool, error) {
				pass(takes)
				takes = time.Minute
				return false, nil
			}, j.work)
			return r
		})
		pass(soon)
		limitedCalls(t, p, 100*ms, redlock.ErrHeld)
		wantSuccess(t, slow(), 1, 3*time.Minute)
	})
}

func TestACallerLooksOnceMoreBeforeItGivesUp(t *testing.T) {
	withDoAndGet(t, func(t *testing.T, s *store) {
		s.hold(redlock.Exclusive)
		for _, o := range []*once.Options{{Wait: time.Second}, nil} {
			p := s.open(redlock.Options{})
			var j job
			wait := start(10, func(int) result { return j.call(t.Context(), p, o) })
			pass(soon)
			j.exists.Store(true)
			p.cut.Store(o == nil)
			wantSuccess(t, wait(), 0, 20*time.Second)
		}
	})
}

// Every caller has enough time on arrival, but not after it has waited for another worker.
func TestOneFailureDoesNotLeaveTheWorkToCallersWithoutTime(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		const takes, timeout = 400 * ms, 500 * ms
		ps, j := s.openMany(10), job{takes: takes}
		results := start(500, func(i int) (r result) {
			pass(time.Duration(i) * 5 * ms)
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			r.ran, r.err = once.Do(ctx, ps[i%len(ps)].Locker, name, nil, j.done, func(ctx context.Context, l *redlock.Lease) error {
				if i == 0 {
					pass(takes)
					return errFailed
				}
				return j.work(ctx, l)
			})
			return r
		})()
		wantSuccess(t, results[(2*takes+soon)/(5*ms):], 0, timeout)
		if runs := j.runs.Load(); runs != 1 {
			t.Errorf("the work has begun %d times after the failure", runs)
		}
	})
}

// keepCalling starts a call every 20 ms, until stop is called.
func keepCalling(t *testing.T, call func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var calls sync.WaitGroup
	calls.Go(func() {
		for ; ctx.Err() == nil; pass(20 * ms) {
			calls.Go(func() { call(ctx) })
		}
	})
	return func() { cancel(); calls.Wait() }
}

// Other clients keep the lock busy, so a caller gets it only if it keeps its place in the queue.
func TestCallersWithAShortWaitDoNotStarveAPatientCaller(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		p := s.open(redlock.Options{})
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		for _, rival := range s.openMany(3) {
			go func() {
				for ctx.Err() == nil {
					_ = rival.Do(ctx, name, nil, (&job{takes: 200 * ms}).work)
				}
			}()
		}
		pass(soon)
		var j job
		defer keepCalling(t, func(ctx context.Context) { j.call(ctx, p, &once.Options{Wait: 100 * ms}) })()
		pass(soon)
		if r := j.call(ctx, p, nil); r.err != nil || r.took > 2*time.Second {
			t.Errorf("the patient call returned %v, want nil within 2 s", r)
		}
	})
}

// Each leader is cancelled before its request has timed out.
func TestCallersThatHangUpDoNotHideAnOutage(t *testing.T) {
	withDoAndGet(t, func(t *testing.T, s *store) {
		p := s.open(redlock.Options{})
		p.cut.Store(true)
		var j job
		defer keepCalling(t, func(ctx context.Context) {
			ctx, cancel := context.WithCancel(ctx)
			time.AfterFunc(300*ms, cancel)
			j.call(ctx, p, nil)
		})()
		pass(soon)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if r := j.call(ctx, p, &once.Options{Wait: 200 * ms}); !errors.Is(r.err, redlock.ErrNoQuorum) || errors.Is(r.err, context.Canceled) || r.took > 5*time.Second {
			t.Errorf("the call returned %v, want ErrNoQuorum without context.Canceled within 5 s", r)
		}
	})
}

func TestACallerThatHasGivenUpHoldsUpNoOther(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		holder, p := s.hold(redlock.Exclusive), s.open(redlock.Options{})
		var j job
		slow := start(1, func(int) (r result) {
			r.ran, r.err = once.Do(t.Context(), p.Locker, name, &once.Options{Wait: soon}, func(context.Context) (bool, error) {
				pass(time.Second)
				return false, nil
			}, j.work)
			return r
		})
		defer slow()
		pass(time.Second + 2*soon) // its last call of done is running
		must(t, holder.Release(t.Context()))
		wantSuccess(t, []result{j.call(t.Context(), p, &once.Options{Wait: ms})}, 1, soon)
	})
}

func TestTheCallerWithTheMostTimeLeftTakesOver(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		p := s.open(redlock.Options{})
		j := job{takes: time.Second}
		results := start(5, func(i int) result {
			pass(time.Duration(i) * soon)
			ctx, cancel := context.WithTimeout(t.Context(), []time.Duration{500 * ms, 600 * ms, 2 * time.Second, 3 * time.Second, 700 * ms}[i])
			defer cancel()
			return j.call(ctx, p, &once.Options{Wait: []time.Duration{0, 0, 0, 600 * ms, 0}[i]}) // Wait does not limit the work
		})()
		wantSuccess(t, results[2:3], 0, 2*time.Second)
		wantSuccess(t, results[3:4], 1, 2*time.Second)
		if runs := j.runs.Load(); runs != 2 {
			t.Errorf("the work has begun %d times", runs)
		}
	})
}
