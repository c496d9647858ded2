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
	"example.com/redlock/backend"
	"example.com/redlock/fence"
	"example.com/redlock/internal/engine"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/quorum"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/locktest"
)

func acquireAll(t *testing.T, lk *redlock.Locker, o *redlock.AcquireOptions, names ...string) *redlock.Leases {
	t.Helper()
	s, err := lk.AcquireAll(t.Context(), names, o)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// failedNames are the names that err, a LeasesError about op, is about.
func failedNames(t *testing.T, err error, op string) []string {
	t.Helper()
	var e *redlock.LeasesError
	if !errors.As(err, &e) || e.Op != op {
		t.Fatalf("%v is no LeasesError about %s", err, op)
	}
	var names []string
	for _, f := range e.Failed {
		names = append(names, f.Name)
	}
	return names
}

// wantNames demands that err is about op and exactly these names, and is want.
func wantNames(t *testing.T, err error, op string, want error, names ...string) {
	t.Helper()
	if got := failedNames(t, err, op); !slices.Equal(got, names) || !errors.Is(err, want) {
		t.Errorf("%v: about %q, want %q and %v", err, got, names, want)
	}
}

// wantStored demands that n nodes store each of names, once those have been told
// that did not make the quorum.
func wantStored(t *testing.T, s *locktest.Service, n int, names ...string) {
	t.Helper()
	synctest.Wait()
	for _, name := range names {
		if got := stored(s, name); got != n {
			t.Errorf("%d nodes store %q, want %d", got, name, n)
		}
	}
}

// deleteEverywhere deletes the lease of name by hand, once no grant is under way
// that would store it again.
func deleteEverywhere(s *locktest.Service, name string) {
	synctest.Wait()
	for _, n := range s.Nodes {
		n.Delete("redlock:{" + name + "}")
	}
}

func TestManyNamesAreHeldAsOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		type key struct{}
		ctx, cancel := context.WithCancel(context.WithValue(t.Context(), key{}, "value"))
		set, err := lk.AcquireAll(ctx, []string{"c", "a", "b", "a", "c"}, nil)
		if err != nil {
			t.Fatal(err)
		}
		cancel() // bounds the wait only
		if got := set.Names(); !slices.Equal(got, []string{"a", "b", "c"}) {
			t.Errorf("names %q", got)
		}
		time.Sleep(5 * time.Minute)
		if set.Context().Err() != nil || set.Context().Value(key{}) != "value" {
			t.Errorf("context: %v, value %v", context.Cause(set.Context()), set.Context().Value(key{}))
		}
		wantStored(t, s, 3, "a", "b", "c")
		if left := time.Until(set.Deadline()); left < 6*time.Second || left > 10*time.Second {
			t.Errorf("%v left", left)
		}
		for _, name := range set.Names() {
			status, err := lk.Inspect(t.Context(), name)
			if err != nil || status.Token == 0 || set.Token(name) != status.Token {
				t.Errorf("token of %q is %v, the nodes say %v (%v)", name, set.Token(name), status.Token, err)
			}
		}
		if set.Token("aa") != 0 || set.TokenByClock() {
			t.Errorf("token of a name not held: %v; by clock: %v", set.Token("aa"), set.TokenByClock())
		}
		for range 2 {
			if err := set.Release(t.Context()); err != nil {
				t.Errorf("Release: %v", err)
			}
		}
		if got := context.Cause(set.Context()); !errors.Is(got, redlock.ErrReleased) {
			t.Errorf("context ended with %v", got)
		}
		if err := set.Extend(t.Context()); !errors.Is(err, redlock.ErrReleased) {
			t.Errorf("Extend after Release: got %v, want ErrReleased", err)
		}
		wantStored(t, s, 0, "a", "b", "c")
	})
}

// The release of a set does not stop at a name that was lost.
// Faults: B14.
func TestOneLostNameKeepsNoOtherFromBeingReleased(t *testing.T) {
	for _, gone := range []string{"a", "b", "c"} {
		synctest.Test(t, func(t *testing.T) {
			lk, s := locktest.New(t, 3, nil)
			set := acquireAll(t, lk, nil, "a", "b", "c")
			deleteEverywhere(s, gone)
			for range 2 { // a repeated call gives the first result
				wantNames(t, set.Release(t.Context()), "release", redlock.ErrLost, gone)
			}
			wantStored(t, s, 0, "a", "b", "c")
			free := acquireAll(t, s.Open(t, nil), &redlock.AcquireOptions{Wait: redlock.NoWait}, "a", "b", "c")
			if err := free.Release(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
}

// Names for which too few nodes answer are all named, after the time of one.
func TestReleaseOfASetWithoutAQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		set := acquireAll(t, lk, nil, "a", "b", "c")
		wantStored(t, s, 3, "a", "b", "c")
		for _, n := range s.Nodes[1:] {
			n.Freeze()
			defer n.Thaw()
		}
		begin := time.Now()
		err := set.Release(t.Context())
		wantNames(t, err, "release", redlock.ErrNoQuorum, "a", "b", "c")
		if took := time.Since(begin); !redlock.MayBeHeld(err) || took > time.Second {
			t.Errorf("may be held: %v, after %v, want as soon as for a single name", redlock.MayBeHeld(err), took)
		}
	})
}

// Who gives up between two names keeps none, at whatever moment.
// Faults: B15.
func TestCancelledBetweenTwoNamesNoneIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		held := acquire(t, s.Open(t, nil), "y", nil)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		set, err := lk.AcquireAll(ctx, []string{"y", "x"}, &redlock.AcquireOptions{OnWait: func(redlock.Wait) {
			wantStored(t, s, 3, "x") // the first is held, the second waited for
			cancel()
		}})
		if set != nil || !errors.Is(err, context.Canceled) {
			t.Fatalf("AcquireAll returned %v, %v, want no set and context.Canceled", set, err)
		}
		wantNames(t, err, "acquire", redlock.ErrHeld, "y")
		wantStored(t, s, 0, "x")
		free(t, held)
		wantStored(t, s, 0, "x", "y")
	})
	for after := range 40 {
		synctest.Test(t, func(t *testing.T) {
			lk, s := locktest.New(t, 3, nil)
			for _, n := range s.Nodes {
				n.Delay(time.Millisecond)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Duration(after)*250*time.Microsecond)
			defer cancel()
			set, err := lk.AcquireAll(ctx, []string{"x", "y", "z"}, nil)
			if err == nil {
				err = set.Release(t.Context())
			} else if set != nil || !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("cancelled after %d/4 ms: %v, %v", after, set, err)
			}
			time.Sleep(10 * time.Millisecond) // what is undone in the background
			wantStored(t, s, 0, "x", "y", "z")
			if t.Failed() {
				t.Logf("cancelled after %d/4 ms: %v", after, err)
			}
		})
	}
}

// atOnce is longer than any wait for callers that hold for milliseconds, as long as they
// are woken: after a second a waiter looks for itself.
const atOnce = time.Second

// Two callers name the same in opposite order.
// Faults: B15.
func TestOppositeOrdersDoNotBlockEachOtherAtScale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		for _, n := range s.Nodes { // so that one can come between the other's two names
			n.Delay(time.Millisecond)
		}
		ctx, cancel := context.WithTimeout(t.Context(), scaled(6*time.Second, time.Minute))
		defer cancel()
		var wg sync.WaitGroup
		for i, names := range [][]string{{"x", "y"}, {"y", "x"}} {
			lk := []*redlock.Locker{lk, s.Open(t, nil)}[i]
			wg.Go(func() {
				rnd := rand.New(rand.NewPCG(1, uint64(names[0][0])))
				for count := 0; ; count++ {
					wait, cancel := context.WithTimeout(ctx, atOnce)
					set, err := lk.AcquireAll(wait, names, nil)
					cancel()
					if err != nil {
						if ctx.Err() == nil || count < 100 {
							t.Errorf("%q: stalled after %d: %v", names, count, err)
						}
						return
					}
					time.Sleep(5 * time.Millisecond)
					if err := set.Release(t.Context()); err != nil {
						t.Error(err)
					}
					time.Sleep(time.Duration(rnd.Int64N(int64(40 * time.Millisecond)))) // let the other one in
				}
			})
		}
		wg.Wait()
		time.Sleep(10 * time.Millisecond) // what is undone in the background
		wantStored(t, s, 0, "x", "y")
	})
}

// room is who believes to hold which names, by mode.
type room struct {
	t                *testing.T
	mu               sync.Mutex
	readers, writers map[string]int
	together         int // readers that came to others
}

func (r *room) enter(mode redlock.Mode, names []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range names {
		if r.writers[name] > 0 || mode == redlock.Exclusive && r.readers[name] > 0 {
			r.t.Errorf("mode %v: %q is held by %d readers and %d writers", mode, name, r.readers[name], r.writers[name])
		}
		if mode == redlock.Exclusive {
			r.writers[name]++
			continue
		}
		if r.readers[name]++; r.readers[name] > 1 {
			r.together++
		}
	}
}

func (r *room) leave(mode redlock.Mode, names []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	who := r.readers
	if mode == redlock.Exclusive {
		who = r.writers
	}
	for _, name := range names {
		who[name]--
	}
}

// TestAnyMixOfCallersAtScale: sets and single leases, to read and to write, of names that
// overlap. None waits for long, and who writes is alone.
// Faults: B15.
func TestAnyMixOfCallersAtScale(t *testing.T) {
	const workers = 12
	synctest.Test(t, func(t *testing.T) {
		_, s := locktest.New(t, 3, nil)
		for i, n := range s.Nodes { // so that votes split
			n.Delay(time.Duration(i+1) * time.Millisecond)
		}
		lockers := []*redlock.Locker{s.Open(t, nil), s.Open(t, nil), s.Open(t, nil)}
		r := &room{t: t, readers: map[string]int{}, writers: map[string]int{}}
		var wg sync.WaitGroup
		for worker := range workers {
			rnd := rand.New(rand.NewPCG(15, uint64(worker)))
			lk := lockers[worker%len(lockers)]
			wg.Go(func() {
				for range scaled(15, 200) {
					names := []string{"a", "b", "c", "d"}
					rnd.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
					names = names[:1+rnd.IntN(len(names))]
					o := &redlock.AcquireOptions{Mode: []redlock.Mode{redlock.Exclusive, redlock.Shared}[rnd.IntN(2)], Wait: time.Second} // a push tells them, no heartbeat
					var held interface{ Release(context.Context) error }
					if len(names) == 1 {
						held = acquire(t, lk, names[0], o)
					} else {
						held = acquireAll(t, lk, o, names...)
					}
					r.enter(o.Mode, names)
					time.Sleep(time.Duration(rnd.IntN(10)) * time.Millisecond)
					r.leave(o.Mode, names)
					if err := held.Release(t.Context()); err != nil {
						t.Error(err)
					}
				}
			})
		}
		wg.Wait()
		if r.together == 0 {
			t.Error("no two have read together")
		}
		time.Sleep(time.Second) // what is undone in the background
		wantStored(t, s, 0, "a", "b", "c", "d")
	})
}

// checker watches who believes to hold which names.
type checker struct {
	t      *testing.T
	mu     sync.Mutex
	holder map[string]int
	last   map[string]fence.Token
}

func (c *checker) enter(worker int, set *redlock.Leases) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range set.Names() {
		if other, held := c.holder[name]; held {
			c.t.Errorf("%q is held by %d and %d", name, other, worker)
		}
		c.holder[name] = worker
		if token := set.Token(name); token <= c.last[name] {
			c.t.Errorf("%q: token %v after %v", name, token, c.last[name])
		}
		c.last[name] = set.Token(name)
	}
}

func (c *checker) leave(set *redlock.Leases) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range set.Names() {
		delete(c.holder, name)
	}
}

// Each lock has one holder at a time, and no caller waits for ever. A caller that fails holds nothing, and is
// told that another client holds one of the locks.
func TestRandomSetsThatOverlap(t *testing.T) {
	const workers, rounds = 8, 30
	all := []string{"a", "b", "c", "d", "e"}
	synctest.Test(t, func(t *testing.T) {
		_, s := locktest.New(t, 3, nil)
		for i, n := range s.Nodes { // so that votes split
			n.Delay(time.Duration(i+1) * time.Millisecond)
		}
		c := &checker{t: t, holder: map[string]int{}, last: map[string]fence.Token{}}
		var mu sync.Mutex
		count := map[string]int{}
		var wg sync.WaitGroup
		for worker := range workers {
			lk := s.Open(t, nil)
			r := rand.New(rand.NewPCG(15, uint64(worker)))
			wg.Go(func() {
				for range rounds {
					var names []string
					for range 1 + r.IntN(4) {
						names = append(names, all[r.IntN(len(all))])
					}
					// Nodes answer after whole milliseconds: no wait ends with an answer.
					wait := []time.Duration{0, 0, redlock.NoWait, 20*time.Millisecond + 500*time.Microsecond}[r.IntN(4)]
					ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
					set, err := lk.AcquireAll(ctx, names, &redlock.AcquireOptions{Wait: wait})
					cancel()
					outcome := "held"
					if err != nil {
						outcome = "failed"
						if wait == 0 || !errors.Is(err, redlock.ErrHeld) {
							t.Errorf("%q, wait %v: %v", names, wait, err)
						}
					} else {
						slices.Sort(names)
						if want := slices.Compact(names); !slices.Equal(set.Names(), want) {
							t.Errorf("asked for %q, holds %q", want, set.Names())
						}
						c.enter(worker, set)
						time.Sleep(time.Duration(r.IntN(20)) * time.Millisecond)
						c.leave(set)
						if err := set.Release(t.Context()); err != nil {
							t.Error(err)
						}
					}
					mu.Lock()
					count[outcome]++
					mu.Unlock()
				}
			})
		}
		wg.Wait()
		time.Sleep(time.Second) // what is undone in the background
		wantStored(t, s, 0, all...)
		if count["held"] == 0 || count["failed"] == 0 {
			t.Errorf("outcomes: %v", count)
		}
	})
}

func TestBadSetsAreRefusedBeforeAnyIO(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		many := make([]string, 10_001)
		for i := range many {
			many[i] = fmt.Sprint(i)
		}
		for _, n := range s.Nodes { // nothing that is sent would come back
			n.Freeze()
		}
		begin := time.Now()
		for what, names := range map[string][]string{
			"none": nil, "empty": {"a", ""}, "long": {"a", strings.Repeat("x", 513)},
			"in the namespace": {"a", "redlock:x"}, "too many": many,
		} {
			if set, err := lk.AcquireAll(t.Context(), names, nil); set != nil || !errors.Is(err, redlock.ErrBadOption) {
				t.Errorf("%s: AcquireAll returned %v, %v, want no set and ErrBadOption", what, set, err)
			}
		}
		o := &redlock.AcquireOptions{TTL: time.Hour}
		if set, err := lk.AcquireAll(t.Context(), []string{"a", "b"}, o); set != nil || !errors.Is(err, redlock.ErrBadOption) {
			t.Errorf("TTL: %v, %v", set, err)
		}
		if took := time.Since(begin); took != 0 {
			t.Errorf("took %v: something was sent", took)
		}
		for _, n := range s.Nodes {
			n.Thaw()
		}
		names := slices.Repeat(many[:2], len(many)) // duplicates do not count
		free := acquireAll(t, lk, nil, names...)
		if err := free.Release(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestASetThatDoesNotWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		acquire(t, s.Open(t, nil), "b", nil)
		set, err := lk.AcquireAll(t.Context(), []string{"a", "b", "c"}, &redlock.AcquireOptions{Wait: redlock.NoWait})
		if set != nil {
			t.Fatalf("AcquireAll returned %v, %v, want no set", set, err)
		}
		wantNames(t, err, "acquire", redlock.ErrHeld, "b")
		wantStored(t, s, 0, "a", "c")
	})
}

// TestTheWaitIsForTheWholeSet: a second name has what the first has left. If that
// is nothing, it is taken only if it is free.
func TestTheWaitIsForTheWholeSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		rival := s.Open(t, nil)
		a := acquire(t, rival, "a", nil)
		b := acquire(t, rival, "b", nil)
		time.AfterFunc(400*time.Millisecond, func() { _ = a.Release(context.Background()) })
		begin := time.Now()
		set, err := lk.AcquireAll(t.Context(), []string{"a", "b"}, &redlock.AcquireOptions{Wait: time.Second})
		if took := time.Since(begin); set != nil || !errors.Is(err, redlock.ErrHeld) || took != time.Second {
			t.Errorf("%v after %v", err, took)
		}
		free(t, b)
		slow := openSpy(t, s, &spy{before: func(string) { time.Sleep(time.Second) }})
		o := &redlock.AcquireOptions{Wait: time.Second + time.Millisecond}
		set = acquireAll(t, slow, o, "a", "b", "c")
		if err := set.Release(t.Context()); err != nil {
			t.Error(err)
		}
		acquire(t, rival, "c", nil)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err = slow.AcquireAll(ctx, []string{"a", "b", "c"}, o)
		wantNames(t, err, "acquire", redlock.ErrHeld, "c")
		if errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("waited on: %v", err)
		}
	})
}

// What is left of each is checked when the last one is there.
func TestASetIsReturnedWithTheValidityAskedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		rival := s.Open(t, nil)
		for wait := time.Second; wait < 15*time.Second; wait += 700 * time.Millisecond {
			held := acquire(t, rival, "b", nil)
			time.AfterFunc(wait, func() { _ = held.Release(context.Background()) })
			set := acquireAll(t, lk, &redlock.AcquireOptions{MinValidity: 9500 * time.Millisecond}, "a", "b")
			if left := time.Until(set.Deadline()); left < 9500*time.Millisecond {
				t.Errorf("waited %v: %v left", wait, left)
			}
			if err := set.Release(t.Context()); err != nil {
				t.Error(err)
			}
		}
	})
}

// Renewed while it is being taken, and not after.
func TestASetWithoutRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		held := acquire(t, s.Open(t, nil), "b", nil)
		time.AfterFunc(30*time.Second, func() { _ = held.Release(context.Background()) })
		set := acquireAll(t, lk, &redlock.AcquireOptions{NoRenew: true}, "a", "b")
		for range 3 {
			time.Sleep(5 * time.Second)
			if err := set.Extend(t.Context()); err != nil {
				t.Fatal(err)
			}
			if left := time.Until(set.Deadline()); left < 9*time.Second {
				t.Errorf("%v left after Extend", left)
			}
		}
		begin := time.Now()
		<-set.Context().Done()
		if took := time.Since(begin); took > 10*time.Second || !errors.Is(context.Cause(set.Context()), redlock.ErrLost) {
			t.Errorf("ended after %v with %v", took, context.Cause(set.Context()))
		}
		time.Sleep(time.Second)
		wantStored(t, s, 0, "a", "b")
	})
}

// With NoRenew, a set that was waited for must have half of its TTL left, because nothing extends it later.
func TestASetWithoutRenewalThatIsHandedOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		held := acquire(t, s.Open(t, nil), "b", nil)
		time.AfterFunc(2500*time.Millisecond, func() { _ = held.Release(context.Background()) })
		set := acquireAll(t, lk, &redlock.AcquireOptions{NoRenew: true, MinValidity: time.Second}, "a", "b")
		if left := time.Until(set.Deadline()); left < 5*time.Second {
			t.Errorf("%v left", left)
		}
	})
}

// TestASetIsLostAsOne: the context ends with the first, nothing is given back
// under whoever works, and what is left is not kept up.
func TestASetIsLostAsOne(t *testing.T) {
	for _, gone := range []string{"a", "b", "c"} {
		synctest.Test(t, func(t *testing.T) {
			lk, s := locktest.New(t, 3, nil)
			set := acquireAll(t, lk, nil, "a", "b", "c")
			others := slices.DeleteFunc(set.Names(), func(name string) bool { return name == gone })
			deleteEverywhere(s, gone)
			<-set.Context().Done()
			var q *redlock.QuorumError
			if cause := context.Cause(set.Context()); !errors.Is(cause, redlock.ErrLost) || !errors.As(cause, &q) || q.Name != gone {
				t.Errorf("context ended with %v", cause)
			}
			wantStored(t, s, 3, others...)
			if err := set.Extend(t.Context()); !errors.Is(err, redlock.ErrLost) {
				t.Errorf("Extend: got %v, want ErrLost", err)
			}
			time.Sleep(11 * time.Second) // an extension may have been under way
			wantStored(t, s, 0, others...)
			if err := set.Release(t.Context()); !errors.Is(err, redlock.ErrLost) {
				t.Errorf("Release: got %v, want ErrLost", err)
			}
		})
	}
	synctest.Test(t, func(t *testing.T) { // Release does not wait for the TTL
		lk, s := locktest.New(t, 3, nil)
		set := acquireAll(t, lk, nil, "a", "b", "c")
		deleteEverywhere(s, "b")
		<-set.Context().Done()
		wantNames(t, set.Release(t.Context()), "release", redlock.ErrLost, "b")
		wantStored(t, s, 0, "a", "b", "c")
	})
}

// Extend of a set is of all of them: one that is gone ends the set.
func TestExtendOfASetNamesWhatIsGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		set := acquireAll(t, lk, &redlock.AcquireOptions{NoRenew: true}, "a", "b", "c")
		deleteEverywhere(s, "b")
		wantNames(t, set.Extend(t.Context()), "extend", redlock.ErrLost, "b")
		if got := context.Cause(set.Context()); !errors.Is(got, redlock.ErrLost) {
			t.Errorf("context ended with %v", got)
		}
	})
}

// TestLossWhileTheNextIsWaitedFor: the error is the loss, not a cancellation
// that the caller knows nothing of.
func TestLossWhileTheNextIsWaitedFor(t *testing.T) {
	for _, plain := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			_, s := locktest.New(t, 3, nil)
			acquire(t, s.Open(t, nil), "b", nil)
			lk := openSpy(t, s, &spy{plainErrors: plain})
			set, err := lk.AcquireAll(t.Context(), []string{"a", "b"}, &redlock.AcquireOptions{
				TTL:    150 * time.Millisecond, // a renewal finds the loss before the lock is given back
				OnWait: func(redlock.Wait) { deleteEverywhere(s, "a") },
			})
			if set != nil || errors.Is(err, context.Canceled) {
				t.Fatalf("AcquireAll returned %v, %v, want no set and no context.Canceled", set, err)
			}
			wantNames(t, err, "acquire", redlock.ErrLost, "b", "a")
			if text := err.Error(); strings.Count(text, "lease lost") != 1 || strings.Count(text, `"a"`) != 1 {
				t.Errorf("the loss is not said once: %s", text)
			}
			wantStored(t, s, 0, "a")
			wantStored(t, s, 3, "b")
		})
	}
}

// TestLossWhenTheLastIsTaken: all or none, also when the loss of one is noticed
// in the moment in which the last is granted, or the caller gives up.
func TestLossWhenTheLastIsTaken(t *testing.T) {
	for _, cancelled := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			_, s := locktest.New(t, 3, nil)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			b := &spy{}
			b.before = func(name string) {
				if name != "b" {
					return
				}
				time.Sleep(time.Millisecond) // a is acquired meanwhile
				deleteEverywhere(s, "a")
				if err := b.lease(0).Extend(t.Context()); !errors.Is(err, redlock.ErrLost) {
					t.Errorf("Extend of what is gone: got %v, want ErrLost", err)
				}
				if cancelled {
					cancel()
				}
			}
			b.deaf = !cancelled
			set, err := openSpy(t, s, b).AcquireAll(ctx, []string{"a", "b"}, nil)
			if set != nil || errors.Is(err, context.Canceled) != cancelled {
				t.Fatalf("cancelled %v: %v, %v", cancelled, set, err)
			}
			wantNames(t, err, "acquire", redlock.ErrLost, "b", "a")
			wantStored(t, s, 0, "a", "b")
		})
	}
}

func TestMaxHoldOfASet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		held := acquire(t, s.Open(t, nil), "b", nil)
		time.AfterFunc(20*time.Second, func() { _ = held.Release(context.Background()) })
		set := acquireAll(t, lk, &redlock.AcquireOptions{MaxHold: 15 * time.Second}, "a", "b")
		begin := time.Now()
		<-set.Context().Done()
		if took := time.Since(begin); took != 15*time.Second || !errors.Is(context.Cause(set.Context()), redlock.ErrMaxHold) {
			t.Errorf("ended after %v with %v", took, context.Cause(set.Context()))
		}
		wantStored(t, s, 3, "a", "b")
		if err := set.Extend(t.Context()); !errors.Is(err, redlock.ErrMaxHold) {
			t.Errorf("Extend: got %v, want ErrMaxHold", err)
		}
		time.Sleep(11 * time.Second)
		wantStored(t, s, 0, "a", "b")
	})
}

func TestCloseEndsSets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		held := acquireAll(t, lk, nil, "x", "y")
		acquire(t, s.Open(t, nil), "b", nil)
		waiting := make(chan struct{})
		var once sync.Once
		done := make(chan error)
		go func() {
			_, err := lk.AcquireAll(context.Background(), []string{"a", "b"}, &redlock.AcquireOptions{
				OnWait: func(redlock.Wait) { once.Do(func() { close(waiting) }) },
			})
			done <- err
		}()
		<-waiting
		context.AfterFunc(held.Context(), func() { _ = held.Release(t.Context()) })
		if err := lk.Close(t.Context()); err != nil {
			t.Errorf("Close: %v", err)
		}
		err := <-done
		if errors.Is(err, context.Canceled) {
			t.Errorf("%v is the caller's", err)
		}
		wantNames(t, err, "acquire", redlock.ErrClosed, "b")
		if got := context.Cause(held.Context()); !errors.Is(got, redlock.ErrClosed) {
			t.Errorf("the set's context ended with %v", got)
		}
		wantStored(t, s, 0, "a", "x", "y")
		if _, err := lk.AcquireAll(t.Context(), []string{"a"}, nil); !errors.Is(err, redlock.ErrClosed) {
			t.Errorf("AcquireAll of a Locker that is closed: got %v, want ErrClosed", err)
		}
	})
}

// spy is a backend that notes what it is asked, and that can do what is allowed
// to others: give errors without any detail, not hear the end of a context in
// time, or be late to tell of a loss.
type spy struct {
	engine.Backend
	plainErrors, deaf bool
	late              bool
	before            func(name string)

	mu     sync.Mutex // guards the fields below while a call is in progress
	asked  []contract.Request
	leases []contract.Lease
}

func (s *spy) Acquire(ctx context.Context, r contract.Request) (contract.Lease, error) {
	s.mu.Lock()
	s.asked = append(s.asked, r)
	s.mu.Unlock()
	if s.before != nil {
		s.before(r.Name)
	}
	if s.deaf {
		ctx = context.WithoutCancel(ctx)
	}
	r.Mode = backend.Exclusive
	if s.late {
		r.Lost = func(error) {}
	}
	l, err := s.Backend.Acquire(ctx, r)
	switch {
	case err == nil:
		s.mu.Lock()
		s.leases = append(s.leases, l)
		s.mu.Unlock()
	case s.plainErrors && ctx.Err() != nil:
		err = ctx.Err()
	case s.plainErrors:
		err = lockerr.ErrHeld
	}
	return l, err
}

func (s *spy) lease(i int) contract.Lease {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.leases[i]
}

// openSpy returns a Locker over s, with the quorum behind it.
func openSpy(t *testing.T, service *locktest.Service, s *spy) *redlock.Locker {
	var nodes []quorum.Node
	for _, n := range service.Nodes {
		nodes = append(nodes, n.(*memnode.Node).Client())
	}
	b, err := quorum.New(nodes, &quorum.Config{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	s.Backend = b
	lk, err := hidden.NewLocker(s, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := lk.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return lk
}

// A set asks for each name with what the options say. It waits only for the first, and tries the others.
func TestASetAsksForEachName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, s := locktest.New(t, 3, nil)
		b := &spy{plainErrors: true}
		lk := openSpy(t, s, b)
		o := &redlock.AcquireOptions{Mode: redlock.Shared, Owner: "host a", TTL: 3 * time.Second, MaxAttempts: 7}
		set := acquireAll(t, lk, o, "c", "b", "a")
		slices.SortFunc(b.asked, func(x, y contract.Request) int { return strings.Compare(x.Name, y.Name) })
		for i, want := range []contract.Request{{Name: "a", MaxAttempts: 7}, {Name: "b", MaxAttempts: 1, NoWait: true}, {Name: "c", MaxAttempts: 1, NoWait: true}} {
			r := b.asked[i]
			if r.Name != want.Name || r.Mode != backend.Shared || r.Owner != o.Owner || r.TTL != o.TTL ||
				r.MaxAttempts != want.MaxAttempts || r.NoWait != want.NoWait {
				t.Errorf("asked for %+v", r)
			}
		}
		for range 50 { // each is renewed at times of its own
			time.Sleep(700 * time.Millisecond)
			first := slices.MinFunc(b.leases, func(x, y contract.Lease) int { return x.Deadline().Compare(y.Deadline()) }).Deadline()
			if got := set.Deadline(); !got.Equal(first) {
				t.Errorf("deadline %v, want the earliest, %v", got, first)
			}
		}
		_, err := lk.AcquireAll(t.Context(), []string{"b"}, &redlock.AcquireOptions{Wait: redlock.NoWait})
		if err == nil || err.Error() != `redlock: acquire all: "b": held by another client` {
			t.Errorf("an error without a name of its own: %v", err)
		}
		if err := set.Release(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// A name of its own has each, and its error says it once.
func TestLeasesErrorSaysEachThingOnce(t *testing.T) {
	err := &redlock.LeasesError{Op: "release", Failed: []redlock.NameError{
		{Name: "a", Err: &redlock.QuorumError{Op: "release", Name: "a", Reasons: []error{redlock.ErrLost}}},
		{Name: "b", Err: redlock.ErrNoQuorum},
	}}
	const want = `redlock: release all: release "a": lease lost; "b": unavailable`
	if err.Error() != want {
		t.Errorf("%s, want %s", err, want)
	}
	var of *redlock.NameError
	if !errors.As(err, &of) || of.Name != "a" || !errors.Is(err, redlock.ErrNoQuorum) {
		t.Errorf("%v: first name %v", err, of)
	}
}

// A key may remain of a name that was taken and could not be given back, although
// nothing remains of the one that it failed for.
func TestMayBeHeldOfASet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, s := locktest.New(t, 3, nil)
		lk := openSpy(t, s, &spy{plainErrors: true})
		acquire(t, s.Open(t, nil), "b", nil)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		_, err := lk.AcquireAll(ctx, []string{"a", "b"}, &redlock.AcquireOptions{OnWait: func(redlock.Wait) {
			wantStored(t, s, 3, "a")
			for _, n := range s.Nodes[1:] {
				n.Freeze()
			}
			cancel()
		}})
		wantNames(t, err, "acquire", context.Canceled, "b", "a")
		if !errors.Is(err, redlock.ErrNoQuorum) || !redlock.MayBeHeld(err) {
			t.Errorf("%v; may be held: %v", err, redlock.MayBeHeld(err))
		}
		for _, n := range s.Nodes[1:] {
			n.Thaw()
		}
		wantStored(t, s, 0, "a")
	})
}

// TestAnOnWaitThatPanics while a set is taken: what was taken before is given back.
func TestAnOnWaitThatPanics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		held := acquire(t, s.Open(t, nil), "b", nil)
		func() {
			defer func() { _ = recover() }()
			_, _ = lk.AcquireAll(t.Context(), []string{"a", "b"}, &redlock.AcquireOptions{OnWait: func(redlock.Wait) { panic("callback") }})
		}()
		synctest.Wait()
		if n := stored(s, "a"); n > 0 {
			t.Errorf("%d nodes store a", n)
		}
		free(t, held)
	})
}

// TestTheWaitIsUsedUp by the first name, and then no quorum answers: the second is tried for a
// second.
func TestTheWaitIsUsedUp(t *testing.T) {
	late, longest := 0, time.Duration(0)
	for range 50 {
		synctest.Test(t, func(t *testing.T) {
			_, s := locktest.New(t, 3, nil)
			var armed atomic.Bool
			lk := s.Open(t, &redlock.Options{Observer: func(e redlock.Event) {
				if armed.Load() && e.Kind == redlock.EventAcquired {
					for _, n := range s.Nodes {
						n.Freeze()
					}
				}
			}})
			free(t, acquire(t, lk, "warm", nil))
			for _, n := range s.Nodes {
				n.Delay(5 * time.Millisecond)
			}
			armed.Store(true)
			began := time.Now()
			_, _ = lk.AcquireAll(t.Context(), []string{"a", "b"}, &redlock.AcquireOptions{Wait: 5 * time.Millisecond})
			took := time.Since(began)
			for _, n := range s.Nodes {
				n.Thaw()
			}
			if took > 2*time.Second {
				late++
				longest = max(longest, took)
			}
		})
	}
	if late > 0 {
		t.Errorf("a Wait of 5 ms took up to %v, %d times of 50 longer than 2 s", longest, late)
	}
}
