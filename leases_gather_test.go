package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/fence"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/testutil/memstore"
	"example.com/redlock/locktest"
)

const nearby = 2 * time.Millisecond

// setFixture is an observed Locker and its rival on a store in memory, under a fake clock.
type setFixture struct {
	*testing.T
	lk, rival *redlock.Locker
	setDown   func(bool)
	// hook, unless nil, runs in the Observer of lk.
	hook atomic.Pointer[func(redlock.Event)]

	mu     sync.Mutex // guards events
	events map[redlock.EventKind]int
}

// withSets runs test on both engines. It then checks that every wait and every lease of f.lk has had its end.
func withSets(t *testing.T, roundTrip time.Duration, test func(*setFixture)) {
	for name, engine := range map[string]func(*setFixture, time.Duration) opener{"quorum": quorumEngine, "driver": driverEngine} {
		t.Run(fmt.Sprint(name, "/", roundTrip), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := &setFixture{T: t, events: map[redlock.EventKind]int{}}
				open, quiet := engine(f, roundTrip), slog.New(slog.DiscardHandler)
				f.lk, f.rival = open(&redlock.Options{Logger: quiet, Observer: f.observe}), open(&redlock.Options{Logger: quiet})
				time.Sleep(10 * roundTrip) // to connect
				test(f)
				time.Sleep(time.Minute)
				f.wantCount(redlock.EventAcquiring, f.count(redlock.EventAcquired)+f.count(redlock.EventAcquireFailed))
				f.wantCount(redlock.EventAcquired, f.count(redlock.EventReleased)+f.count(redlock.EventLost))
			})
		})
	}
}

type opener func(*redlock.Options) *redlock.Locker

func quorumEngine(f *setFixture, roundTrip time.Duration) opener {
	_, s := locktest.New(f.T, 1, nil)
	s.Nodes[0].Delay(roundTrip / 2)
	s.Nodes[0].DelayReplies(roundTrip / 2)
	f.setDown = s.Nodes[0].Down
	return func(o *redlock.Options) *redlock.Locker { return s.Open(f.T, o) }
}

func driverEngine(f *setFixture, roundTrip time.Duration) opener {
	service := &memstore.Service{WakeFront: true}
	var down atomic.Bool
	f.setDown = down.Store
	way := func(ctx context.Context, _ string, arrive func() error) error {
		return memstore.RoundTrip(ctx, roundTrip, func() error {
			if down.Load() {
				return errors.New("down")
			}
			return arrive()
		})
	}
	return func(o *redlock.Options) *redlock.Locker {
		config, err := driver.Configure(o)
		f.is(err, nil)
		lk, err := driver.NewLocker(&memstore.Client{Service: service, Way: way}, config)
		f.is(err, nil)
		f.Cleanup(func() { _ = lk.Close(context.Background()) })
		return lk
	}
}

func (f *setFixture) observe(e redlock.Event) {
	f.mu.Lock()
	f.events[e.Kind]++
	f.mu.Unlock()
	if hook := f.hook.Load(); hook != nil {
		(*hook)(e)
	}
}

func (f *setFixture) count(kind redlock.EventKind) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.events[kind]
}

func (f *setFixture) wantCount(kind redlock.EventKind, want int) {
	f.Helper()
	if got := f.count(kind); got != want {
		f.Errorf("%d events %q, want %d", got, kind, want)
	}
}

func (f *setFixture) is(err, want error) {
	f.Helper()
	if !errors.Is(err, want) {
		f.Errorf("got %v, want %v", err, want)
	}
}

// block lets the rival hold a lock for d.
func (f *setFixture) block(name string, d time.Duration) {
	l := acquire(f.T, f.rival, name, nil)
	time.AfterFunc(d, func() { _ = l.Release(context.Background()) })
}

// start acquires and releases a set in the background.
func (f *setFixture) start(o *redlock.AcquireOptions, names ...string) <-chan error {
	result := make(chan error, 1)
	go func() {
		set, err := f.lk.AcquireAll(f.Context(), names, o)
		if err == nil {
			err = errors.Join(context.Cause(set.Context()), set.Release(f.Context()))
		}
		result <- err
	}()
	return result
}

func (f *setFixture) wantFree(names ...string) {
	f.Helper()
	for _, name := range names {
		if status, err := f.rival.Inspect(f.Context(), name); err != nil || status.Held {
			f.Errorf("%q is not free (%v)", name, err)
		}
	}
}

func numberedNames(n int) []string {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprintf("item/%05d", i)
	}
	return names
}

func TestTheLargestSetAtScale(t *testing.T) {
	withSets(t, nearby, func(f *setFixture) { f.is(<-f.start(nil, numberedNames(scaled(1100, 10_000))...), nil) })
}

func TestASetLeavesOtherLocksToBystanders(t *testing.T) {
	for _, roundTrip := range []time.Duration{nearby, 200 * time.Millisecond} {
		for _, o := range []*redlock.AcquireOptions{nil, {Mode: redlock.Shared}, {MaxAttempts: 1000}, {Wait: time.Hour}} {
			withSets(t, roundTrip, func(f *setFixture) {
				f.block("c", 10*time.Second)
				result := f.start(o, "a", "b", "c", "d")
				time.Sleep(200*time.Millisecond + 20*roundTrip)
				f.wantFree("a", "b", "d")
				f.is(<-result, nil)
				f.wantCount(redlock.EventAcquired, 6) // a and b twice
				f.wantCount(redlock.EventAcquireFailed, 0)
			})
		}
	}
}

func TestASetKeepsItsLocksBehindAShortHolder(t *testing.T) {
	for _, roundTrip := range []time.Duration{nearby, 200 * time.Millisecond} {
		withSets(t, roundTrip, func(f *setFixture) {
			f.block("b", 100*time.Millisecond+4*roundTrip)
			f.is(<-f.start(nil, "a", "b"), nil)
			f.wantCount(redlock.EventAcquired, 2)
		})
	}
}

// On a distant store, even a holder that only makes several requests keeps its lock for longer than minPatience. If
// patience did not grow with the round trip, the set would give its other locks back, and then leave the busy lock
// idle while it acquires them again.
func TestASetOnADistantStoreKeepsItsLocksBehindAShortHolder(t *testing.T) {
	for _, roundTrip := range []time.Duration{80 * time.Millisecond, 200 * time.Millisecond} {
		withSets(t, roundTrip, func(f *setFixture) {
			held := 9 * roundTrip
			f.block("b", held)
			released := time.Now().Add(held)
			set := acquireAll(f.T, f.lk, nil, "a", "b")
			if got, limit := time.Since(released), 2*roundTrip; got > limit {
				f.Errorf("AcquireAll returned %v after the holder's release, want at most %v", got, limit)
			}
			f.is(set.Release(f.Context()), nil)
			f.wantCount(redlock.EventAcquired, 2)
		})
	}
}

func TestASetThatStepsBackKeepsItsPlace(t *testing.T) {
	withSets(t, nearby, func(f *setFixture) {
		f.block("b", time.Second)
		result := f.start(&redlock.AcquireOptions{Wait: 2 * time.Second}, "a", "b")
		time.Sleep(50 * time.Millisecond)
		f.block("b", 5*time.Second)
		f.is(<-result, nil)
	})
}

func TestASetKeepsItsTurnWhileASmallerLockIsHeldBriefly(t *testing.T) {
	withSets(t, nearby, func(f *setFixture) {
		f.block("c", 2*time.Second)
		result := f.start(&redlock.AcquireOptions{Wait: 3 * time.Second}, "a", "b", "c", "d")
		time.Sleep(1900 * time.Millisecond)
		f.block("a", 200*time.Millisecond)
		f.block("b", 400*time.Millisecond)
		f.block("c", 5*time.Second) // waits behind the set
		f.is(<-result, nil)
	})
}

func TestASetGivesItsTurnAwayButKeepsItsPlaceForTheSmallerLock(t *testing.T) {
	withSets(t, nearby, func(f *setFixture) {
		f.block("b", time.Minute)
		result := f.start(&redlock.AcquireOptions{Wait: 70 * time.Second}, "a", "b")
		time.Sleep(59 * time.Second)
		f.block("a", 5*time.Second)
		time.Sleep(3100 * time.Millisecond)
		f.wantFree("b")
		f.block("a", 20*time.Second) // waits behind the set
		f.is(<-result, nil)
	})
}

// The time runs out at each step after a wait, although the locks are free by then.
func TestASetThatRunsOutOfTimeBehindAHolderSaysSo(t *testing.T) {
	for _, c := range []struct {
		busy  string
		names []string
	}{{"a", []string{"a"}}, {"a", []string{"a", "b", "c", "d"}}, {"c", []string{"a", "b", "c", "d"}}} {
		withSets(t, nearby, func(f *setFixture) {
			const held = 300 * time.Millisecond
			for limit := held; limit < held+8*nearby; limit += nearby / 3 {
				for _, o := range []redlock.AcquireOptions{{}, {Wait: limit}, {MinHold: time.Millisecond}} {
					f.block(c.busy, held)
					timeout := limit
					if o.Wait > 0 {
						timeout = time.Minute
					}
					ctx, cancel := context.WithTimeout(f.Context(), timeout)
					set, err := f.lk.AcquireAll(ctx, c.names, &o)
					cancel()
					if err == nil {
						f.is(set.Release(f.Context()), nil)
					} else if !errors.Is(err, redlock.ErrHeld) || errors.Is(err, redlock.ErrNoQuorum) {
						f.Errorf("%v, limit %v, %+v: %v", c, limit, o, err)
					}
					time.Sleep(time.Second)
				}
			}
		})
	}
}

func TestASetOfFreeLocksThatRunsOutOfTimeBlamesNoHolder(t *testing.T) {
	withSets(t, nearby, func(f *setFixture) {
		// The time runs out in the first round trip, or in the second, which only a large set needs.
		for size, timeout := range map[int]time.Duration{3: nearby / 2, 200: 3 * nearby / 2} {
			ctx, cancel := context.WithTimeout(f.Context(), timeout)
			defer cancel()
			if _, err := f.lk.AcquireAll(ctx, numberedNames(size), nil); !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, redlock.ErrHeld) {
				f.Errorf("%d locks: got %v, want only the context's error", size, err)
			}
			time.Sleep(2 * time.Second)
		}
	})
}

func TestAStoreThatFallsSilentAfterABriefWaitIsNotAHolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rival, s := locktest.New(t, 1, nil)
		lk := s.Open(t, &redlock.Options{Logger: slog.New(slog.DiscardHandler), Observer: func(e redlock.Event) {
			if e.Kind == redlock.EventAcquired {
				s.Nodes[0].Freeze()
			}
		}})
		defer s.Nodes[0].Thaw()
		l := acquire(t, rival, "a", nil)
		time.AfterFunc(10*time.Millisecond, func() { _ = l.Release(context.Background()) })
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		if _, err := lk.AcquireAll(ctx, []string{"a", "b", "c"}, nil); !errors.Is(err, ctx.Err()) || errors.Is(err, redlock.ErrHeld) {
			t.Errorf("got %v, want the context's error without ErrHeld", err)
		}
	})
}

func TestASetOfLocksWithStandingQueuesIsAcquired(t *testing.T) {
	withSets(t, nearby, func(f *setFixture) {
		names := numberedNames(5)
		ctx, cancel := context.WithCancel(f.Context())
		var workers sync.WaitGroup
		for _, name := range slices.Repeat(names, 3) {
			workers.Go(func() {
				for ctx.Err() == nil {
					_ = f.rival.Do(ctx, name, nil, func(context.Context, *redlock.Lease) error {
						time.Sleep(300 * time.Millisecond)
						return nil
					})
				}
			})
		}
		time.Sleep(time.Second)
		f.is(<-f.start(&redlock.AcquireOptions{Wait: 12 * time.Second}, names...), nil)
		cancel()
		workers.Wait()
	})
}

// A caller may nest locks in order, and keep what it has. Here it takes the lock that the set has given back.
func TestNoDeadlockBesideACallerThatKeepsItsLocks(t *testing.T) {
	withSets(t, nearby, func(f *setFixture) {
		o := &redlock.AcquireOptions{Wait: 2 * time.Second}
		f.block("b", time.Second)
		result := f.start(o, "a", "b", "c")
		time.Sleep(500 * time.Millisecond)
		f.wantFree("a")
		for _, l := range []*redlock.Lease{acquire(f.T, f.rival, "a", o), acquire(f.T, f.rival, "b", o), acquire(f.T, f.rival, "c", o)} {
			free(f.T, l)
		}
		f.is(<-result, nil)
	})
}

func TestABusySetCostsFewRequestsForEachLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rival, s := locktest.New(t, 1, nil)
		names := numberedNames(200)
		for i := 1; i < len(names); i += 2 {
			l := acquire(t, rival, names[i], nil)
			time.AfterFunc(time.Duration(i)*150*time.Millisecond, func() { _ = l.Release(context.Background()) })
		}
		b := &spy{}
		acquireAll(t, openSpy(t, s, b), nil, names...)
		if len(b.asked) > 5*len(names) {
			t.Errorf("%d requests for %d locks", len(b.asked), len(names))
		}
	})
}

func TestTheLossOfALockThatIsGivenBackDoesNotEndTheSet(t *testing.T) {
	withSets(t, nearby, func(f *setFixture) {
		f.block("b", 20*time.Second)
		result := f.start(nil, "a", "b")
		time.Sleep(195 * time.Millisecond)
		f.setDown(true)
		time.Sleep(50 * time.Millisecond)
		f.setDown(false)
		f.is(f.rival.Break(f.Context(), "a", &redlock.BreakOptions{Now: true}), nil)
		f.is(<-result, nil)
	})
}

func TestALockThatWasGivenBackInAnOutageMayBeHeld(t *testing.T) {
	withSets(t, nearby, func(f *setFixture) {
		acquire(f.T, f.rival, "b", &redlock.AcquireOptions{TTL: 30 * time.Second})
		f.hook.Store(new(func(e redlock.Event) {
			if e.Kind == redlock.EventReleased {
				f.setDown(false)
			}
		}))
		result := f.start(&redlock.AcquireOptions{Wait: 8 * time.Second, TTL: 30 * time.Second}, "a", "b")
		time.Sleep(100 * time.Millisecond)
		f.setDown(true)
		err := <-result
		wantNames(f.T, err, "acquire", redlock.ErrHeld, "b", "a")
		if !redlock.MayBeHeld(err) {
			f.Errorf("MayBeHeld is false for %v", err)
		}
	})
}

func TestOnlyACompleteSetGetsItsMinHold(t *testing.T) {
	withSets(t, nearby, func(f *setFixture) {
		f.block("b", time.Second)
		result := f.start(&redlock.AcquireOptions{MinHold: time.Hour}, "a", "b", "c")
		time.Sleep(500 * time.Millisecond)
		f.wantFree("a", "c")
		f.is(<-result, nil)
		for _, name := range []string{"a", "b", "c"} {
			_, err := f.rival.TryAcquire(f.Context(), name, nil)
			f.is(err, redlock.ErrHeld)
		}
	})
}

func TestCloseAtAnyStepOfASet(t *testing.T) {
	for _, step := range []time.Duration{0, 205 * time.Millisecond, 298 * time.Millisecond} {
		for after := range 8 {
			withSets(t, nearby, func(f *setFixture) {
				f.block("c", 300*time.Millisecond)
				result := f.start(nil, "a", "b", "c", "d")
				time.Sleep(step + time.Duration(after)*1100*time.Microsecond)
				f.is(f.lk.Close(f.Context()), nil)
				if err := <-result; err != nil {
					f.is(err, redlock.ErrClosed)
				}
				time.Sleep(time.Second)
				f.wantFree("a", "b", "c", "d")
			})
		}
	}
}

func TestAnObserverThatPanicsAtAnyStepOfASet(t *testing.T) {
	kinds := []redlock.EventKind{redlock.EventAcquiring, redlock.EventAcquired, redlock.EventReleased}
	for at := range int64(14) { // six acquisitions with two events each, and two releases
		withSets(t, nearby, func(f *setFixture) {
			var seen atomic.Int64
			f.hook.Store(new(func(e redlock.Event) {
				if slices.Contains(kinds, e.Kind) && seen.Add(1) == at+1 {
					panic("observer")
				}
			}))
			f.block("c", time.Second)
			defer func() {
				if got := recover(); got != "observer" {
					f.Errorf("event %d: recovered %v", at, got)
				}
				time.Sleep(2 * time.Second)
				f.wantFree("a", "b", "c", "d")
			}()
			_, _ = f.lk.AcquireAll(f.Context(), []string{"a", "b", "c", "d"}, nil)
		})
	}
}

// Two callers miss a lock, a set gives it back, and only the third miss begins the overload.
func TestAStepBackIsNeitherAMissNorASuccess(t *testing.T) {
	withSets(t, nearby, func(f *setFixture) {
		miss := func(names ...string) {
			ctx, cancel := context.WithTimeout(f.Context(), time.Second)
			defer cancel()
			_, err := f.lk.AcquireAll(ctx, names, nil)
			f.is(err, redlock.ErrHeld)
			synctest.Wait()
		}
		f.block("z", time.Minute)
		f.block("b", 2100*time.Millisecond)
		miss("a", "b", "c")
		miss("a", "b", "c")
		miss("b", "z")
		f.wantCount(redlock.EventOverloadBegan, 0)
		f.block("b", 2*time.Second)
		miss("a", "b", "c")
		f.wantCount(redlock.EventOverloadBegan, 1)
	})
}

func TestRandomSetsUnderFaultsAtScale(t *testing.T) {
	for seed := range uint64(scaled(3, 30)) {
		withSets(t, nearby, func(f *setFixture) {
			names := numberedNames(10)
			c := &checker{t: f.T, holder: map[string]int{}, last: map[string]fence.Token{}}
			var workers sync.WaitGroup
			var served atomic.Int64
			for worker := range 6 {
				random := rand.New(rand.NewPCG(seed, uint64(worker)))
				upTo := func(d time.Duration) time.Duration { return time.Duration(random.Int64N(int64(d))) }
				workers.Go(func() {
					for range 10 {
						var chosen []string
						for range 1 + random.IntN(6) {
							chosen = append(chosen, names[random.IntN(len(names))])
						}
						timeout := []time.Duration{upTo(5 * nearby), upTo(time.Second), time.Hour, time.Hour}[random.IntN(4)]
						ctx, cancel := context.WithTimeout(f.Context(), timeout)
						set, err := f.lk.AcquireAll(ctx, chosen, &redlock.AcquireOptions{TTL: time.Second})
						cancel()
						if err == nil {
							served.Add(1)
							c.enter(worker, set)
							_ = memstore.Delay(set.Context(), upTo(600*time.Millisecond))
							c.leave(set)
							_ = set.Release(f.Context())
						} else if timeout == time.Hour && !errors.Is(err, redlock.ErrLost) && !errors.Is(err, redlock.ErrNoQuorum) {
							f.Errorf("seed %d: %v", seed, err)
						}
					}
				})
			}
			random := rand.New(rand.NewPCG(seed, 99))
			for range 6 {
				time.Sleep(time.Duration(random.IntN(2000)) * time.Millisecond)
				_ = f.rival.Break(f.Context(), names[random.IntN(len(names))], nil)
				f.setDown(true)
				time.Sleep(time.Duration(random.IntN(900)) * time.Millisecond)
				f.setDown(false)
			}
			workers.Wait()
			time.Sleep(5 * time.Second)
			f.wantFree(names...)
			if served.Load() < 5 {
				f.Errorf("seed %d: only %d sets were acquired", seed, served.Load())
			}
		})
	}
}

func TestTheErrorOfALargeSetIsShort(t *testing.T) {
	err := &redlock.LeasesError{Op: "release", Failed: slices.Repeat([]redlock.NameError{{Name: "a", Err: redlock.ErrNoQuorum}}, 10_000)}
	if text := err.Error(); len(text) > 200 || !strings.HasSuffix(text, "; and 9995 more") {
		t.Errorf("the text has %d bytes, want at most 200 that end with \"; and 9995 more\": %.300s", len(text), text)
	}
}

// The try for b is refused by two nodes before the third has answered.
func TestARefusedTryLeavesNothingThatMayBeHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		acquire(t, s.Open(t, nil), "b", nil)
		s.Nodes[2].DelayReplies(nearby)
		_, err := lk.AcquireAll(t.Context(), []string{"a", "b", "c"}, &redlock.AcquireOptions{Wait: 1100 * time.Millisecond})
		if !errors.Is(err, redlock.ErrHeld) || redlock.MayBeHeld(err) {
			t.Errorf("MayBeHeld is %v for %v", redlock.MayBeHeld(err), err)
		}
	})
}
