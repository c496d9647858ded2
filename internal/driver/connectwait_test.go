package driver_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/wait"
)

// downUntil has all requests of claims fail until d after the test began. Then they take a round trip.
func (f *fixture) downUntil(d time.Duration) {
	for _, request := range []string{"Try", "Keep", "Renew", "Drop"} {
		f.next(always, request, func(ctx context.Context, arrive func() error) error {
			if time.Since(f.begun) < d {
				return errDown
			}
			return new(meter).way(ctx, arrive)
		})
	}
}

// outlasts fails the test if a call has not outlasted its outage.
func (f *fixture) outlasts(outage time.Duration, err error) {
	f.Helper()
	if err != nil {
		f.Errorf("the store answers after %v, and the call fails after %v, want success: %v", outage, time.Since(f.begun), err)
	}
}

func TestCallsOutlastAnOutageThatEndsWithTheConnectWait(t *testing.T) {
	// Each call prepares on a healthy store, and returns what it does during the outage.
	calls := map[string]func(*fixture) func() error{
		"Acquire": func(f *fixture) func() error {
			return func() error {
				_, err := f.b.Acquire(f.Context(), f.request)
				return err
			}
		},
		"Resume": func(f *fixture) func() error {
			handle, err := f.acquire().Handle()
			f.is(err, nil)
			return func() error {
				_, err := f.b.Resume(f.Context(), handle, f.request)
				return err
			}
		},
		"Keep": func(f *fixture) func() error {
			keeper := f.acquire()
			return func() error { return keeper.Keep(f.Context(), time.Hour) }
		},
	}
	for call, prepare := range calls {
		for _, limit := range []time.Duration{time.Second, connectWait, 15 * time.Second} {
			t.Run(fmt.Sprint(call, " ", limit), func(t *testing.T) {
				// A store may take a twentieth of the outage to dial again.
				for outage := limit * 9 / 10; outage <= limit+limit/20; outage += limit / 100 {
					run(t, func(f *fixture) {
						f.useOptions(redlock.Options{ConnectWait: limit})
						f.request.TTL = time.Minute
						do := prepare(f)
						f.downUntil(outage)
						f.outlasts(outage, do())
					})
				}
			})
		}
	}
}

func TestAcquireOutlastsASilenceThatEndsWithTheConnectWait(t *testing.T) {
	for outage := connectWait * 9 / 10; outage < connectWait; outage += connectWait / 100 {
		run(t, func(f *fixture) {
			f.next(always, "Try", func(ctx context.Context, arrive func() error) error {
				if !wait.Sleep(ctx, outage-time.Since(f.begun)) {
					return ctx.Err()
				}
				return arrive()
			})
			_, err := f.b.Acquire(f.Context(), f.request)
			f.outlasts(outage, err)
		})
	}
}

// A try that has to connect and log in first may need more than the timeout of a request. If a retry got no more
// time than the first try, each would be cut off and start over, and the store would never grant a lock.
func TestAStoreThatIsSlowerThanTheTimeoutGrantsTheSecondTry(t *testing.T) {
	const timeout = ttl / 4
	run(t, func(f *fixture) {
		const needs = timeout + timeout/6
		f.next(always, "Try", func(ctx context.Context, arrive func() error) error {
			if !wait.Sleep(ctx, needs) {
				return ctx.Err()
			}
			return arrive()
		})
		if _, err := f.b.Acquire(f.Context(), f.request); err != nil {
			f.Fatalf("Acquire returned %v after %d tries that each need %v, want a lease", err, f.sent("Try"), needs)
		}
		f.equal("tries", f.sent("Try"), 2)
	})
}

// The callers are too many to retry by themselves, or to pass the limiter at once.
func TestACrowdOutlastsAnOutageThatEndsWithTheConnectWait(t *testing.T) {
	for _, before := range []time.Duration{0, time.Minute} {
		for early := time.Duration(0); early < 3*time.Second; early += 700 * time.Millisecond {
			run(t, func(f *fixture) {
				f.downUntil(time.Hour)
				for time.Since(f.begun) < before { // the probes become rare
					f.refused(f.Context(), lockerr.ErrNoQuorum)
				}
				outage := time.Since(f.begun) + connectWait - early
				f.downUntil(outage)
				f.request.Lost = nil
				var first sync.Once
				f.crowd(200, func(request contract.Request) {
					if _, err := f.b.Acquire(f.Context(), request); err != nil {
						first.Do(func() { f.outlasts(outage, err) })
					}
				})
			})
		}
	}
}

func TestCallersThatGiveUpOneAfterAnotherShareTheirLastTries(t *testing.T) {
	run(t, func(f *fixture) {
		const callers, apart, limit = 600, 100 * time.Millisecond, 2 * time.Minute
		f.useOptions(redlock.Options{ConnectWait: limit})
		f.downUntil(time.Hour)
		var all sync.WaitGroup
		for range callers {
			all.Go(func() {
				if _, err := f.b.Acquire(f.Context(), f.request); !errors.Is(err, lockerr.ErrNoQuorum) {
					f.Errorf("got error %v, want an outage", err)
				}
			})
			time.Sleep(apart)
		}
		time.Sleep(limit - time.Since(f.begun))
		synctest.Wait()
		before := f.sent("Try")
		all.Wait()
		f.between("tries in the minute in which all give up", f.sent("Try")-before, 1, 30)
	})
}

func TestAShortConnectWaitStaysShortInALongOutage(t *testing.T) {
	run(t, func(f *fixture) {
		const limit = time.Second
		f.useOptions(redlock.Options{ConnectWait: limit})
		f.next(always, "Try", fails(errDown))
		f.next(always, "Drop", fails(errDown))
		for range 40 {
			f.begun = time.Now()
			f.refused(f.Context(), lockerr.ErrNoQuorum)
			f.took(limit, 2*limit+limit/10) // includes half a second for the undo
		}
	})
}
