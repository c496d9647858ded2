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

func TestTryDoSkipsOnlyAHeldLock(t *testing.T) {
	hold := func(t *testing.T, s *locktest.Service, d time.Duration) {
		l, err := s.Open(t, nil).Acquire(t.Context(), "x", nil)
		if err != nil {
			t.Fatal(err)
		}
		timer := time.AfterFunc(d, func() { _ = l.Release(t.Context()) })
		t.Cleanup(func() { timer.Stop() })
	}
	const deadline = time.Minute
	for name, c := range map[string]struct {
		heldFor, wait time.Duration
		fault         func(*redlock.Locker, *locktest.Service)
		bodyErr       error
		ran           bool
		want          error
	}{
		"free":                         {ran: true},
		"held":                         {heldFor: time.Second},
		"the body finds a lock held":   {bodyErr: redlock.ErrHeld, ran: true, want: redlock.ErrHeld},
		"released during the wait":     {heldFor: time.Second, wait: 2 * time.Second, ran: true},
		"held for the whole wait":      {heldFor: time.Hour, wait: 2 * time.Second},
		"the deadline ends the wait":   {heldFor: time.Hour, wait: 2 * deadline, want: context.DeadlineExceeded},
		"outage":                       {fault: func(_ *redlock.Locker, s *locktest.Service) { s.Nodes[0].Freeze() }, want: redlock.ErrNoQuorum},
		"an outage begins in the wait": {heldFor: time.Hour, wait: 8 * time.Second, want: redlock.ErrNoQuorum, fault: func(_ *redlock.Locker, s *locktest.Service) { time.AfterFunc(time.Second, s.Nodes[0].Freeze) }},
		"Close ends the wait": {heldFor: time.Hour, wait: 2 * time.Second, want: redlock.ErrClosed, fault: func(lk *redlock.Locker, _ *locktest.Service) {
			time.AfterFunc(time.Second, func() { _ = lk.Close(context.Background()) })
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lk, s := locktest.New(t, 1, nil)
				defer s.Nodes[0].Thaw()
				if c.heldFor > 0 {
					hold(t, s, c.heldFor)
				}
				if c.fault != nil {
					c.fault(lk, s)
				}
				ctx, cancel := context.WithTimeout(t.Context(), deadline)
				defer cancel()
				called := false
				ran, err := lk.TryDo(ctx, "x", &redlock.AcquireOptions{Wait: c.wait}, func(context.Context, *redlock.Lease) error {
					called = true
					return c.bodyErr
				})
				if ran != c.ran || called != ran || !errors.Is(err, c.want) {
					t.Errorf("got %v, %v, want %v, %v; called: %v", ran, err, c.ran, c.want, called)
				}
			})
		})
	}
}

func TestANilFunctionIsRefusedBeforeAnyRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, s := locktest.New(t, 1, nil)
		s.Nodes[0].Freeze()
		defer s.Nodes[0].Thaw()
		_, tried := lk.TryDo(t.Context(), "x", nil, nil)
		for _, err := range []error{tried, lk.DoAll(t.Context(), []string{"x"}, nil, nil)} {
			if !errors.Is(err, redlock.ErrBadOption) {
				t.Errorf("got %v", err)
			}
		}
	})
}
