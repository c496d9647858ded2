package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/testutil/memstore"
	"example.com/redlock/locktest"
)

// roundTrips returns how many round trips f.lk takes to acquire free locks.
func (f *setFixture) roundTrips(roundTrip time.Duration, o *redlock.AcquireOptions, names ...string) int {
	began := time.Now()
	set := acquireAll(f.T, f.lk, o, names...)
	took := time.Since(began)
	f.is(set.Release(f.Context()), nil)
	return int(took.Round(roundTrip) / roundTrip)
}

func TestFreeLocksTakeOneRoundTrip(t *testing.T) {
	for _, roundTrip := range []time.Duration{nearby, 20 * time.Millisecond, 200 * time.Millisecond} {
		withSets(t, roundTrip, func(f *setFixture) {
			f.is(<-f.start(nil, "connect"), nil)
			for _, size := range []int{2, 3, 60} {
				if n := f.roundTrips(roundTrip, nil, numberedNames(size)...); n != 1 {
					f.Errorf("%d free locks took %d round trips", size, n)
				}
			}
			f.wantCount(redlock.EventAcquiring, 1+2+3+60)
		})
	}
}

func TestSetsAreCautiousForASecondAfterABusyLock(t *testing.T) {
	for _, busy := range []string{"a", "b"} {
		withSets(t, nearby, func(f *setFixture) {
			for _, held := range []time.Duration{50 * time.Millisecond, 3 * time.Second} { // the second set is cautious already
				f.block(busy, held)
				f.is(<-f.start(nil, "a", "b"), nil)
			}
			for _, want := range []int{2, 1} {
				if n := f.roundTrips(nearby, nil, "x", "y"); n != want {
					f.Errorf("%d round trips after %s was busy, want %d", n, busy, want)
				}
				time.Sleep(time.Second)
			}
		})
	}
}

func TestTheLargestSetInOneRoundTripOnRedis(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &setFixture{T: t}
		f.lk = quorumEngine(f, nearby)(nil)
		f.is(<-f.start(nil, "connect"), nil)
		if n := f.roundTrips(nearby, nil, numberedNames(128)...); n != 1 {
			t.Errorf("128 free locks took %d round trips", n)
		}
	})
}

// The rival is an equal set that has won a and is about to ask for b. If the set took b, both could fail.
func TestASetThatHardlyWaitsLeavesTheRestToTheWinnerOfItsFirstLock(t *testing.T) {
	for _, o := range []redlock.AcquireOptions{{Wait: redlock.NoWait}, {Wait: 2 * nearby}, {MaxAttempts: 1}, {MaxAttempts: 2}} {
		withSets(t, nearby, func(f *setFixture) {
			f.is(<-f.start(nil, "connect"), nil)
			f.block("a", time.Second)
			result := f.start(&o, "a", "b")
			time.Sleep(nearby / 4)
			_, err := f.rival.TryAcquire(f.Context(), "b", &redlock.AcquireOptions{MaxAttempts: 1})
			f.is(err, nil)
			f.is(<-result, redlock.ErrHeld)
		})
	}
}

// The rival holds a and waits for b, as a set of any version may.
func TestLocksThatWereTriedBesideABusyOneAreGivenBackUnseen(t *testing.T) {
	for _, roundTrip := range []time.Duration{nearby, 200 * time.Millisecond} {
		withSets(t, roundTrip, func(f *setFixture) {
			f.is(<-f.start(nil, "connect"), nil)
			a := acquire(f.T, f.rival, "a", nil)
			result := f.start(nil, "a", "b", "c")
			time.Sleep(3 * roundTrip)
			f.wantFree("b", "c")
			f.is(a.Release(f.Context()), nil)
			f.is(<-result, nil)
			f.wantCount(redlock.EventAcquired, 1+3)
		})
	}
}

// This backend of a user's own neither answers nor reports a wait.
func TestLocksThatWereTriedBesideASilentOneAreGivenBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rival, s := locktest.New(t, 1, nil)
		lk := openSpy(t, s, &spy{before: func(name string) {
			if name == "a" {
				time.Sleep(time.Second)
				if _, err := rival.TryAcquire(t.Context(), "b", &redlock.AcquireOptions{NoRenew: true, TTL: time.Second}); err != nil {
					t.Error(err)
				}
			}
		}})
		acquireAll(t, lk, nil, "a", "b")
	})
}

func TestAPanicInTheFirstWaitLeavesNoLock(t *testing.T) {
	withSets(t, nearby, func(f *setFixture) {
		f.block("a", time.Second)
		func() {
			defer func() { f.is(recover().(error), context.Canceled) }()
			_, _ = f.lk.AcquireAll(f.Context(), []string{"a", "b"}, &redlock.AcquireOptions{OnWait: func(redlock.Wait) { panic(context.Canceled) }})
		}()
		time.Sleep(2 * nearby)
		f.wantFree("b")
	})
}

// silentDriver returns a Locker on a store that answers nothing while silent is set.
func silentDriver(t *testing.T, o redlock.Options, silent *atomic.Bool) *redlock.Locker {
	o.Logger, o.TTL = slog.New(slog.DiscardHandler), 30*time.Second
	config, err := driver.Configure(&o)
	if err != nil {
		t.Fatal(err)
	}
	way := func(ctx context.Context, _ string, arrive func() error) error {
		if silent.Load() {
			return memstore.Delay(ctx, time.Hour)
		}
		return arrive()
	}
	lk, err := driver.NewLocker(&memstore.Client{Service: &memstore.Service{}, Way: way}, config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		time.Sleep(time.Minute)
		_ = lk.Close(context.Background())
	})
	return lk
}

// timeToFail returns how long a set of n locks takes to fail in an outage.
func timeToFail(t *testing.T, n int, open func(*testing.T) *redlock.Locker) (took time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		lk := open(t)
		began := time.Now()
		if _, err := lk.AcquireAll(t.Context(), numberedNames(n), nil); !errors.Is(err, redlock.ErrNoQuorum) {
			t.Errorf("%d locks: got error %v, want ErrNoQuorum", n, err)
		}
		took = time.Since(began)
	})
	return took
}

func TestASetReportsAnOutageAsSoonAsOneLock(t *testing.T) {
	for _, o := range []redlock.Options{{}, {FailFast: true}, {ConnectWait: time.Second}} {
		for name, open := range map[string]func(*testing.T) *redlock.Locker{
			"driver": func(t *testing.T) *redlock.Locker {
				var silent atomic.Bool
				silent.Store(true)
				return silentDriver(t, o, &silent)
			},
			"quorum": func(t *testing.T) *redlock.Locker {
				o.Logger = slog.New(slog.DiscardHandler)
				lk, s := locktest.New(t, 1, &o)
				acquire(t, lk, "connect", nil)
				s.Nodes[0].Freeze()
				t.Cleanup(s.Nodes[0].Thaw)
				return lk
			},
		} {
			t.Run(fmt.Sprint(name, "/", o.FailFast, "/", o.ConnectWait), func(t *testing.T) {
				const jitter = time.Second // of the last back-off between two attempts, and of undoing them
				one := timeToFail(t, 1, open)
				for _, n := range []int{2, 200} {
					if took := timeToFail(t, n, open); took > one+jitter {
						t.Errorf("one lock failed after %v, and %d after %v", one, n, took)
					}
				}
			})
		}
	}
}

// The store falls silent after the first batch.
func TestASilentStoreDelaysALargeSetNoMoreThanASmallOne(t *testing.T) {
	open := func(t *testing.T) *redlock.Locker {
		var silent atomic.Bool
		return silentDriver(t, redlock.Options{FailFast: true, Observer: func(e redlock.Event) {
			silent.CompareAndSwap(false, e.Kind == redlock.EventAcquired && e.Name == "item/00001")
		}}, &silent)
	}
	if small, large := timeToFail(t, 131, open), timeToFail(t, 600, open); large > small+2*time.Second {
		t.Errorf("131 locks failed after %v, and 600 after %v", small, large)
	}
}
