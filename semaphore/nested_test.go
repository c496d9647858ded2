package semaphore_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/semaphore"
)

// askForAnother lets the holder of slot wait without a bound for a slot of s, and then release both.
func askForAnother(t *testing.T, s *semaphore.Semaphore, slot *semaphore.Slot) <-chan error {
	done := make(chan error, 1)
	go func() {
		done <- slot.Do(t.Context(), func(ctx context.Context, _ *redlock.Lease) error {
			return s.Do(ctx, nil, func(context.Context, *semaphore.Slot) error { return nil })
		})
	}()
	return done
}

func wantResult(t *testing.T, done <-chan error, want error) {
	t.Helper()
	select {
	case err := <-done:
		if !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	case <-time.After(time.Minute):
		t.Errorf("still waiting, want %v", want)
	}
}

// With n = 2, the holder of slot 0 depends on slot 2 only through the holder of slot 1.
func TestHoldersWaitForAHolderThatWorks(t *testing.T) {
	onBothEngines(t, func(t *testing.T, connect connectFunc) {
		lk, _ := connect.open(t, redlock.Options{Observer: func(e redlock.Event) {
			if strings.Contains(e.Name, "#") {
				t.Errorf("the Observer saw %+v", e)
			}
		}})
		s := mustNew(t, lk, 3)
		for _, n := range []int{3, 2} {
			slots := fill(t, s, 3)
			first := askForAnother(t, mustNew(t, lk, n), slots[0])
			second := askForAnother(t, s, slots[1])
			time.Sleep(20 * time.Second)
			synctest.Wait()
			if st, err := s.Inspect(t.Context()); err != nil || st.Waiting != 2 {
				t.Errorf("Inspect returned %d waiters and the error %v, want 2 and no error", st.Waiting, err)
			}
			must(t, slots[2].Release(t.Context()))
			wantResult(t, first, nil)
			wantResult(t, second, nil)
			wantHeld(t, lk)
		}
	})
}

func TestOneHolderGivesUpInADeadlock(t *testing.T) {
	onBothEngines(t, func(t *testing.T, connect connectFunc) {
		lk, _ := connect.open(t, redlock.Options{})
		for n := 1; n <= 3; n++ {
			s := mustNew(t, lk, n)
			var results []<-chan error
			for _, slot := range fill(t, s, n) {
				results = append(results, askForAnother(t, s, slot))
			}
			wantResult(t, results[0], redlock.ErrNested)
			for _, done := range results[1:] {
				wantResult(t, done, nil)
			}
			wantHeld(t, lk)
		}
	})
}

func TestAHolderPassesAWaiterThatNeedsItsSlot(t *testing.T) {
	onBothEngines(t, func(t *testing.T, connect connectFunc) {
		lk, _ := connect.open(t, redlock.Options{})
		s := mustNew(t, lk, 3)
		slots := fill(t, s, 3)
		small := queueUp(t, mustNew(t, lk, 1))
		holder := askForAnother(t, s, slots[0])
		time.Sleep(10 * time.Second)
		must(t, slots[2].Release(t.Context()))
		wantResult(t, holder, nil)
		wantResult(t, small, nil)
	})
}

func TestAHolderThatDiedWaitingIsNoDeadlock(t *testing.T) {
	onBothEngines(t, func(t *testing.T, connect connectFunc) {
		lk, _ := connect.open(t, redlock.Options{})
		victim, cut := connect.open(t, redlock.Options{})
		s, dying := mustNew(t, lk, 2), mustNew(t, victim, 2)
		own := fill(t, s, 1)[0]
		other, err := dying.Acquire(t.Context(), nil)
		must(t, err)
		askForAnother(t, dying, other)
		time.Sleep(2500 * time.Millisecond)
		cut.Store(true)
		wantResult(t, askForAnother(t, s, own), nil)
	})
}

func TestAWaiterTakesTheSlotThatItHasOutlived(t *testing.T) {
	onBothEngines(t, func(t *testing.T, connect connectFunc) {
		lk, _ := connect.open(t, redlock.Options{})
		s := mustNew(t, lk, 2)
		own := fill(t, s, 2)[0]
		done := make(chan error, 1)
		go func() {
			done <- s.Do(context.WithoutCancel(own.Context()), nil, func(context.Context, *semaphore.Slot) error { return nil })
		}()
		time.Sleep(2 * time.Second)
		must(t, own.Release(t.Context()))
		wantResult(t, done, nil)
	})
}
