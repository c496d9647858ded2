package driver_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

const roundTrip = 20 * time.Millisecond

// meter is a way that takes a round trip, and notes how many requests were on it at once.
type meter struct {
	mu        sync.Mutex // guards what follows
	now, most int
}

func (m *meter) add(n int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.now += n
	m.most = max(m.most, m.now)
}

func (m *meter) way(_ context.Context, arrive func() error) error {
	m.add(1)
	defer m.add(-1)
	time.Sleep(roundTrip)
	return arrive()
}

// crowd runs do for n requests with names of their own, side by side, and waits for all.
func (f *fixture) crowd(n int, do func(contract.Request)) {
	var all sync.WaitGroup
	for i := range n {
		request := f.request
		request.Name = fmt.Sprint("crowd/", i)
		all.Go(func() { do(request) })
	}
	all.Wait()
}

// holdMany takes n leases, and returns the count of those that were lost.
func (f *fixture) holdMany(n int) *atomic.Int64 {
	var lost atomic.Int64
	f.crowd(n, func(request contract.Request) {
		request.Lost = func(error) { lost.Add(1) }
		if _, err := f.b.Acquire(f.Context(), request); err != nil {
			f.Error(err)
		}
	})
	return &lost
}

func (f *fixture) between(what string, got, least, most int) {
	f.Helper()
	if got < least || got > most {
		f.Errorf("%s: %d, want %d to %d", what, got, least, most)
	}
}

func TestTriesAndDropsAreBounded(t *testing.T) {
	run(t, func(f *fixture) {
		var tries, drops meter
		f.next(always, "Try", tries.way)
		f.next(always, "Drop", drops.way)
		f.crowd(400, func(request contract.Request) {
			l, err := f.b.Acquire(f.Context(), request)
			if err == nil {
				time.Sleep(time.Until(f.begun.Add(time.Second)))
				err = l.Release(f.Context())
			}
			if err != nil {
				f.Error(err)
			}
		})
		f.equal("tries at once", tries.most, 64)
		f.equal("drops at once", drops.most, 256)
	})
}

// Faults: F103.
func TestAQueueIsNoOutageAndHoldersAndWaitersPassIt(t *testing.T) {
	run(t, func(f *fixture) {
		f.boundTries(1)
		holder := f.acquire()
		served := make(chan time.Time, 1)
		go func() {
			_, _ = f.b.Acquire(f.Context(), f.request)
			served <- time.Now()
		}()
		synctest.Wait()
		f.next(always, "Try", new(meter).way)
		time.AfterFunc(2*ttl, func() { _ = holder.Release(f.Context()) })
		f.request.NoRenew, f.request.MaxAttempts = true, 1
		f.holdMany(int(3 * ttl / roundTrip))
		f.equal("the hand-over", (<-served).Sub(f.begun) <= 2*ttl+2*roundTrip, true)
		f.equal("losses", len(f.lost), 0)
	})
}

func TestACallerThatGivesUpInTheQueueSendsNothing(t *testing.T) {
	run(t, func(f *fixture) {
		f.boundTries(1)
		f.next(1, "Try", answersAfter(2*time.Second))
		go f.holdMany(1)
		synctest.Wait()
		ctx, cancel := context.WithTimeout(f.Context(), time.Second)
		defer cancel()
		err := f.refused(ctx, lockerr.ErrOverloaded)
		f.is(err, context.DeadlineExceeded)
		f.took(time.Second, time.Second)
		f.equal("is an outage", errors.Is(err, lockerr.ErrNoQuorum), false)
		f.equal("may be held", contract.MayBeHeld(err), false)
		f.equal("requests", f.sent("Try")+f.sent("Drop"), 1)
		time.Sleep(time.Second)
		synctest.Wait()
	})
}

func TestOverloadWithDeadlinesStillServes(t *testing.T) {
	run(t, func(f *fixture) {
		const lasts = 5 * time.Second
		f.boundTries(1)
		f.next(always, "Try", new(meter).way)
		var served atomic.Int64
		var all sync.WaitGroup
		for i := 0; time.Since(f.begun) < lasts; i++ { // ten times what the store can do
			request := f.request
			request.Name, request.NoRenew, request.Lost = fmt.Sprint(i), true, nil
			all.Go(func() {
				ctx, cancel := context.WithTimeout(f.Context(), 10*roundTrip)
				defer cancel()
				if _, err := f.b.Acquire(ctx, request); err == nil {
					served.Add(1)
				}
			})
			time.Sleep(roundTrip / 10)
		}
		all.Wait()
		f.between("callers served", int(served.Load()), int(lasts/roundTrip)*9/10, always)
	})
}

// Faults: F104.
func TestAnOutageCostsFewRequests(t *testing.T) {
	for _, failure := range []fault{fails(errDown), losesReply} {
		run(t, func(f *fixture) {
			lost := f.holdMany(400)
			for _, request := range []string{"Try", "Renew", "Drop"} {
				f.next(always, request, failure)
			}
			f.refused(f.Context(), lockerr.ErrNoQuorum)
			f.crowd(400, func(request contract.Request) {
				if _, err := f.b.Acquire(f.Context(), request); !errors.Is(err, lockerr.ErrNoQuorum) {
					f.Errorf("got error %v, want an outage", err)
				}
			})
			f.equal("leases lost", lost.Load(), int64(400))
			probes := int(time.Since(f.begun) / (200 * time.Millisecond))
			f.between("requests", f.sent("Try")+f.sent("Renew")+f.sent("Drop"), 20, 3*400+3*probes) // first renewals, tries and undos
		})
	}
}

func TestAllLeasesAreRenewedWhenAProbeIsAnswered(t *testing.T) {
	for _, failure := range []fault{fails(errDown), hangs} {
		run(t, func(f *fixture) {
			lost := f.holdMany(400)
			f.next(always, "Renew", failure)
			time.Sleep(ttl - 4*time.Second)
			f.next(0, "Renew", nil)
			time.Sleep(ttl)
			f.equal("leases lost", lost.Load(), int64(0))
		})
	}
}

func TestTriesThatFailDoNotHoldUpRenewals(t *testing.T) {
	run(t, func(f *fixture) {
		f.acquire()
		f.next(always, "Try", fails(errDown))
		f.next(always, "Drop", fails(errDown))
		for time.Since(f.begun) < 3*ttl {
			f.crowd(200, func(request contract.Request) { _, _ = f.b.Acquire(f.Context(), request) })
		}
		f.equal("losses", len(f.lost), 0)
	})
}

func TestOneLeaseThatFailsAmongOthersDoesNotSpin(t *testing.T) {
	run(t, func(f *fixture) {
		f.acquire()
		f.next(always, "Renew", func(context.Context, func() error) error {
			other := contract.Request{Name: "other", TTL: ttl}
			if l, err := f.b.Acquire(f.Context(), other); err == nil { // the store answers meanwhile
				_ = l.Release(f.Context())
			}
			f.store.Wake(name)
			return errDown
		})
		f.is(<-f.lost, lockerr.ErrLost)
		f.between("renewals", f.sent("Renew"), 10, 50)
	})
}

func TestACrowdHearsOfASilentStoreInTime(t *testing.T) {
	run(t, func(f *fixture) {
		f.next(always, "Try", hangs)
		f.request.MaxAttempts = 1
		f.crowd(400, func(request contract.Request) {
			if _, err := f.b.Acquire(f.Context(), request); !errors.Is(err, lockerr.ErrNoQuorum) {
				f.Errorf("got error %v, want an outage", err)
			}
		})
		f.took(ttl/4, ttl+time.Second)
	})
}

// A caller gets its slot when the request ahead of it times out, whenever it has joined the queue.
func TestAQueuedCallerHearsOfASilentStoreAsSoonAsTheFirst(t *testing.T) {
	for _, behind := range []time.Duration{time.Millisecond, time.Second, 2 * time.Second} {
		run(t, func(f *fixture) {
			f.boundTries(1)
			f.next(always, "Try", hangs)
			f.request.MaxAttempts = 1
			first := make(chan time.Duration)
			go func() {
				_, _ = f.b.Acquire(f.Context(), f.request)
				first <- time.Since(f.begun)
			}()
			time.Sleep(behind)
			f.refused(f.Context(), lockerr.ErrNoQuorum)
			f.took(behind, behind+<-first)
		})
	}
}

// Each try that is sent must also be undone.
func TestCallersThatKeepArrivingSendFewTriesToASilentStore(t *testing.T) {
	run(t, func(f *fixture) {
		const timeout, lasts = ttl / 4, time.Minute
		f.boundTries(1)
		f.next(always, "Try", hangs)
		f.request.MaxAttempts = 1
		var all sync.WaitGroup
		for ; time.Since(f.begun) < lasts; time.Sleep(70 * time.Millisecond) {
			all.Go(func() { _, _ = f.b.Acquire(f.Context(), f.request) })
		}
		all.Wait()
		f.between("tries", f.sent("Try"), int(lasts/timeout), 2*int(lasts/timeout)+1)
	})
}

func TestTheConnectWaitBoundsACrowd(t *testing.T) {
	run(t, func(f *fixture) {
		f.next(always, "Try", hangs)
		f.request.TTL = time.Minute
		f.crowd(400, func(request contract.Request) { _, _ = f.b.Acquire(f.Context(), request) })
		f.took(10*time.Second, 15*time.Second)
	})
}

func TestResumeAndDoctorPassTheQueue(t *testing.T) {
	run(t, func(f *fixture) {
		f.boundTries(1)
		handle, err := f.acquire().Handle()
		f.is(err, nil)
		f.next(1, "Try", answersAfter(time.Second))
		go f.holdMany(1)
		synctest.Wait()
		_, err = f.b.Resume(f.Context(), handle, f.request)
		f.is(err, nil)
		_, err = f.b.Doctor(f.Context())
		f.is(err, nil)
		f.took(0, 0)
		time.Sleep(time.Second)
		synctest.Wait()
	})
}

func TestAShortWaitUnderOverloadIsNoOutage(t *testing.T) {
	run(t, func(f *fixture) {
		f.boundTries(1)
		f.next(always, "Try", func(ctx context.Context, arrive func() error) error {
			time.Sleep(100 * time.Millisecond)
			return cmp.Or(ctx.Err(), arrive())
		})
		f.request.Wait, f.request.NoRenew, f.request.Lost = 50*time.Millisecond, true, nil
		f.crowd(20, func(request contract.Request) {
			if _, err := f.b.Acquire(f.Context(), request); err != nil && !errors.Is(err, lockerr.ErrOverloaded) {
				f.Error(err)
			}
		})
	})
}
