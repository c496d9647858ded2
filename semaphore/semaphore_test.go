package semaphore_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/locktest"
	"example.com/redlock/semaphore"
)

// roundTrip is the time to the nodes and back. Without one, no two requests would overlap.
const roundTrip = 20 * time.Millisecond

func open(t *testing.T, o *redlock.Options) (*redlock.Locker, *locktest.Service) {
	lk, service := locktest.New(t, 3, o)
	for _, node := range service.Nodes {
		node.Delay(roundTrip / 2)
		node.DelayReplies(roundTrip / 2)
	}
	return lk, service
}

func mustNew(t *testing.T, lk *redlock.Locker, n int) *semaphore.Semaphore {
	t.Helper()
	s, err := semaphore.New(lk, "x", n)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// fill takes n slots, and returns them by index.
func fill(t *testing.T, s *semaphore.Semaphore, n int) []*semaphore.Slot {
	t.Helper()
	slots := make([]*semaphore.Slot, n)
	for range n {
		slot, err := s.Acquire(t.Context(), &semaphore.Options{Owner: "holder", Wait: time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		slots[slot.Index] = slot
	}
	return slots
}

// wantHeld checks that these locks are held and no others, and that nobody waits for a slot.
func wantHeld(t *testing.T, lk *redlock.Locker, names ...string) {
	t.Helper()
	list, err := lk.List(t.Context(), "")
	var held []string
	for _, st := range list {
		held = append(held, st.Name)
		if st, _ := lk.Inspect(t.Context(), st.Name); st.Waiting > 0 {
			t.Errorf("%d wait for %s", st.Waiting, st.Name)
		}
	}
	if err != nil || !slices.Equal(held, names) {
		t.Errorf("held are %q, want %q: %v", held, names, err)
	}
}

func TestErrorForALongNameSuggestsAHash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := open(t, nil)
		_, lockErr := lk.Acquire(t.Context(), strings.Repeat("x", 513), nil)
		_, semaphoreErr := semaphore.New(lk, strings.Repeat("x", 501), 1)
		for _, err := range []error{lockErr, semaphoreErr} {
			if !errors.Is(err, redlock.ErrBadOption) || !strings.Contains(err.Error(), "hash") {
				t.Errorf("got %v, want ErrBadOption with the advice to hash the name", err)
			}
		}
	})
}

func TestBadArgumentsAreRefusedBeforeAnyIO(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := open(t, nil)
		began := time.Now()
		for _, c := range []struct {
			name string
			n    int
		}{{"x", 0}, {"x", -1}, {"x", 257}, {"", 1}, {strings.Repeat("x", 501), 1}} {
			if _, err := semaphore.New(lk, c.name, c.n); !errors.Is(err, redlock.ErrBadOption) {
				t.Errorf("New with %d slots and a name of %d bytes returned %v, want ErrBadOption", c.n, len(c.name), err)
			}
		}
		s, err := semaphore.New(lk, strings.Repeat("x", 500), semaphore.MaxSlots)
		if err != nil {
			t.Fatal(err)
		}
		for _, o := range []semaphore.Options{{Wait: -time.Second}, {TTL: time.Hour}, {Owner: "\n", Wait: redlock.NoWait}} {
			if _, err := s.Acquire(t.Context(), &o); !errors.Is(err, redlock.ErrBadOption) {
				t.Errorf("Acquire with %+v returned %v, want ErrBadOption", o, err)
			}
		}
		if err := s.Do(t.Context(), nil, nil); !errors.Is(err, redlock.ErrBadOption) {
			t.Errorf("Do without a body returned %v, want ErrBadOption", err)
		}
		if took := time.Since(began); took != 0 {
			t.Errorf("the nodes were asked: %v", took)
		}
		fill(t, s, 1) // the longest name fits
	})
}

// Some callers do not wait, some give up, and some have a smaller n. A node is down for a while.
func TestNeverMoreThanN(t *testing.T) {
	for seed := range uint64(2) {
		cryptotest.SetGlobalRandom(t, seed)
		synctest.Test(t, func(t *testing.T) {
			const n = 5
			lk, service := open(t, nil)
			var (
				wg     sync.WaitGroup
				inUse  [n]atomic.Bool
				served [n]atomic.Int32
			)
			for i := range uint64(20) {
				random := rand.New(rand.NewPCG(seed, i))
				s := mustNew(t, service.Open(t, nil), n-int(i%4/3))
				work := func(_ context.Context, slot *semaphore.Slot) error {
					if inUse[slot.Index].Swap(true) {
						t.Errorf("two have slot %d", slot.Index)
					}
					served[slot.Index].Add(1)
					time.Sleep(time.Duration(random.IntN(3000)) * time.Millisecond)
					inUse[slot.Index].Store(false)
					return nil
				}
				wg.Go(func() {
					for range 4 {
						wait := []time.Duration{0, 0, redlock.NoWait, time.Second}[random.IntN(4)]
						err := s.Do(t.Context(), &semaphore.Options{Wait: wait}, work)
						if gaveUp := wait != 0 && errors.Is(err, redlock.ErrHeld); err != nil && !gaveUp {
							t.Error(err)
						}
					}
				})
			}
			time.Sleep(3 * time.Second)
			service.Nodes[seed].Down(true)
			wg.Wait()
			for i := range served {
				if served[i].Load() == 0 {
					t.Errorf("slot %d was never used", i)
				}
			}
			wantHeld(t, lk)
		})
	}
}

func TestCallersAreServedInOrderWhicheverSlotIsFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n, callers = 4, 8
		lk, service := open(t, nil)
		s := mustNew(t, lk, n)
		slots := fill(t, s, n)
		won := make(chan *semaphore.Slot)
		var positions [callers]atomic.Int32
		for i := range callers {
			positions[i].Store(-1)
			s := mustNew(t, service.Open(t, nil), n)
			o := &semaphore.Options{Owner: fmt.Sprint(i), OnWait: func(w redlock.Wait) {
				positions[i].Store(int32(w.Position))
				if w.Owner != "" {
					t.Errorf("%q is named as the holder", w.Owner)
				}
			}}
			go func() {
				slot, _ := s.Acquire(t.Context(), o)
				won <- slot
			}()
			time.Sleep(2 * time.Second)
		}

		st, err := s.Inspect(t.Context())
		if err != nil || st.Waiting != callers || len(st.Line) != callers {
			t.Fatalf("Inspect returned %+v, %v, want %d waiters, all of them in Line", st, err, callers)
		}
		for i := range callers {
			if st.Line[i].Owner != fmt.Sprint(i) || int(positions[i].Load()) != i {
				t.Errorf("position %d has caller %q, and caller %[1]d was told position %[3]d, want %[1]d for both", i, st.Line[i].Owner, positions[i].Load())
			}
		}
		for i, slot := range slots {
			if got := st.Slots[i]; !got.Held || got.Owner != "holder" || got.Token != slot.Token() {
				t.Errorf("slot %d has the status %+v, want it held by \"holder\" with token %d", i, got, slot.Token())
			}
		}

		for i, index := range []int{3, 0, 0, 2, 1, 3, 2, 1} {
			before := slots[index]
			_ = before.Release(t.Context())
			if _, err := s.TryAcquire(t.Context(), nil); !errors.Is(err, redlock.ErrHeld) {
				t.Fatalf("a caller that does not wait has passed the queue: %v", err)
			}
			next := <-won
			if next.Owner() != fmt.Sprint(i) || next.Index != index || next.Token() <= before.Token() {
				t.Fatalf("caller %s got slot %d with token %d, want caller %d, slot %d and a token above %d",
					next.Owner(), next.Index, next.Token(), i, index, before.Token())
			}
			slots[index] = next
			time.Sleep(time.Second)
		}
	})
}

func TestCallersThatComeAtOnceGetAllSlots(t *testing.T) {
	for _, wait := range []time.Duration{redlock.NoWait, time.Second} {
		synctest.Test(t, func(t *testing.T) {
			const n = 20
			lk, service := open(t, nil)
			var wg sync.WaitGroup
			for range n {
				s := mustNew(t, service.Open(t, nil), n)
				wg.Go(func() {
					if _, err := s.Acquire(t.Context(), &semaphore.Options{Wait: wait}); err != nil {
						t.Errorf("Acquire with Wait %v returned %v, want a slot", wait, err)
					}
				})
			}
			wg.Wait()
			if _, err := mustNew(t, lk, n).TryAcquire(t.Context(), nil); !errors.Is(err, redlock.ErrHeld) {
				t.Errorf("TryAcquire on the full semaphore returned %v, want ErrHeld", err)
			}
		})
	}
}

func TestOneOfManySlotsCostsLittle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n = semaphore.MaxSlots
		lk, _ := open(t, nil)
		s := mustNew(t, lk, n)
		fill(t, s, 1)
		wantHeld(t, lk, "x#0")
		for i := 1; i < n-1; i++ {
			if _, err := lk.Acquire(t.Context(), fmt.Sprint("x#", i), nil); err != nil {
				t.Fatal(err)
			}
		}
		for wait, most := range map[time.Duration]time.Duration{0: 45, redlock.NoWait: 35} {
			began := time.Now()
			slot, err := s.Acquire(t.Context(), &semaphore.Options{Wait: wait})
			if trips := time.Since(began) / roundTrip; err != nil || slot.Index != n-1 || trips > most {
				t.Fatalf("Acquire with Wait %v returned %v, %v in %d round trips, want the last slot within %d", wait, slot, err, trips, most)
			}
			_ = slot.Release(t.Context())
		}
	})
}

func TestSlotsThatAreWonTooAreGivenBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := open(t, nil)
		s := mustNew(t, lk, 3)
		slots := fill(t, s, 3)
		for _, slot := range slots[1:] { // the first waiter is in the queues of both by then
			time.AfterFunc(2*time.Second, func() { _ = slot.Release(t.Context()) })
		}
		slot, err := s.Acquire(t.Context(), nil)
		must(t, err)
		wantHeld(t, lk, "x#0", slot.Name())
	})
}

func TestWaitBoundsEntranceAndSlotsTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := open(t, nil)
		s := mustNew(t, lk, 3)
		fill(t, s, 3)
		var wg sync.WaitGroup
		// The second reaches the entrance in time, and the third does not.
		for _, wait := range []time.Duration{4 * time.Second, 6 * time.Second, 2 * time.Second} {
			wg.Go(func() {
				began := time.Now()
				_, err := s.Acquire(t.Context(), &semaphore.Options{Wait: wait})
				late := time.Since(began) - wait
				if !errors.Is(err, redlock.ErrHeld) || late < 0 || late > 10*roundTrip {
					t.Errorf("a wait of %v ended %v late with %v, want ErrHeld 0 to %v late", wait, late, err, 10*roundTrip)
				}
			})
			time.Sleep(200 * time.Millisecond)
		}
		wg.Wait()
		wantHeld(t, lk, "x#0", "x#1", "x#2")
	})
}

func TestAShortWaitStillFindsAFreeSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := open(t, nil)
		s := mustNew(t, lk, 8)
		_ = fill(t, s, 8)[7].Release(t.Context())
		if _, err := s.Acquire(t.Context(), &semaphore.Options{Wait: time.Millisecond}); err != nil {
			t.Error(err)
		}
	})
}

func TestAWaitThatIsCutOffLeavesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := open(t, nil)
		s := mustNew(t, lk, 2)
		fill(t, s, 2)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if _, err := s.Acquire(ctx, nil); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Acquire returned %v, want context.DeadlineExceeded", err)
		}
		wantHeld(t, lk, "x#0", "x#1")

		defer func() {
			if recover() == nil {
				t.Error("the panic did not reach the caller")
			}
			wantHeld(t, lk, "x#0", "x#1")
		}()
		_, _ = s.Acquire(t.Context(), &semaphore.Options{OnWait: func(redlock.Wait) { panic("OnWait") }})
	})
}

func TestAnOutageIsNotAFullSemaphore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := open(t, nil)
		s := mustNew(t, lk, 3)
		fill(t, s, 3)
		time.AfterFunc(time.Second, func() {
			for _, node := range service.Nodes {
				node.Down(true)
			}
		})
		_, waited := s.Acquire(t.Context(), nil)
		_, tried := s.TryAcquire(t.Context(), nil)
		_, inspected := s.Inspect(t.Context())
		for _, err := range []error{waited, tried, inspected} {
			if !errors.Is(err, redlock.ErrNoQuorum) || errors.Is(err, redlock.ErrHeld) || errors.Is(err, context.Canceled) {
				t.Errorf("got error %v, want ErrNoQuorum without ErrHeld or context.Canceled", err)
			}
		}
	})
}

func TestACallerNeverWaitsForItsOwnSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := open(t, nil)
		s := mustNew(t, lk, 2)
		third := func(ctx context.Context, _ *semaphore.Slot) error {
			if _, err := s.Acquire(ctx, nil); !errors.Is(err, redlock.ErrNested) {
				t.Errorf("Acquire by the holder of both slots returned %v, want ErrNested", err)
			}
			return io.EOF
		}
		second := func(ctx context.Context, _ *semaphore.Slot) error { return s.Do(ctx, nil, third) }
		if err := s.Do(t.Context(), nil, second); err != io.EOF {
			t.Errorf("Do returned %v, want the body's io.EOF", err)
		}
		wantHeld(t, lk)
	})
}

func TestAHolderMayWaitForABoundedTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := open(t, nil)
		s := mustNew(t, lk, 3)
		slots := fill(t, s, 3)
		time.AfterFunc(time.Second, func() { _ = slots[1].Release(t.Context()) })
		_, err := s.Acquire(slots[0].Context(), &semaphore.Options{Wait: time.Minute})
		must(t, err)

		time.AfterFunc(time.Second, func() { _ = slots[2].Release(t.Context()) })
		ctx, cancel := context.WithTimeout(slots[0].Context(), time.Minute)
		defer cancel()
		_, err = s.Acquire(ctx, nil)
		must(t, err)
	})
}

func TestANewcomerDoesNotPassTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := open(t, nil)
		_, err := service.Open(t, nil).Acquire(t.Context(), "x#entrance", nil) // a first waiter that has yet to ask for the slot
		must(t, err)
		if len(queueUp(t, mustNew(t, lk, 1))) > 0 {
			t.Error("the newcomer returned, want it to wait behind the first waiter")
		}
	})
}

func TestARaisedLimitFreesSlotsWhileCallersWait(t *testing.T) {
	onBothEngines(t, func(t *testing.T, connect connectFunc) {
		const before, after = 2, 8
		lk, _ := connect.open(t, redlock.Options{})
		old := mustNew(t, lk, before)
		fill(t, old, before)
		for range after {
			queueUp(t, old)
		}
		raised := mustNew(t, lk, after)
		for i := before; i < after; i++ {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second) // Options.Wait would end with a last try
			_, err := raised.Acquire(ctx, nil)
			cancel()
			if err != nil {
				t.Fatalf("with %d of %d slots taken: %v", i, after, err)
			}
		}
	})
}

// queueUp starts a caller that waits for a slot, and gives it a second. It returns the caller's result.
func queueUp(t *testing.T, s *semaphore.Semaphore) <-chan error {
	done := make(chan error, 1)
	go func() {
		_, err := s.Acquire(t.Context(), nil)
		done <- err
	}()
	time.Sleep(time.Second)
	return done
}
