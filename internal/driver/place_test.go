package driver_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/cmdline"
	"example.com/redlock/internal/shared/lockerr"
)

// onFirstWait calls do once the next Acquire has its place in the queue.
func (f *fixture) onFirstWait(do func()) {
	once := sync.OnceFunc(do)
	f.request.OnWait = func(backend.Wait) { once() }
}

func TestAWaiterWhosePlaceHasExpiredQueuesAgain(t *testing.T) {
	for cause, neglect := range map[string]func(f *fixture, suspend func(time.Duration)){
		"slow callback": func(*fixture, func(time.Duration)) { time.Sleep(2 * ttl) },
		"suspended machine": func(f *fixture, suspend func(time.Duration)) {
			f.next(1, "Try", fails(lockerr.ErrLost)) // the store's clock cannot be advanced
			suspend(time.Hour)
		},
		"outage": func(f *fixture, _ func(time.Duration)) {
			f.next(always, "Try", fails(errDown))
			time.AfterFunc(2*ttl, func() { f.next(0, "Try", nil) })
		},
		"store with a fast clock": func(f *fixture, _ func(time.Duration)) {
			f.next(1, "Try", fails(lockerr.ErrLost))
			time.Sleep(ttl * 19 / 20)
		},
	} {
		t.Run(cause, func(t *testing.T) {
			run(t, func(f *fixture) {
				holder, err := driver.New(f.store, f.config).Acquire(f.Context(), f.request)
				f.is(err, nil)
				time.AfterFunc(4*ttl, func() {
					f.entries(2)
					f.is(holder.Release(f.Context()), nil)
				})
				f.useOptions(redlock.Options{ConnectWait: 3 * ttl})
				suspend := driver.Suspendable(f.b)
				f.onFirstWait(func() { neglect(f, suspend) })
				l, err := f.b.Acquire(f.Context(), f.request)
				f.is(err, nil)
				f.took(4*ttl, 4*ttl+time.Second)
				f.is(l.Release(f.Context()), nil)
				f.entries(0)
			})
		})
	}
}

func TestAWaiterWhoseFreshPlaceIsRemovedFails(t *testing.T) {
	for _, paused := range []bool{false, true} {
		run(t, func(f *fixture) {
			f.acquire()
			if paused {
				f.next(always, "Try", fails(&driver.PausedError{Left: time.Hour, Advice: cmdline.Writer{}.Init("--force")}))
			}
			time.AfterFunc(5*ttl, func() { f.next(1, "Try", fails(lockerr.ErrLost)) })
			ctx, cancel := context.WithTimeout(f.Context(), 6*ttl)
			defer cancel()
			f.refused(ctx, lockerr.ErrLost)
			f.took(5*ttl, 6*ttl)
		})
	}
}

func TestAWaiterQueuesAgainOnlyOnceForEachExpiry(t *testing.T) {
	run(t, func(f *fixture) {
		f.acquire()
		f.onFirstWait(func() {
			f.next(always, "Try", fails(lockerr.ErrLost))
			time.Sleep(2 * ttl)
		})
		f.refused(f.Context(), lockerr.ErrLost)
		f.equal("tries", f.sent("Try"), 2)
	})
}

func TestAWaiterThatQueuesAgainLeavesNothingWhenItGivesUp(t *testing.T) {
	run(t, func(f *fixture) {
		f.acquire()
		f.onFirstWait(func() { time.Sleep(2 * ttl) })
		ctx, cancel := context.WithTimeout(f.Context(), 4*ttl)
		defer cancel()
		err := f.refused(ctx, lockerr.ErrHeld)
		f.equal("matches ErrLost", errors.Is(err, lockerr.ErrLost), false)
		synctest.Wait()
		f.entries(1)
	})
}
