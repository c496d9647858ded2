package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/soak"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/locktest"
)

// TestManyLeasesAreRenewedTogetherAtScale holds thousands of leases for a minute
// over nodes 20 ms away, one of which hangs: none is lost, and no goroutine
// belongs to a lease.
// Faults: B42.
func TestManyLeasesAreRenewedTogetherAtScale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const takers = 200
		leases := scaled(600, 20_000)
		var lost atomic.Int64
		lk, s := locktest.New(t, 5, &redlock.Options{Observer: func(e redlock.Event) {
			if e.Kind == redlock.EventLost {
				lost.Add(1)
			}
		}})
		for _, n := range s.Nodes {
			n.Delay(20 * time.Millisecond)
		}
		s.Nodes[0].Freeze()
		defer s.Nodes[0].Thaw()
		before := countGoroutines()
		var wg sync.WaitGroup
		for g := range takers {
			wg.Go(func() {
				for i := range leases / takers {
					if _, err := lk.Acquire(t.Context(), fmt.Sprint(g, ".", i), nil); err != nil {
						t.Errorf("taker %d, lease %d: %v", g, i, err)
						return
					}
				}
			})
		}
		wg.Wait()
		most := 0
		for range 40 { // longer than a lease lasts
			time.Sleep(time.Second)
			most = max(most, countGoroutines())
		}
		if n := lost.Load(); n > 0 {
			t.Errorf("%d leases were lost", n)
		}
		if added := most - before; added > 5*64 {
			t.Errorf("%d goroutines for 5 nodes", added)
		}
	})
}

// TestNothingIsKeptOfANameThatIsFreeAtScale takes very many different names, one
// after the other.
// Faults: B106.
func TestNothingIsKeptOfANameThatIsFreeAtScale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 3, nil)
		cycles := scaled(2_000, 1_000_000)
		take := func(from, to int) {
			for i := from; i < to; i++ {
				l, err := lk.Acquire(t.Context(), fmt.Sprintf("name %d", i), nil)
				if err != nil {
					t.Fatal(err)
				}
				if err := l.Release(t.Context()); err != nil {
					t.Fatal(err)
				}
				synctest.Wait() // or the slowest node falls behind, and its queue counts as growth
			}
		}
		take(0, cycles/10)
		heap, goroutines := heapInUse(), countGoroutines()
		take(cycles/10, cycles)
		// 4,096 counters a node at most; all else is gone.
		if grown := heapInUse() - heap; grown > min(8<<20, 900*int64(cycles)) {
			t.Errorf("the heap grew by %d bytes over %d names", grown, cycles)
		}
		if more := countGoroutines() - goroutines; more > 20 {
			t.Errorf("%d more goroutines", more)
		}
	})
}

// TestOperationsLeaveNothingAtScale: many cycles of acquire and release on
// five nodes. Goroutines, memory and open files at the end are those after the
// first tenth.
func TestOperationsLeaveNothingAtScale(t *testing.T) {
	testaid.Long(t, "it simulates many operations")
	synctest.Test(t, func(t *testing.T) {
		const callers = 10
		cycles := scaled(10_000, 100_000)
		// The first tenth uses every name, because the nodes keep a counter for each shard of names.
		names := cycles / 10 / callers
		lk, s := locktest.New(t, 5, nil)
		// With a delay no node falls behind, because the fake clock waits for all. The batches of a
		// node that lags grow, and the client keeps them for reuse, which looks like a leak.
		for _, n := range s.Nodes {
			n.Delay(time.Millisecond)
		}
		run := func(cycles int) {
			var wg sync.WaitGroup
			for g := range callers {
				wg.Go(func() {
					for i := range cycles / callers {
						l, err := lk.Acquire(t.Context(), fmt.Sprint(g, ".", i%names), nil)
						if err != nil {
							t.Error(err)
							return
						}
						if err := l.Release(t.Context()); err != nil {
							t.Error(err)
						}
					}
				})
			}
			wg.Wait()
			synctest.Wait()
		}
		run(cycles / 10)
		heap, goroutines, files := heapInUse(), countGoroutines(), openFiles(t)
		run(cycles * 9 / 10)
		// The recycled batches may still grow, but those of ten callers stay under this bound.
		if grown := heapInUse() - heap; grown > 1<<20 {
			t.Errorf("the heap grew by %d bytes", grown)
		}
		if more := countGoroutines() - goroutines; more > 5 {
			t.Errorf("%d goroutines more", more)
		}
		if more := openFiles(t) - files; more > 0 {
			t.Errorf("%d files or sockets more", more)
		}
	})
}

// openFiles counts the descriptors of this process, where that can be seen.
func openFiles(t *testing.T) int {
	entries, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		t.Logf("open files are not counted here: %v", err)
	}
	return len(entries)
}

// TestAWaitOfAnyLengthKeepsNoHistoryAtScale waits for a held name for long.
// Faults: B74.
func TestAWaitOfAnyLengthKeepsNoHistoryAtScale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		acquire(t, s.Open(t, nil), "x", nil)
		// Measured while it waits: afterwards the history would be gone anyway.
		var early, late int64
		told, beats := 0, scaled(1_000, 7_200)
		_, err := lk.Acquire(t.Context(), "x", &redlock.AcquireOptions{
			Wait: time.Duration(beats) * time.Second,
			OnWait: func(redlock.Wait) {
				switch told++; told {
				case beats / 10:
					early = heapInUse()
				case beats * 9 / 10:
					late = heapInUse()
				}
			},
		})
		if !errors.Is(err, redlock.ErrHeld) || late == 0 {
			t.Fatalf("%v, told %d times", err, told)
		}
		if grown := late - early; grown > 500*int64(beats) {
			t.Errorf("the heap grew by %d bytes in %d heartbeats", grown, beats*8/10)
		}
		if perSecond := float64(told) / float64(beats); perSecond < 0.9 || perSecond > 1.1 {
			t.Errorf("told %.1f times a second", perSecond)
		}
	})
}

// goroutinesPerNode is how many of the library may run for a node: one for each call under
// way, a few for the connection, and timers that fire.
const goroutinesPerNode = 100

// TestCleanUpIsTrackedAtScale: thousands of attempts at once that lose leave nothing
// behind, and Close waits for their undo.
// Faults: B94.
func TestCleanUpIsTrackedAtScale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 5, nil)
		for _, n := range s.Nodes {
			n.Delay(5 * time.Millisecond)
		}
		names := scaled(1_000, 5_000)
		var wg sync.WaitGroup
		for i := range 2 * names {
			wg.Go(func() {
				ctx, cancel := context.WithTimeout(context.Background(), time.Duration(i%20)*time.Millisecond)
				defer cancel()
				if l, err := lk.Acquire(ctx, fmt.Sprint(i%names), nil); err == nil {
					_ = l.Release(ctx)
				}
			})
		}
		wg.Wait()
		if err := lk.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		for i := range names {
			if got := stored(s, fmt.Sprint(i)); got != 0 {
				t.Fatalf("%d nodes still store name %d", got, i)
			}
		}
	})
}

// TestCallersCostNoGoroutinesAtScale: while their calls are under way, and while they hold, the
// library adds goroutines for its nodes, none for a caller.
// Faults: B94.
func TestCallersCostNoGoroutinesAtScale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const delay = 20 * time.Millisecond
		callers := scaled(2_000, 10_000)
		lk, s := locktest.New(t, 5, nil)
		acquire(t, lk, "first", nil) // so that the nodes are known
		for _, n := range s.Nodes {
			n.Delay(delay)
		}
		before := countGoroutines()
		added := func(when string) {
			synctest.Wait()
			if n := countGoroutines() - before - callers; n > 5*goroutinesPerNode {
				t.Errorf("%s: %d goroutines beside the callers, on five nodes", when, n)
			}
		}
		var taken atomic.Int64
		var working sync.WaitGroup
		leave := make(chan struct{})
		for i := range callers {
			working.Go(func() {
				l, err := lk.Acquire(t.Context(), fmt.Sprint(i), nil)
				taken.Add(1)
				<-leave
				if err != nil {
					t.Error(err)
				} else if err := l.Release(t.Context()); err != nil {
					t.Error(err)
				}
			})
		}
		time.Sleep(delay / 2)
		added("while no caller has an answer")
		if taken.Load() > 0 {
			t.Error("the calls were not under way")
		}
		for taken.Load() < int64(callers) {
			time.Sleep(delay)
			added("while some hold")
		}
		close(leave)
		time.Sleep(delay / 2)
		added("while they release")
		working.Wait()
	})
}

// Many locks have a few waiters each, and one has hundreds. No caller gets an error, and neither goroutines
// nor memory leak.
// Faults: B94.
func TestWaitsLeaveNothingAtScale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const crowd, few = 500, 10
		callers := scaled(1_000, 10_000)
		lk, s := locktest.New(t, 3, nil)
		holder := s.Open(t, nil)
		callersOf := map[string]int{"crowded": crowd}
		for i := range (callers - crowd) / few {
			callersOf[fmt.Sprint(i)] = few
		}
		heap, before := heapInUse(), countGoroutines()
		var working sync.WaitGroup
		for name, n := range callersOf {
			held := acquire(t, holder, name, nil)
			for range n {
				working.Go(func() {
					l, err := lk.Acquire(t.Context(), name, nil)
					if err != nil {
						t.Error(err)
					} else if err := l.Release(t.Context()); err != nil {
						t.Error(err)
					}
				})
			}
			time.AfterFunc(3*time.Second, func() { _ = held.Release(context.Background()) })
		}
		time.Sleep(2*time.Second + 500*time.Millisecond) // between two heartbeats
		if added := countGoroutines() - before - callers; added > 3*goroutinesPerNode {
			t.Errorf("%d goroutines beside the callers, on three nodes", added)
		}
		if grown := (heapInUse() - heap) / int64(callers); grown > 32<<10 {
			t.Errorf("the heap grew by %d bytes for each that waits", grown)
		}
		working.Wait()
		time.Sleep(10 * time.Second)
		if more := countGoroutines() - before; more > 20 {
			t.Errorf("%d goroutines more", more)
		}
		if grown := heapInUse() - heap; grown > 16<<20 {
			t.Errorf("the heap grew by %d bytes", grown)
		}
		for _, n := range s.Nodes {
			for _, key := range n.Keys() {
				if strings.Contains(key, "{") {
					t.Fatalf("left behind: %q", key)
				}
			}
		}
	})
}

// Faults: B76.
func TestContentionAndOutageHaveTheirOwnPatience(t *testing.T) {
	const connectWait = 3 * time.Second
	for _, c := range []struct {
		contended bool
		wait      time.Duration
		is        error
		after     time.Duration
	}{
		{contended: true, wait: redlock.NoWait, is: redlock.ErrHeld, after: 0},
		{contended: true, wait: time.Minute, is: redlock.ErrHeld, after: time.Minute},
		{contended: false, wait: redlock.NoWait, is: redlock.ErrNoQuorum, after: connectWait},
		{contended: false, wait: time.Minute, is: redlock.ErrNoQuorum, after: connectWait},
		{contended: false, wait: time.Second, is: redlock.ErrNoQuorum, after: time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			lk, s := locktest.New(t, 3, &redlock.Options{ConnectWait: connectWait})
			acquire(t, s.Open(t, nil), "x", nil)
			if !c.contended {
				for _, n := range s.Nodes[1:] {
					n.Down(true)
					defer n.Down(false)
				}
			}
			start := time.Now()
			_, err := lk.Acquire(t.Context(), "x", &redlock.AcquireOptions{Wait: c.wait})
			if took := time.Since(start); !errors.Is(err, c.is) || took < c.after || took > c.after+200*time.Millisecond {
				t.Errorf("%+v: %v after %v", c, err, took)
			}
		})
	}
}

func heapInUse() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// TestEveryEndOfALeaseEndsItsRenewal: released, run out, lost, not released at
// all, failed to be released, or moved: no timer and no goroutine goes on.
// Faults: B51.
func TestEveryEndOfALeaseEndsItsRenewal(t *testing.T) {
	ends := map[string]func(*testing.T, *redlock.Locker, *locktest.Service, *redlock.Lease){
		"released": func(t *testing.T, _ *redlock.Locker, _ *locktest.Service, l *redlock.Lease) {
			if err := l.Release(t.Context()); err != nil {
				t.Error(err)
			}
		},
		"lost": func(_ *testing.T, _ *redlock.Locker, s *locktest.Service, l *redlock.Lease) {
			for _, n := range s.Nodes {
				n.Delete("redlock:{" + l.Name() + "}")
			}
			<-l.Context().Done()
		},
		"lost and released": func(t *testing.T, _ *redlock.Locker, s *locktest.Service, l *redlock.Lease) {
			for _, n := range s.Nodes {
				n.Delete("redlock:{" + l.Name() + "}")
			}
			<-l.Context().Done()
			if err := l.Release(t.Context()); !errors.Is(err, redlock.ErrLost) {
				t.Errorf("got error %v, want ErrLost", err)
			}
		},
		"max hold": func(_ *testing.T, _ *redlock.Locker, _ *locktest.Service, l *redlock.Lease) {
			time.Sleep(time.Minute)
			<-l.Context().Done()
		},
		"release failed": func(t *testing.T, _ *redlock.Locker, s *locktest.Service, l *redlock.Lease) {
			for _, n := range s.Nodes {
				n.Freeze()
				defer n.Thaw()
			}
			if err := l.Release(t.Context()); !errors.Is(err, redlock.ErrNoQuorum) || !redlock.MayBeHeld(err) {
				t.Errorf("got error %v, want ErrNoQuorum for a lock that may be held", err)
			}
		},
		"moved": func(t *testing.T, _ *redlock.Locker, _ *locktest.Service, l *redlock.Lease) {
			if _, err := l.Handle(); err != nil {
				t.Error(err)
			}
		},
	}
	for name, end := range ends {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var calls atomic.Int64
				lk, s := locktest.New(t, 3, &redlock.Options{Observer: func(e redlock.Event) {
					if e.Kind == redlock.EventExtended || e.Kind == redlock.EventExtendFailed {
						calls.Add(1)
					}
				}})
				acquire(t, lk, "still held", nil) // so that the Locker itself is not idle
				before := countGoroutines()
				for i := range 25 {
					l := acquire(t, lk, fmt.Sprint("x", i), &redlock.AcquireOptions{MaxHold: 30 * time.Second})
					end(t, lk, s, l)
					time.Sleep(4 * time.Second) // the other lease is renewed in between
				}
				time.Sleep(time.Minute)
				renewals := calls.Load()
				time.Sleep(time.Minute)
				if n := calls.Load() - renewals; n < 15 || n > 25 {
					t.Errorf("%d renewals in a minute, want those of one lease", n)
				}
				synctest.Wait() // what falls on this very moment is over
				if more := countGoroutines() - before; more > 10 {
					t.Errorf("%d goroutines more", more)
				}
			})
		})
	}
}

// countGoroutines counts while the collector rests. While that frees the stacks of goroutines
// that have ended, runtime.NumGoroutine takes them for living.
func countGoroutines() int {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	return runtime.NumGoroutine()
}

// scaled is short in an ordinary run, and long in a soak.
func scaled[T any](short, long T) T {
	if soak.On() {
		return long
	}
	return short
}
