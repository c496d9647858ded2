package once_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/once"
)

var errFailed = errors.New("failed")

func TestAnExistingResultNeedsNoStore(t *testing.T) {
	withDoAndGet(t, func(t *testing.T, s *store) {
		p := s.open(redlock.Options{})
		p.cut.Store(true)
		var j job
		j.exists.Store(true)
		before := s.requests.Load()
		wantSuccess(t, []result{j.call(t.Context(), p, nil)}, 0, ms)
		if sent := s.requests.Load() - before; sent != 0 {
			t.Errorf("%d requests were sent", sent)
		}
	})
}

func TestBadInputIsRefused(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		p := s.open(redlock.Options{})
		var j job
		_, noDone := once.Do(t.Context(), p.Locker, name, nil, nil, j.work)
		_, noWork := once.Do(t.Context(), p.Locker, name, nil, j.done, nil)
		errs := []error{noDone, noWork, j.call(t.Context(), p, &once.Options{Wait: -time.Second}).err}
		if j.looks.Load() != 0 {
			t.Error("done was called")
		}
		// The callers must not get a result from a worker whose options are good.
		worker := job{takes: time.Second}
		wait := start(1, func(int) result { return worker.call(t.Context(), p, nil) })
		defer wait()
		pass(soon)
		before := s.requests.Load()
		for _, o := range []once.Options{{TTL: -1}, {TTL: 25 * time.Hour}, {TTL: -1, Wait: redlock.NoWait}} {
			errs = append(errs, worker.call(t.Context(), p, &o).err)
		}
		_, noName := once.Do(t.Context(), p.Locker, "", nil, j.done, j.work)
		for i, err := range append(errs, noName) {
			if !errors.Is(err, redlock.ErrBadOption) {
				t.Errorf("case %d: got %v, want ErrBadOption", i, err)
			}
		}
		if sent := s.requests.Load() - before; sent != 0 {
			t.Errorf("%d requests were sent", sent)
		}
	})
}

func TestAPlainHolderExcludesTheWork(t *testing.T) {
	withDoAndGet(t, func(t *testing.T, s *store) {
		holder, p := s.hold(redlock.Exclusive), s.open(redlock.Options{})
		j := job{takes: time.Second}
		wait := start(10, func(int) result { return j.call(t.Context(), p, nil) })
		pass(time.Second)
		if j.runs.Load() != 0 {
			t.Error("the work has run beside the holder")
		}
		must(t, holder.Release(t.Context()))
		pass(soon)
		if _, err := s.open(redlock.Options{}).TryAcquire(t.Context(), name, &redlock.AcquireOptions{Mode: redlock.Shared}); !errors.Is(err, redlock.ErrHeld) {
			t.Errorf("a reader beside the work: got %v, want ErrHeld", err)
		}
		wantSuccess(t, wait(), 1, 2*time.Second+soon)
	})
}

func TestWorkDoesNotRunIfTheResultAppearsOrTheLeaseEndsUnderTheLock(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		p := s.open(redlock.Options{})
		for _, o := range []*once.Options{nil, {Wait: redlock.NoWait}} {
			for _, c := range []struct{ lost, found bool }{{false, true}, {true, true}, {true, false}} {
				var j job
				ran, err := once.Do(t.Context(), p.Locker, name, o, func(ctx context.Context) (bool, error) {
					if !p.Holds(ctx, name) {
						return false, nil
					}
					if c.lost {
						must(t, p.Break(t.Context(), name, &redlock.BreakOptions{Now: true}))
						<-ctx.Done()
					}
					return c.found, nil
				}, j.work)
				if ran || j.runs.Load() != 0 || (err == nil) != c.found || !c.found && !errors.Is(err, redlock.ErrLost) {
					t.Errorf("%+v: ran %v, %v", c, ran, err)
				}
			}
		}
	})
}

func TestWorkDoesNotBeginForACallerThatWasCancelledUnderTheLock(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		p := s.open(redlock.Options{})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		ran, err := once.Do(ctx, p.Locker, name, nil, func(ctx context.Context) (bool, error) {
			if p.Holds(ctx, name) {
				cancel()
			}
			return false, nil
		}, new(job).work)
		if ran || !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, %v", ran, err)
		}
	})
}

// One caller's result may not satisfy another, for example a token that the second caller already knows to be stale.
func TestEachCallerNeedsItsOwnResult(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		p := s.open(redlock.Options{})
		older, newer := job{takes: time.Second}, job{takes: time.Second}
		first := start(2, func(int) result { return older.call(t.Context(), p, nil) })
		pass(soon)
		wantSuccess(t, start(5, func(int) result { return newer.call(t.Context(), p, nil) })(), 1, 2*time.Second)
		wantSuccess(t, first(), 1, time.Second+soon)
	})
}

func TestACallerThatLosesItsSharedLeaseContinues(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		holder, p := s.hold(redlock.Exclusive), s.open(redlock.Options{})
		time.AfterFunc(soon, func() { _ = holder.Release(t.Context()) })
		var j job
		ran, err := once.Do(t.Context(), p.Locker, name, nil, func(ctx context.Context) (bool, error) {
			if j.looks.Add(1) == 2 {
				must(t, p.Break(t.Context(), name, &redlock.BreakOptions{Now: true}))
				<-ctx.Done()
			}
			return false, ctx.Err()
		}, j.work)
		if !ran || err != nil {
			t.Errorf("got %v, %v", ran, err)
		}
	})
}

func TestAnotherCallerTakesOverFromAWorkerThatFails(t *testing.T) {
	for way, fail := range map[string]func(context.Context, context.CancelFunc) error{
		"error":  func(context.Context, context.CancelFunc) error { return errFailed },
		"panic":  func(context.Context, context.CancelFunc) error { panic(errFailed) },
		"Goexit": func(context.Context, context.CancelFunc) error { runtime.Goexit(); return nil },
		"cancel": func(ctx context.Context, cancel context.CancelFunc) error {
			cancel()
			<-ctx.Done()
			return errFailed
		},
	} {
		t.Run(way, func(t *testing.T) {
			onEachStore(t, func(t *testing.T, s *store) {
				ps := s.openMany(2)
				for _, successor := range ps {
					j := job{takes: time.Second}
					ctx, cancel := context.WithCancel(t.Context())
					defer cancel()
					go func() {
						defer func() {
							if r := recover(); (r == errFailed) != (way == "panic") {
								t.Errorf("the worker's panic is %v", r)
							}
						}()
						ran, err := once.Do(ctx, ps[0].Locker, name, nil, j.done, func(ctx context.Context, _ *redlock.Lease) error {
							pass(time.Second)
							return fail(ctx, cancel)
						})
						if !ran || err != errFailed {
							t.Errorf("the worker got %v, %v", ran, err)
						}
					}()
					pass(soon)
					wantSuccess(t, start(10, func(int) result { return j.call(t.Context(), successor, nil) })(), 1, 2*time.Second)
				}
			})
		})
	}
}

// The failing caller calls done on arrival, as the successor of another caller, with a shared lease, and with the exclusive one.
func TestAFailureOfDoneIsTheCallersOwn(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		p := s.open(redlock.Options{})
		for failAt := 1; failAt <= 4; failAt++ {
			for _, panics := range []bool{false, true} {
				holder := s.hold(redlock.Exclusive)
				time.AfterFunc(time.Second, func() { _ = holder.Release(t.Context()) })
				var j job
				go j.call(t.Context(), p, &once.Options{Wait: 3 * soon})
				pass(soon)
				failing := start(1, func(int) (r result) {
					defer func() {
						if panics {
							r.err, _ = recover().(error)
						}
					}()
					looks := 0
					r.ran, r.err = once.Do(t.Context(), p.Locker, name, nil, func(context.Context) (bool, error) {
						if looks++; looks < failAt {
							return false, nil
						} else if panics {
							panic(errFailed)
						}
						return true, errFailed
					}, j.work)
					return r
				})
				pass(soon)
				wantSuccess(t, start(10, func(int) result { return j.call(t.Context(), p, nil) })(), 1, time.Second)
				if r := failing()[0]; r.ran || r.err != errFailed {
					t.Errorf("call %d of done has failed, and its caller got %v", failAt, r)
				}
			}
		}
	})
}

func TestTheTTLLimitsTheWaitForADeadWorker(t *testing.T) {
	withDoAndGet(t, func(t *testing.T, s *store) {
		for _, wait := range []time.Duration{0, redlock.NoWait} {
			ps := s.openMany(4)
			dying := start(1, func(int) result {
				return (&job{takes: time.Hour}).call(t.Context(), ps[0], &once.Options{Wait: wait, TTL: 3 * time.Second})
			})
			pass(soon)
			ps[0].cut.Store(true)
			var j job
			wantSuccess(t, start(30, func(i int) result { return j.call(t.Context(), ps[1+i%3], nil) })(), 1, 3*time.Second+soon)
			if r := dying()[0]; !r.ran || !errors.Is(r.err, redlock.ErrLost) {
				t.Errorf("the worker got %v", r)
			}
		}
	})
}

func TestWorkThatContinuesWithoutItsLeaseHoldsUpNoCaller(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		p := s.open(redlock.Options{})
		var j job
		stuck := start(1, func(int) (r result) {
			r.ran, r.err = once.Do(t.Context(), p.Locker, name, nil, j.done, func(ctx context.Context, l *redlock.Lease) error {
				pass(time.Second)
				defer pass(time.Minute)
				return l.Release(ctx)
			})
			return r
		})
		pass(soon)
		wantSuccess(t, start(10, func(int) result { return j.call(t.Context(), p, nil) })(), 1, time.Second)
		wantSuccess(t, stuck(), 1, 0)
	})
}

func TestCloseEndsAllCalls(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		ps := s.openMany(2)
		j := job{takes: time.Hour}
		wait := start(20, func(i int) result {
			pass(time.Duration(i) * soon)
			return j.call(t.Context(), ps[i%2], nil)
		})
		pass(30 * soon)
		must(t, ps[1].Close(t.Context()))
		must(t, ps[0].Close(t.Context()))
		for i, r := range wait()[1:] {
			if r.ran || !errors.Is(r.err, redlock.ErrClosed) || r.took > 31*soon {
				t.Errorf("caller %d got %v", i+1, r)
			}
		}
	})
}

func TestANestedCallIsRefused(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		p := s.open(redlock.Options{})
		var j job
		nested := func(ctx context.Context, _ *redlock.Lease) error { return j.call(ctx, p, nil).err }
		_, inWork := once.Do(t.Context(), p.Locker, name, nil, j.done, nested)
		inPlainDo := p.Do(t.Context(), name, &redlock.AcquireOptions{Mode: redlock.Shared}, nested)

		// A successor calls done without a lease, while the other callers wait for it.
		holder := s.hold(redlock.Exclusive)
		go j.call(t.Context(), p, &once.Options{Wait: 2 * soon})
		pass(soon)
		looks := 0
		_, inDone := once.Do(t.Context(), p.Locker, name, nil, func(ctx context.Context) (bool, error) {
			if looks++; looks == 1 {
				return false, nil
			}
			return false, nested(ctx, nil)
		}, j.work)
		for i, err := range []error{inWork, inPlainDo, inDone} {
			if !errors.Is(err, redlock.ErrNested) {
				t.Errorf("case %d: got %v, want ErrNested", i, err)
			}
		}

		must(t, holder.Release(t.Context()))
		var outer job
		if ran, err := once.Do(t.Context(), p.Locker, "another name", nil, outer.done, nested); !ran || err != nil || !j.exists.Load() {
			t.Errorf("a nested call for another name: %v, %v", ran, err)
		}
	})
}

func TestWhatTheObserverAndTheLoggerSee(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		var mu sync.Mutex
		var events []redlock.EventKind
		var log testaid.Buffer
		p := s.open(redlock.Options{Logger: slog.New(slog.NewTextHandler(&log, nil)), Observer: func(e redlock.Event) {
			mu.Lock()
			defer mu.Unlock()
			if e.Name == name && e.Kind != redlock.EventFollowed {
				events = append(events, e.Kind)
			}
		}})
		want := func(what string, waits int) {
			t.Helper()
			mu.Lock()
			defer mu.Unlock()
			if !slices.Equal(events, slices.Repeat([]redlock.EventKind{redlock.EventAcquiring, redlock.EventAcquired, redlock.EventReleased}, waits)) {
				t.Errorf("%s: got the events %q, want acquiring, acquired and released %d times", what, events, waits)
			}
			events = nil
		}
		callers := func(j *job) func() []result {
			return start(10, func(int) result { return j.call(t.Context(), p, nil) })
		}
		callers(&job{takes: soon})()
		want("a free lock", 1)

		for waits, found := range map[int]bool{1: true, 2: false} {
			holder, j := s.hold(redlock.Exclusive), new(job)
			wait := callers(j)
			pass(6 * time.Second)
			j.exists.Store(found)
			must(t, holder.Release(t.Context()))
			wait()
			want("behind a holder", waits)
		}
		if !strings.Contains(log.String(), "still waiting for a lock") {
			t.Errorf("the long wait is not in the log:\n%s", &log)
		}
	})
}

type callerKey struct{}

// Each caller has a later deadline than the one before, so the first acquires the lease and passes it to the last.
func TestALeaseHasTheValuesOfTheCallerThatWorks(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		const callers = 5
		events := make(chan any, 100)
		p := s.open(redlock.Options{Observer: func(e redlock.Event) {
			if e.Name == name && (e.Kind == redlock.EventAcquired || e.Kind == redlock.EventReleased) {
				events <- e.Context.Value(callerKey{})
			}
		}})
		var j job
		wantSuccess(t, start(callers, func(i int) (r result) {
			must(t, p.Do(t.Context(), fmt.Sprint("own/", i), nil, func(ctx context.Context, _ *redlock.Lease) error {
				pass(time.Duration(i) * roundTrip / 20)
				ctx, cancel := context.WithTimeout(context.WithValue(ctx, callerKey{}, i), time.Second)
				defer cancel()
				r = p.run(ctx, name, nil, j.done, func(ctx context.Context, l *redlock.Lease) error {
					if got := l.Context().Value(callerKey{}); i != callers-1 || got != i {
						t.Errorf("caller %d works, and its lease has the values of %v", i, got)
					}
					for other := range callers {
						if holds := p.Holds(l.Context(), fmt.Sprint("own/", other)); holds != (other == i) {
							t.Errorf("the lease of caller %d belongs to the lock of caller %d: %v", i, other, holds)
						}
					}
					return j.work(ctx, l)
				})
				return nil
			}))
			return r
		})(), 1, soon)
		for range 2 {
			if got := <-events; got != callers-1 {
				t.Errorf("the Observer has got the values of %v", got)
			}
		}
	})
}

func TestTheLeaderWorksIfTheChosenCallerLeavesWhileTheObserverRuns(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		chosenCtx, hangUp := context.WithCancel(t.Context())
		defer hangUp()
		p := s.open(redlock.Options{Observer: func(e redlock.Event) {
			if e.Name == name && e.Kind == redlock.EventAcquired {
				hangUp()
				pass(soon)
			}
		}})
		var j job
		chosen := start(1, func(int) result { pass(roundTrip / 4); return j.call(chosenCtx, p, nil) })
		ctx, cancel := context.WithTimeout(context.WithValue(t.Context(), callerKey{}, "leader"), time.Second)
		defer cancel()
		wantSuccess(t, []result{p.run(ctx, name, nil, j.done, func(ctx context.Context, l *redlock.Lease) error {
			if got := l.Context().Value(callerKey{}); got != "leader" {
				t.Errorf("the lease has the values of %v", got)
			}
			return j.work(ctx, l)
		})}, 1, 2*soon)
		if r := chosen()[0]; !errors.Is(r.err, context.Canceled) {
			t.Errorf("the caller that left got %v", r)
		}
	})
}
