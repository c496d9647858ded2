package redlock_test

import (
	"context"
	"errors"
	"expvar"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/locktest"
)

// docs/recipes.md shows the next three functions. TestRecipesShowWhatCompiles keeps them equal.

// lead runs work in one process at a time, until ctx ends.
func lead(ctx context.Context, lk *redlock.Locker, work func(context.Context, *redlock.Lease) error) {
	for ctx.Err() == nil {
		err := lk.Do(ctx, "leader", &redlock.AcquireOptions{MaxHold: -1}, work)
		slog.Info("not the leader", "err", err)
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}

// trySlot takes one of n names. It fails with ErrHeld if it finds each of them taken.
func trySlot(ctx context.Context, lk *redlock.Locker, n int) (*redlock.Lease, error) {
	for i := range n {
		lease, err := lk.TryAcquire(ctx, fmt.Sprint("import/", i), nil)
		if !errors.Is(err, redlock.ErrHeld) {
			return lease, err
		}
	}
	return nil, redlock.ErrHeld
}

// countEvents returns an Options.Observer that counts events by their kind.
func countEvents(counts *expvar.Map) redlock.Observer {
	return func(e redlock.Event) { counts.Add(string(e.Kind), 1) }
}

func TestLeadersTakeTurnsAfterEachLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, service := locktest.New(t, 3, nil)
		terms := make(chan context.Context)
		for _, lk := range []*redlock.Locker{first, service.Open(t, nil)} {
			go lead(t.Context(), lk, func(ctx context.Context, _ *redlock.Lease) error {
				select {
				case terms <- ctx:
				case <-ctx.Done():
				}
				<-ctx.Done()
				return nil
			})
		}
		term := <-terms
		for range 3 { // more terms than candidates, so one of them comes back
			if err := first.Break(t.Context(), "leader", nil); err != nil {
				t.Fatal(err)
			}
			next := <-terms
			if term.Err() == nil {
				t.Fatal("two lead at once")
			}
			term = next
		}
	})
}

func TestSlotsAdmitAtMostN(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 3, nil)
		for range 2 {
			if _, err := trySlot(t.Context(), lk, 2); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := trySlot(t.Context(), lk, 2); !errors.Is(err, redlock.ErrHeld) {
			t.Errorf("the third of two: %v", err)
		}
	})
}

func TestEventsAreCountedByKind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var counts expvar.Map
		lk, _ := locktest.New(t, 3, &redlock.Options{Observer: countEvents(&counts)})
		if _, err := lk.Acquire(t.Context(), "a", nil); err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(counts.Get("acquired")); got != "1" {
			t.Errorf("%s in %s", got, counts.String())
		}
	})
}
