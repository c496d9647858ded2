package redlock_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/locktest"
	"example.com/redlock/semaphore"
)

type requestKey struct{}

// Each call waits for a second. Its lease then lasts for two, unless the call has given up.
func TestEventsPlaceWaitsAndLeasesInTheCallersTrace(t *testing.T) {
	type acquireFunc func(ctx context.Context, lk *redlock.Locker) (releaser func(context.Context) error, err error)
	lease := func(l *redlock.Lease, err error) (func(context.Context) error, error) { return l.Release, err }
	calls := map[string]acquireFunc{
		"Acquire": func(ctx context.Context, lk *redlock.Locker) (func(context.Context) error, error) {
			return lease(lk.Acquire(ctx, "x", nil))
		},
		"AcquireAll": func(ctx context.Context, lk *redlock.Locker) (func(context.Context) error, error) {
			set, err := lk.AcquireAll(ctx, []string{"x"}, nil)
			return set.Release, err
		},
		"composed": func(ctx context.Context, lk *redlock.Locker) (func(context.Context) error, error) {
			return lease(hidden.ComposeAfter(lk, 0, "x", nil, func(acquire hidden.AcquireFunc) (*redlock.Lease, error) { return acquire(ctx, "x#0", nil) }))
		},
		"semaphore": func(ctx context.Context, lk *redlock.Locker) (func(context.Context) error, error) {
			s, _ := semaphore.New(lk, "x", 1)
			slot, err := s.Acquire(ctx, nil)
			return func(ctx context.Context) error { return slot.Release(ctx) }, err
		},
	}
	for name, acquire := range calls {
		for timeout, want := range map[time.Duration][]string{
			time.Second / 2: {"request: acquire failed 0s-500ms"},
			time.Hour:       {"request: acquired 0s-1s", "request: released 1s-3s"},
		} {
			t.Run(fmt.Sprint(name, ",", timeout), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					rival, s := locktest.New(t, 1, nil)
					blocking, err := rival.AcquireAll(t.Context(), []string{"x", "x#0"}, nil)
					if err != nil {
						t.Fatal(err)
					}
					began := time.Now()
					time.AfterFunc(time.Second, func() { _ = blocking.Release(context.Background()) })
					var mu sync.Mutex // guards got
					var got []string
					lk := s.Open(t, &redlock.Options{Observer: func(e redlock.Event) {
						mu.Lock()
						defer mu.Unlock()
						if text := fmt.Sprintf("%+v", e); strings.Contains(text, "request") {
							t.Errorf("printing the event shows the context's value: %s", text)
						}
						if e.Context != nil {
							end := e.Time.Sub(began)
							got = append(got, fmt.Sprintf("%v: %s %v-%v", e.Context.Value(requestKey{}), e.Kind, end-e.Took-e.Held, end))
						}
					}})
					ctx, cancel := context.WithTimeout(context.WithValue(t.Context(), requestKey{}, "request"), timeout)
					defer cancel()
					if release, err := acquire(ctx, lk); err == nil {
						time.Sleep(2 * time.Second)
						_ = release(t.Context()) // the event has its error
					}
					time.Sleep(time.Second)
					mu.Lock()
					defer mu.Unlock()
					if !slices.Equal(got, want) {
						t.Errorf("got %q, want %q", got, want)
					}
				})
			})
		}
	}
}
