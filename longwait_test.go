package redlock_test

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/locktest"
)

// waitsIn returns what the log says of waits.
func waitsIn(log *testaid.Buffer) (lines []string) {
	for line := range strings.Lines(log.String()) {
		if strings.Contains(line, "waiting") {
			lines = append(lines, line)
		}
	}
	return lines
}

// The log says once what is waited for, who has it and since when, if that takes long. It
// does not where OnWait tells it, nor for each of many that wait for one name.
func TestALongWaitIsInTheLog(t *testing.T) {
	acquire := func(o redlock.AcquireOptions) func(context.Context, *redlock.Locker, *locktest.Service) error {
		return func(ctx context.Context, lk *redlock.Locker, _ *locktest.Service) error {
			_, err := lk.Acquire(ctx, "x", &o)
			return err
		}
	}
	for name, test := range map[string]struct {
		wait    func(context.Context, *redlock.Locker, *locktest.Service) error
		waiters int
		lasts   time.Duration
		before  func(*locktest.Service)
		want    []string // in the one line, if any
	}{
		"Acquire":       {wait: acquire(redlock.AcquireOptions{}), want: []string{"name=x", "held_by=me", "since=2025-01-01T"}},
		"many":          {wait: acquire(redlock.AcquireOptions{}), waiters: 50, want: []string{"name=x"}},
		"OnWait":        {wait: acquire(redlock.AcquireOptions{OnWait: func(redlock.Wait) {}})},
		"a short while": {wait: acquire(redlock.AcquireOptions{}), lasts: 4 * time.Second},
		"AcquireAll": {wait: func(ctx context.Context, lk *redlock.Locker, _ *locktest.Service) error {
			_, err := lk.AcquireAll(ctx, []string{"x", "a"}, nil)
			return err
		}, want: []string{"name=x", "held_by=me"}},
		"new nodes": {wait: acquire(redlock.AcquireOptions{}), before: func(s *locktest.Service) {
			for i, n := range s.Nodes {
				s.Nodes[i] = memnode.New(n.Name())
			}
		}, want: []string{"name=x", "replace no others and have never held locks, run: redlock init"}},
		"Resume": {wait: func(ctx context.Context, lk *redlock.Locker, s *locktest.Service) error {
			l, err := lk.Acquire(ctx, "y", nil)
			if err != nil {
				return err
			}
			handle, err := l.Handle()
			if err != nil {
				return err
			}
			for _, n := range s.Nodes {
				n.Down(true)
			}
			_, err = lk.Resume(ctx, handle, nil)
			return err
		}, want: []string{"name=y", "no quorum"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				time.Sleep(time.Until(time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC))) // tokens tell no time before 2020
				first, s := locktest.New(t, 3, nil)
				if _, err := first.Acquire(t.Context(), "x", &redlock.AcquireOptions{Owner: "me"}); err != nil {
					t.Fatal(err)
				}
				if test.before != nil {
					test.before(s)
				}
				if test.lasts == 0 {
					test.lasts = 20 * time.Second
				}
				log := &testaid.Buffer{}
				lk := s.Open(t, &redlock.Options{Logger: slog.New(slog.NewTextHandler(log, nil))})
				ctx, cancel := context.WithTimeout(t.Context(), test.lasts)
				defer cancel()
				var wg sync.WaitGroup
				for range max(test.waiters, 1) {
					wg.Go(func() {
						if err := test.wait(ctx, lk, s); err == nil {
							t.Error("the lock was free")
						}
					})
				}
				wg.Wait()
				said := waitsIn(log)
				if len(said) != min(len(test.want), 1) {
					t.Fatalf("said %q", said)
				}
				for _, want := range test.want {
					if !strings.Contains(said[0], want) {
						t.Errorf("%s does not say %q", said[0], want)
					}
				}
			})
		})
	}
}
