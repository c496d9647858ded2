package once_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/memstore"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/once"
)

// missing is a look that never finds anything, so a caller can only get its value from a load.
func missing[T any](context.Context) (none T, found bool, err error) { return none, false, nil }

// counter returns a load that takes d, and whose value is the number of its calls so far.
func counter(d time.Duration) func(context.Context, *redlock.Lease) (int64, error) {
	var calls atomic.Int64
	return func(ctx context.Context, _ *redlock.Lease) (int64, error) {
		return calls.Add(1), memstore.Delay(ctx, d)
	}
}

func wantFree(t *testing.T, s *store) {
	t.Helper()
	l, err := s.open(redlock.Options{}).TryAcquire(t.Context(), name, nil)
	must(t, err)
	must(t, l.Release(t.Context()))
}

func TestGetSharesOneLoadAndRemembersNothing(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		p, load := s.open(redlock.Options{}), counter(time.Second)
		for want := int64(1); want <= 2; want++ {
			start(100, func(i int) (r result) {
				pass(time.Duration(i) * ms)
				if got, err := once.Get(t.Context(), p.Locker, name, nil, missing[int64], load); got != want || err != nil {
					t.Errorf("got %d, %v, want %d", got, err, want)
				}
				return r
			})()
		}
	})
}

func TestGetReturnsWhatLookFinds(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		ps := s.openMany(3)
		var cache atomic.Pointer[string]
		look := func(context.Context) (*string, bool, error) {
			page := cache.Load()
			return page, page != nil, nil
		}
		start(30, func(i int) (r result) {
			pass(time.Duration(i) * soon) // the last ones find it at once
			got, err := once.Get(t.Context(), ps[i%3].Locker, name, nil, look, func(context.Context, *redlock.Lease) (*string, error) {
				pass(time.Second)
				cache.Store(new("html"))
				return cache.Load(), nil
			})
			if err != nil || got == nil || got != cache.Load() {
				t.Errorf("got %v, %v", got, err)
			}
			return r
		})()
	})
}

func TestGetRefusesBadInput(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		p, load := s.open(redlock.Options{}), counter(0)
		pass(soon)
		before := s.requests.Load()
		check := func(_ any, err error) {
			t.Helper()
			if !errors.Is(err, redlock.ErrBadOption) || strings.Count(err.Error(), "redlock:") != 1 || s.requests.Load() != before {
				t.Errorf("got %v after %d requests", err, s.requests.Load()-before)
			}
		}
		for _, o := range []*once.Options{{Timeout: -1}, {Wait: -time.Second}, {TTL: -time.Second}} {
			check(once.Get(t.Context(), p.Locker, name, o, missing[int64], load))
		}
		check(once.Get(t.Context(), p.Locker, "", nil, missing[int64], load))
		check(once.Get(t.Context(), p.Locker, name, nil, nil, load))
		check(once.Get(t.Context(), p.Locker, name, nil, missing[int64], nil))
		check(nil, new(job).call(t.Context(), p, &once.Options{Timeout: time.Second}).err)
	})
}

func TestGetKeepsTypesApart(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		p := s.open(redlock.Options{})
		numbers := start(1, func(int) (r result) {
			_, r.err = once.Get(t.Context(), p.Locker, name, nil, missing[int64], counter(time.Second))
			return r
		})
		pass(soon)
		for _, want := range []fmt.Stringer{time.Second, nil} {
			got, err := once.Get(t.Context(), p.Locker, name, nil, missing[fmt.Stringer],
				func(context.Context, *redlock.Lease) (fmt.Stringer, error) { return want, nil })
			if got != want || err != nil {
				t.Errorf("got %v, %v, want %v", got, err, want)
			}
		}
		wantSuccess(t, numbers(), 0, 0)
	})
}

func TestALoadOutlastsItsCallers(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		p, load := s.open(redlock.Options{}), counter(time.Second)
		ctx, cancel := context.WithCancel(context.WithValue(t.Context(), callerKey{}, "first"))
		time.AfterFunc(soon, cancel)
		_, err := once.Get(ctx, p.Locker, name, nil, missing[int64], func(ctx context.Context, l *redlock.Lease) (int64, error) {
			if ctx.Value(callerKey{}) != "first" || l.Context().Value(callerKey{}) != "first" {
				t.Error("load does not see the values of the first caller")
			}
			return load(ctx, l)
		})
		if !errors.Is(err, context.Canceled) {
			t.Errorf("the caller that hung up got %v", err)
		}
		pass(soon)
		if got, err := once.Get(t.Context(), p.Locker, name, nil, missing[int64], load); got != 1 || err != nil {
			t.Errorf("a later caller got %d, %v", got, err)
		}
	})
}

func TestTheWaitForTheLockEndsWithTheLastCaller(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		s.gets = true
		for _, mode := range []redlock.Mode{redlock.Exclusive, redlock.Shared} {
			holder, p := s.hold(mode), s.open(redlock.Options{})
			var j job
			start(3, func(i int) result { return j.call(t.Context(), p, &once.Options{Wait: time.Duration(1+i) * soon}) })()
			pass(soon)
			must(t, holder.Release(t.Context()))
			pass(soon)
			before := s.requests.Load()
			ended, cancel := context.WithCancel(t.Context())
			cancel()
			if r := j.call(ended, p, nil); !errors.Is(r.err, context.Canceled) {
				t.Errorf("a caller whose context has ended got %v", r)
			}
			pass(soon)
			if j.runs.Load() != 0 || s.requests.Load() != before {
				t.Errorf("%d loads and %d requests without a caller", j.runs.Load(), s.requests.Load()-before)
			}
			wantFree(t, s)
		}
	})
}

func TestALoadDoesNotBeginIfItsCallersLeaveUnderTheLock(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		s.gets = true
		p, j := s.open(redlock.Options{}), job{}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		r := p.run(ctx, name, nil, func(ctx context.Context) (bool, error) {
			if p.Holds(ctx, name) {
				cancel()
			}
			return j.done(ctx)
		}, j.work)
		pass(soon)
		if !errors.Is(r.err, context.Canceled) || j.runs.Load() != 0 {
			t.Errorf("got %v and %d loads", r, j.runs.Load())
		}
		wantFree(t, s)
	})
}

func TestAFailingLoadIsTriedOnceByEachProcess(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		ps := s.openMany(3)
		var loads atomic.Int64
		start(60, func(i int) (r result) {
			got, err := once.Get(t.Context(), ps[i%3].Locker, name, nil, missing[string], func(context.Context, *redlock.Lease) (string, error) {
				loads.Add(1)
				pass(time.Second)
				return "half a page", errFailed
			})
			if got != "" || err != errFailed {
				t.Errorf("got %q, %v", got, err)
			}
			return r
		})()
		if loads.Load() != 3 {
			t.Errorf("%d loads", loads.Load())
		}
	})
}

func TestWhatEndsALoad(t *testing.T) {
	for reason, c := range map[string]struct {
		o     *once.Options
		fault func(*process)
		want  error
		after time.Duration
	}{
		"default timeout": {want: context.DeadlineExceeded, after: time.Minute},
		"own timeout":     {o: &once.Options{Timeout: 5 * time.Minute}, want: context.DeadlineExceeded, after: 5 * time.Minute},
		"Close":           {fault: func(p *process) { _ = p.Close(context.Background()) }, want: redlock.ErrClosed, after: soon},
		"lost lease":      {o: &once.Options{TTL: shortTTL}, fault: func(p *process) { p.cut.Store(true) }, want: redlock.ErrLost, after: shortTTL},
	} {
		t.Run(reason, func(t *testing.T) {
			onEachStore(t, func(t *testing.T, s *store) {
				s.gets = true
				p, j := s.open(redlock.Options{}), job{takes: time.Hour}
				callers := start(10, func(int) result {
					return p.run(t.Context(), name, c.o, j.done, func(ctx context.Context, l *redlock.Lease) error {
						return fmt.Errorf("ask the origin: %w", j.work(ctx, l))
					})
				})
				if pass(soon); c.fault != nil {
					c.fault(p)
				}
				for _, r := range callers() {
					// The release of a lost lease waits for the silent store.
					if !errors.Is(r.err, c.want) || errors.Is(r.err, context.Canceled) || r.took < c.after*9/10 || r.took > c.after+3*time.Second {
						t.Fatalf("%v, want %v after %v", r, c.want, c.after)
					}
				}
				pass(faultLingers)
				wantFree(t, s)
			})
		})
	}
}

func TestALookForAllCallersHasTheTimeoutToo(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		s.gets = true
		p := s.open(redlock.Options{})
		r := p.run(t.Context(), name, nil, func(ctx context.Context) (bool, error) {
			if p.Holds(ctx, name) {
				return false, fmt.Errorf("read the cache: %w", memstore.Delay(ctx, time.Hour))
			}
			return false, nil
		}, new(job).work)
		if r.ran || !errors.Is(r.err, context.DeadlineExceeded) || !strings.Contains(r.err.Error(), "timeout of 1m0s: read the cache") {
			t.Errorf("Get returned %v, want no load and a DeadlineExceeded that names the timeout and look's error", r)
		}
		wantFree(t, s)
	})
}

func TestALoadWithoutItsLeaseServesNoCaller(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		p, o := s.open(redlock.Options{}), &once.Options{TTL: shortTTL}
		stale := start(1, func(int) (r result) {
			got, err := once.Get(t.Context(), p.Locker, name, o, missing[int64], func(ctx context.Context, _ *redlock.Lease) (int64, error) {
				p.cut.Store(true)
				<-ctx.Done()
				p.cut.Store(false)
				pass(time.Minute)
				return -1, nil
			})
			if got != 0 || !errors.Is(err, redlock.ErrLost) {
				t.Errorf("its caller got %d, %v", got, err)
			}
			return r
		})
		pass(faultLingers)
		load := counter(time.Minute - time.Second)
		later := func(int) (r result) {
			if got, err := once.Get(t.Context(), p.Locker, name, o, missing[int64], load); got != 1 || err != nil {
				t.Errorf("a later caller got %d, %v", got, err)
			}
			return r
		}
		during := start(1, later)
		stale()
		later(0) // the end of the stale load leaves the new one open to further callers
		during()
	})
}

func TestOnlyOneCallerOfGetWaitsForTheRelease(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		s.gets = true
		p, slow := s.open(redlock.Options{}), 0
		for _, r := range start(10, func(int) result {
			return p.run(t.Context(), name, nil, new(job).done, func(context.Context, *redlock.Lease) error {
				p.cut.Store(true)
				return nil
			})
		})() {
			must(t, r.err)
			if r.took > soon {
				slow++
			}
		}
		if slow != 1 {
			t.Errorf("%d callers have waited", slow)
		}
	})
}

func TestACallerOfGetKeepsItsDeadlineDuringTheRelease(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		s.gets = true
		p := s.open(redlock.Options{})
		ctx, cancel := context.WithTimeout(t.Context(), soon)
		defer cancel()
		wantSuccess(t, []result{p.run(ctx, name, nil, new(job).done, func(context.Context, *redlock.Lease) error {
			p.cut.Store(true)
			return nil
		})}, 1, soon)
	})
}

func TestATryOfGetWaitsForTheServersAndItsOwnLoad(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		s.gets = true
		p, j := s.open(redlock.Options{}), job{takes: time.Second}
		p.cut.Store(true)
		time.AfterFunc(4*time.Second, func() { p.cut.Store(false) })
		served := 0
		for _, r := range start(10, func(int) result { return j.call(t.Context(), p, &once.Options{Wait: redlock.NoWait}) })() {
			if r.err == nil {
				served++
			} else if !errors.Is(r.err, redlock.ErrHeld) {
				t.Errorf("Get returned %v, want nil or ErrHeld", r)
			}
		}
		if served != 1 || j.runs.Load() != 1 {
			t.Errorf("%d loads have served %d callers", j.runs.Load(), served)
		}
	})
}

func TestAPanicOfLoadReachesTheCallersThatStillWait(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		s.gets = true
		for _, patient := range []int{0, 5} {
			log := &testaid.Buffer{}
			p := s.open(redlock.Options{Logger: slog.New(slog.NewTextHandler(log, nil))})
			start(1+patient, func(i int) (r result) {
				ctx, cancel := context.WithTimeout(t.Context(), soon+time.Duration(i)*time.Minute)
				defer cancel()
				defer func() {
					if got := recover(); (got == errFailed) != (i > 0) {
						t.Errorf("caller %d has recovered %v", i, got)
					}
				}()
				return p.run(ctx, name, nil, new(job).done, panicLater)
			})()
			pass(2 * time.Second)
			if got := strings.Count(log.String(), "once_test.panicLater"); got != 1 {
				t.Errorf("the log has %d stacks: %s", got, log)
			}
			wantFree(t, s)
		}
	})
}

func panicLater(context.Context, *redlock.Lease) error {
	pass(time.Second)
	panic(errFailed)
}

// t.Fatal in a user's test does this.
func TestALoadThatEndsItsGoroutineFails(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		s.gets = true
		r := s.open(redlock.Options{}).run(t.Context(), name, nil, new(job).done, func(context.Context, *redlock.Lease) error {
			runtime.Goexit()
			return nil
		})
		if r.err == nil || r.took > soon {
			t.Errorf("Get returned %v, want an error within %v", r, soon)
		}
		wantFree(t, s)
	})
}

// Each load needs the next name's value, and the last needs the first's.
func TestACycleOfLoadsIsRefused(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		s.gets = true
		p := s.open(redlock.Options{})
		for length := 1; length <= 3; length++ {
			var get func(ctx context.Context, i int) result
			get = func(ctx context.Context, i int) result {
				return p.run(ctx, fmt.Sprint(name, i%length), nil, new(job).done, func(ctx context.Context, _ *redlock.Lease) error {
					pass(soon)
					return get(ctx, i+1).err
				})
			}
			for entries := 1; entries <= length; entries++ {
				for _, r := range start(entries, func(i int) result { return get(t.Context(), i) })() {
					if !errors.Is(r.err, redlock.ErrNested) || r.took > time.Second {
						t.Errorf("a cycle of %d, entered at %d names: %v", length, entries, r)
					}
				}
			}
		}
	})
}

func TestLoadsMayShareADependencyAndOutliveEachOther(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		s.gets = true
		p, header := s.open(redlock.Options{}), job{takes: time.Second}
		var loadCtx [3]context.Context
		wantSuccess(t, start(len(loadCtx), func(i int) result {
			return p.run(t.Context(), fmt.Sprint(name, i), nil, new(job).done, func(ctx context.Context, _ *redlock.Lease) error {
				loadCtx[i] = context.WithoutCancel(ctx)
				return header.call(ctx, p, nil).err
			})
		})(), len(loadCtx), time.Second+soon)
		// Neither the finished waits nor a context that a load has left behind make this a cycle.
		must(t, p.run(loadCtx[0], name, nil, new(job).done, func(ctx context.Context, _ *redlock.Lease) error {
			return p.run(ctx, name+"0", nil, new(job).done, new(job).work).err
		}).err)
	})
}

func TestACallThatOutlivesItsLoadIsNoPartOfACycle(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		s.gets = true
		p := s.open(redlock.Options{})
		var prefetch func() []result
		must(t, p.run(t.Context(), name, nil, new(job).done, func(ctx context.Context, _ *redlock.Lease) error {
			prefetch = start(1, func(int) result {
				return p.run(context.WithoutCancel(ctx), "next page", nil, new(job).done, func(ctx context.Context, _ *redlock.Lease) error {
					pass(time.Second)
					return new(job).call(ctx, p, nil).err
				})
			})
			pass(soon)
			return nil
		}).err)
		wantSuccess(t, prefetch(), 1, time.Second+soon)
	})
}
