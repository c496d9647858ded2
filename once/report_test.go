package once_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/locktest"
	"example.com/redlock/once"
)

func notFound(context.Context) (int, bool, error) { return 0, false, nil }

func TestALoneCallerIsNotToldOfARival(t *testing.T) {
	onEachStore(t, func(t *testing.T, s *store) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := once.Get(ctx, s.open(redlock.Options{}).Locker, name, nil, notFound, func(context.Context, *redlock.Lease) (int, error) {
			pass(3 * time.Second)
			return 1, nil
		})
		if !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, redlock.ErrHeld) || !strings.Contains(err.Error(), "still loading") {
			t.Errorf("got %v", err)
		}
	})
}

func TestALossDuringAnInnerGetIsNoCancellation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 1, nil)
		_, err := once.Get(t.Context(), lk, "outer", nil, notFound, func(ctx context.Context, _ *redlock.Lease) (int, error) {
			s.Lose(t, "outer")
			return once.Get(ctx, lk, "inner", nil, notFound, func(context.Context, *redlock.Lease) (int, error) { return 1, nil })
		})
		if errors.Is(err, context.Canceled) || !errors.Is(err, redlock.ErrLost) {
			t.Errorf("got %v, want ErrLost without context.Canceled", err)
		}
	})
}

func TestTheObserverSeesTheWaitOfEachFollower(t *testing.T) {
	type callerKey struct{}
	withDoAndGet(t, func(t *testing.T, s *store) {
		var seen sync.Map
		p := s.open(redlock.Options{Observer: func(e redlock.Event) {
			if e.Kind == redlock.EventFollowed || e.Kind == redlock.EventAcquireFailed {
				if _, twice := seen.Swap(e.Context.Value(callerKey{}), e); twice {
					t.Errorf("a second event for one caller: %+v", e)
				}
			}
		}})
		j := job{takes: 3 * time.Second}
		worker := start(1, func(int) result { return j.call(t.Context(), p, nil) })
		pass(time.Second)
		timeouts := []time.Duration{time.Minute, time.Second}
		results := start(2, func(i int) result {
			ctx, cancel := context.WithTimeout(context.WithValue(t.Context(), callerKey{}, i), timeouts[i])
			defer cancel()
			return j.call(ctx, p, nil)
		})()
		worker()
		for i, want := range []redlock.EventKind{redlock.EventFollowed, redlock.EventAcquireFailed} {
			found, _ := seen.Load(i)
			if e, _ := found.(redlock.Event); e.Kind != want || (results[i].took-e.Took).Abs() > soon || e.Name != name {
				t.Errorf("caller %d got %v, and the Observer %+v; want %q", i, results[i], e, want)
			}
		}
	})
}
