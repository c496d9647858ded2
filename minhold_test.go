package redlock_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/locktest"
)

var forAMinute = &redlock.AcquireOptions{MinHold: time.Minute, Owner: "cron", Wait: time.Second}

func TestMinHoldOutlastsItsLocker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 3, nil)
		first, until := s.Open(t, nil), time.Now().Add(time.Minute)
		free(t, acquire(t, first, "x", forAMinute))
		if err := first.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		for _, wait := range []time.Duration{redlock.NoWait, 2500 * time.Millisecond} {
			_, err := lk.Acquire(t.Context(), "x", &redlock.AcquireOptions{Wait: wait})
			if kept, ok := errors.AsType[*redlock.KeptError](err); !ok || kept.Owner != "cron" || kept.Until.Sub(until).Abs() > time.Second {
				t.Errorf("wait %v: %v", wait, err)
			}
		}
		told := false
		acquire(t, lk, "x", &redlock.AcquireOptions{OnWait: func(w redlock.Wait) { told = told || w.Kept }})
		if late := time.Since(until); late < 0 || late > 100*time.Millisecond || !told {
			t.Errorf("taken %v after the hold; told of it: %v", late, told)
		}
	})
}

func TestKeepUntilIsNeverIgnored(t *testing.T) {
	lk, _ := locktest.New(t, 1, nil)
	plain, _ := locktest.New(t, 1, &redlock.Options{PlainKeys: true})
	released := acquire(t, lk, "released", nil)
	_ = released.Release(t.Context())
	for _, c := range []struct {
		lease *redlock.Lease
		years int
		want  error
	}{
		{acquire(t, lk, "fine", nil), 1, nil},
		{acquire(t, lk, "too long", nil), 11, redlock.ErrBadOption},
		{acquire(t, lk, "kept", forAMinute), 1, redlock.ErrBadOption},
		{acquire(t, lk, "shared", &redlock.AcquireOptions{Mode: redlock.Shared}), 1, redlock.ErrUnsupported},
		{acquire(t, plain, "plain", nil), 1, redlock.ErrUnsupported},
		{released, 1, redlock.ErrReleased},
	} {
		if err := c.lease.KeepUntil(t.Context(), time.Now().AddDate(c.years, 0, 0)); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", c.lease.Name(), err, c.want)
		}
	}
}

func TestMinHoldIsNeverIgnored(t *testing.T) {
	lk, _ := locktest.New(t, 1, nil)
	plain, _ := locktest.New(t, 1, &redlock.Options{PlainKeys: true})
	const week = 7 * 24 * time.Hour
	for _, c := range []struct {
		lk   *redlock.Locker
		o    redlock.AcquireOptions
		want error
	}{
		{lk, redlock.AcquireOptions{MinHold: -1}, redlock.ErrBadOption},
		{lk, redlock.AcquireOptions{MinHold: week + 1}, redlock.ErrBadOption},
		{lk, redlock.AcquireOptions{MinHold: 1, Mode: redlock.Shared}, redlock.ErrUnsupported},
		{plain, redlock.AcquireOptions{MinHold: 1}, redlock.ErrUnsupported},
		{lk, redlock.AcquireOptions{MinHold: week}, nil},
	} {
		if _, err := c.lk.TryAcquire(t.Context(), "x", &c.o); !errors.Is(err, c.want) {
			t.Errorf("%+v: got %v, want %v", c.o, err, c.want)
		}
	}
	handle, _ := acquire(t, lk, "y", nil).Handle()
	if _, err := lk.Resume(t.Context(), handle, forAMinute); !errors.Is(err, redlock.ErrUnsupported) {
		t.Errorf("resume: got %v, want ErrUnsupported", err)
	}
}

func TestAcquireAllKeepsAllNamesOrNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 3, nil)
		names, rival := []string{"a", "b"}, acquire(t, lk, "b", forAMinute)
		if _, err := lk.AcquireAll(t.Context(), names, forAMinute); !errors.Is(err, redlock.ErrHeld) {
			t.Fatalf("got error %v, want ErrHeld", err)
		}
		if err := errors.Join(rival.Release(t.Context()), rival.EndMinHold(t.Context())); err != nil {
			t.Fatal(err)
		}
		set, err := lk.AcquireAll(t.Context(), names, forAMinute)
		if err != nil {
			t.Fatal(err)
		}
		_ = set.Release(t.Context())
		if list, err := lk.List(t.Context(), ""); err != nil || len(list) != 2 || !list[0].Kept || !list[1].Kept {
			t.Errorf("List returned %+v, %v, want two locks that are kept", list, err)
		}
	})
}

// Work that never began must not keep the name from being done.
func TestAnAcquireThatFailsKeepsNoName(t *testing.T) {
	for after := time.Millisecond; after < 30*time.Millisecond; after += 2 * time.Millisecond {
		for _, closes := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				observer, s := locktest.New(t, 3, nil)
				lk := s.Open(t, nil)
				acquire(t, lk, "first", nil) // so that the nodes are known
				for _, n := range s.Nodes {
					n.Delay(10 * time.Millisecond)
				}
				ctx, stop := context.WithCancel(t.Context())
				defer stop()
				if closes {
					time.AfterFunc(after, func() { _ = lk.Close(ctx) })
				} else {
					time.AfterFunc(after, stop)
				}
				l, failure := lk.Acquire(ctx, "x", forAMinute)
				if failure == nil {
					_ = l.Release(ctx)
				}
				time.Sleep(time.Second)
				if status, err := observer.Inspect(t.Context(), "x"); err != nil || status.Kept != (failure == nil) {
					t.Errorf("stopped after %v: %v, kept: %v, %v", after, failure, status.Kept, err)
				}
			})
		}
	}
}
